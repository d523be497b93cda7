//go:build mutants

package main

import (
	"fmt"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
)

// A program built with the tag mutants kills itself at the failpoint that MILLRACE_FAILPOINT names, once
// SIGUSR2 has armed it: test/txn has it die in each state of a transaction.
func init() {
	fatal := os.Getenv("MILLRACE_FAILPOINT")
	if fatal == "" {
		return
	}
	var armed atomic.Bool
	arm := make(chan os.Signal, 1)
	signal.Notify(arm, syscall.SIGUSR2)
	go func() {
		<-arm
		armed.Store(true)
	}()
	failpoint = func(name string) {
		if name == fatal && armed.Load() {
			fmt.Fprintln(os.Stderr, "killed at the failpoint", name)
			_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		}
	}
}
