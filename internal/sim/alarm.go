package sim

import (
	"bytes"
	"log/slog"
	"regexp"
)

// watchedLog is a broker's log that ends the run when it speaks of damage. Nothing is damaged but in a trial: who
// builds an index anew, or mends a replica, would hide the fault that made it necessary.
func watchedLog(who string, excused func() bool) *slog.Logger {
	return slog.New(slog.NewTextHandler(watcher{who, excused}, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

type watcher struct {
	who     string
	excused func() bool // something was done to its disk
}

var falseAlarm = regexp.MustCompile(`(is|are) damaged|lacks committed`)

func (w watcher) Write(line []byte) (int, error) {
	if falseAlarm.Match(line) && !w.excused() {
		panic(broken(w.who + ":" + string(line[bytes.IndexByte(line, ' '):]))) // without the real time
	}
	return len(line), nil
}
