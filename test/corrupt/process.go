package main

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"time"

	"millrace/bench/process"
)

// startWithin bounds a start on a busy machine.
const startWithin = 30 * time.Second

// start runs a broker on a data directory.
func start(bin, dir string, cores int, set string) (*process.Broker, error) {
	return process.Serve(context.Background(), bin, dir, "", startWithin, "--admin", "none",
		"--cores", fmt.Sprint(cores), "--set", "memory.bytes=268435456", "--set", "write.through.min.bytes=8192",
		"--set", set)
}

var crash = regexp.MustCompile(`(?m)^(panic:|fatal error:|goroutine \d+ \[|SIGSEGV|SIGBUS|unexpected fault)`)

// crashed is the first line of a crash in a log, "" for none.
func crashed(log string) string {
	at := crash.FindStringIndex(log)
	if at == nil {
		return ""
	}
	line, _, _ := strings.Cut(log[at[0]:], "\n")
	return line
}
