package top

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"millrace/internal/admin/status"
	"millrace/internal/cli"

	"github.com/spf13/cobra"
)

const (
	minInterval = 100 * time.Millisecond
	askTimeout  = 10 * time.Second
	plainWidth  = 200 // of a frame that is printed once
)

// Command is `millrace top`.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "top", Short: "Watch a broker: traffic, latency, cores, disk, lag, alarms",
		Long: "Shows the console's overview of one broker until q or Ctrl-C is pressed. Without a terminal, and\n" +
			"with --once or --json, it prints it once. The latency of a fetch includes its wait for records.",
		Example: "  millrace top\n  millrace top --json",
	}
	once := cmd.Flags().Bool("once", false, "print the figures once")
	interval := cmd.Flags().Duration("interval", time.Second, "how often to ask the broker")
	a := new(cli.App)
	a.ConnectionFlags(cmd)
	a.AdminFlags(cmd)
	a.JSONFlag(cmd)
	return a.Open(cmd, func(ctx context.Context, _ []string) error {
		if *interval < minInterval {
			return cli.Usage("--interval %v: want at least %v", *interval, minInterval)
		}
		var m model
		if m.renew(ctx, a); m.stale != nil {
			return m.stale
		}
		if asJSON, _ := cmd.Flags().GetBool("json"); asJSON {
			return a.Show(m.overview)
		}
		if t := terminalOf(cmd.OutOrStdout()); t != nil && !*once {
			return m.follow(untilQuit(ctx, cmd.InOrStdin()), a, t, *interval)
		}
		for _, l := range m.render(plainWidth, math.MaxInt) {
			fmt.Fprintln(cmd.OutOrStdout(), l.text)
		}
		return nil
	})
}

func (m *model) renew(ctx context.Context, a *cli.App) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var o status.Overview
	if m.stale = a.AdminCall(ctx, http.MethodGet, "/v1/overview", nil, &o); m.stale != nil {
		return
	}
	if !o.Now.At.Equal(m.overview.Now.At) {
		m.trend = append(m.trend[max(0, len(m.trend)+1-trendWidth):], o.Now)
	}
	m.overview = o
}

// follow outlasts a restart of the broker.
func (m *model) follow(ctx context.Context, a *cli.App, t *terminal, interval time.Duration) error {
	resized := make(chan os.Signal, 1)
	signal.Notify(resized, syscall.SIGWINCH)
	defer signal.Stop(resized)
	t.enter()
	defer t.leave()
	for tick := time.Tick(interval); ctx.Err() == nil; {
		if err := t.draw(m); err != nil {
			return cli.Failed("%w", err)
		}
		select {
		case <-tick:
			m.renew(ctx, a)
		case <-resized:
		case <-ctx.Done():
		}
	}
	return nil
}

// untilQuit ends when q is pressed.
func untilQuit(parent context.Context, keys io.Reader) context.Context {
	ctx, quit := context.WithCancel(parent)
	go func() {
		in := bufio.NewReader(keys)
		for key, err := in.ReadByte(); err == nil; key, err = in.ReadByte() {
			if key == 'q' {
				quit()
				return
			}
		}
	}()
	return ctx
}
