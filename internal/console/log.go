package console

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
)

const (
	linesKept = 1000
	lineMax   = 1000 // bytes
)

// Lines keeps the end of a log. Its zero value is ready.
type Lines struct {
	mu   sync.Mutex
	kept []string
}

// Write takes whole lines.
func (l *Lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for line := range bytes.Lines(b) {
		l.kept = append(l.kept[max(0, len(l.kept)+1-linesKept):], clip(string(bytes.TrimSpace(line)), lineMax))
	}
	return len(b), nil
}

func (l *Lines) all() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.kept)
}

// These read slog's text and JSON alike.
var (
	logLine   = regexp.MustCompile(`^\W*time\W+(\S{10})T(\S{8}).*?level\W+(\w+)\W+msg"?[=:]("[^"]*"|\S*)[ ,]?(.*?)}?$`)
	auditLine = regexp.MustCompile(`msg\W+audit|principal"?[=:]`)
)

func (c *Console) lines(audit bool) []string {
	if audit && c.Audit != nil {
		return c.Audit.all()
	}
	return slices.DeleteFunc(c.Log.all(), func(l string) bool { return audit && !auditLine.MatchString(l) })
}

func logs(v *visit) {
	v.nodeTabs()
	v.search("Search", field{Name: "show", Label: "Show", Choices: []string{"log", "audit"}})
	v.offer(fmt.Sprint(v.Node), "log-level")
	var level []struct{ Value string }
	if v.load(&level, "config", "describe", "broker-logger", fmt.Sprint(v.Node), "root") && len(level) > 0 {
		v.Lead = fmt.Sprintf("The last %d lines, the newest first. The level is %s.", linesKept, level[0].Value)
	}
	lines, err := ask[[]string](v, v.Node, question{What: "log", Name: v.query.Get("show")})
	if v.failed(err) {
		return
	}
	var rows [][]cell
	classes := map[string]string{"WARN": "warn", "ERROR": "bad"}
	for _, l := range slices.Backward(lines) {
		row := []cell{{}, {}, text(l)}
		if m := logLine.FindStringSubmatch(l); m != nil {
			row = []cell{{Text: m[2], Note: m[1], Class: "tight"}, {Text: m[3], Class: classes[m[3]]},
				{Text: strings.Trim(m[4], `"`), Note: m[5]}}
		}
		rows = append(rows, row)
	}
	v.table("", "Nothing yet.", rows, "Time", "Level", "Event")
}
