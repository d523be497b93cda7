package main

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"millrace/internal/admin/access"
	"millrace/internal/admin/status"
	"millrace/internal/tlsio"
)

const (
	reloadEach = 10 * time.Second
	warnBefore = 14 * 24 * time.Hour // a certificate expires
)

// certificates are the TLS of all listeners, the admin server and the peer port.
type certificates struct {
	all         []*tlsio.Server
	admin, peer *tlsio.Server // nil: plaintext
	log         *slog.Logger
}

// watch reloads them and the gate's tokens until ctx ends: from time to time, and with TLS at SIGHUP, which then no
// longer comes to wishes.
func (t *certificates) watch(ctx context.Context, log *slog.Logger, gate *access.Gate) {
	if t.log = log; len(t.all) == 0 && gate.TokenFile == "" {
		return
	}
	hangups := make(chan os.Signal, 1)
	if len(t.all) > 0 {
		signal.Ignore(syscall.SIGHUP)
		signal.Notify(hangups, syscall.SIGHUP)
	}
	t.warnOfExpiry()
	go func() {
		var failed error
		for often, daily := time.Tick(reloadEach), time.Tick(24*time.Hour); ; {
			select {
			case <-ctx.Done():
				return
			case <-daily:
				t.warnOfExpiry()
			case <-often:
			case <-hangups:
			}
			_ = t.reload() // it is in the log
			if info, err := os.Stat(gate.TokenFile); err != nil || !info.Mode().IsRegular() || info.Size() == 0 {
				continue // a pipe can be read once, and an empty file may be about to be written
			}
			before := failed
			if failed = gate.Reload(); failed != nil && before == nil {
				log.Error("admin tokens cannot be reloaded: the earlier ones stay in use", "error", failed)
			}
		}
	}()
}

// reload reads all files again. A listener whose files are bad keeps what it has.
func (t *certificates) reload() (failed error) {
	for _, s := range t.all {
		before := s.Failure()
		changed, err := s.Reload(time.Now())
		switch {
		case err != nil && err.Error() != before:
			t.log.Error("certificates cannot be reloaded: the earlier ones stay in use", "error", err)
		case err == nil && (changed || before != ""):
			f := s.Figures()
			t.log.Info("certificates reloaded", "listener", f.Listener, "expires", f.Expires["certificate"])
		}
		failed = errors.Join(failed, err)
	}
	return failed
}

func (t *certificates) warnOfExpiry() {
	for _, f := range t.figures() {
		if at := f.Expires["certificate"]; time.Until(at) < warnBefore {
			t.log.Warn("a certificate has expired or soon will", "listener", f.Listener, "expires", at)
		}
	}
}

func (t *certificates) figures() (list []status.TLS) {
	for _, s := range t.all {
		list = append(list, s.Figures())
	}
	return list
}
