package main

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"time"

	"millrace/internal/console"
)

// appended is a file that is opened for each write, so that logrotate may move it away without a signal.
type appended struct {
	name string
	log  *slog.Logger
}

func (a appended) Write(lines []byte) (n int, err error) {
	f, err := os.OpenFile(a.name, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err == nil {
		n, err = f.Write(lines)
		err = errors.Join(err, f.Close())
	}
	if err != nil && len(lines) > 0 {
		a.log.Error("the audit log cannot be written", "error", err, "lines", string(lines[n:]))
	}
	return n, err
}

// audit gives the broker the file of audit.log.file, if there is one. flush is for the end of the process.
func (s settings) audit(o *options) (flush func(), err error) {
	file := appended{s.text(setAudit, ""), o.engine.Log}
	if file.name == "" {
		return func() {}, nil
	}
	if _, err := file.Write(nil); err != nil {
		return nil, s.refuse(setAudit, "%v", err)
	}
	o.web.audit = new(console.Lines)
	out := newOutlet(io.MultiWriter(o.web.audit, file))
	out.tellLost = func(lines int) {
		slog.New(slog.NewJSONHandler(file, nil)).Warn("audit", "why", "lost: the file was too slow", "n", lines)
	}
	o.engine.Audit = slog.New(slog.NewJSONHandler(out, nil)).With("node", o.engine.NodeID)
	return func() { out.flush(time.Second) }, nil
}
