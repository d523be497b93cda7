package sim

import (
	"bytes"
	"log/slog"
	"regexp"
)

// watchedLog is a broker's log that ends the run when it speaks of damage. Nothing is damaged but in a trial: who
// builds an index anew, or mends a replica, would hide the fault that made it necessary.
func watchedLog(who string) *slog.Logger {
	return slog.New(slog.NewTextHandler(watcher(who), &slog.HandlerOptions{Level: slog.LevelWarn}))
}

type watcher string

var falseAlarm = regexp.MustCompile(`(is|are) damaged|damaged=true|lacks committed`)

func (who watcher) Write(line []byte) (int, error) {
	if falseAlarm.Match(line) {
		panic(broken(string(who) + ":" + string(line[bytes.IndexByte(line, ' '):]))) // without the real time
	}
	return len(line), nil
}
