package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"millrace/bench/process"
)

// round damages one copy and judges what the program makes of it.
type round struct {
	o      *options
	number int
	rng    *rand.Rand
	dir    string
	bin    string
	live   bool // the damage is done under a running broker

	state   *state
	added   map[place]int64 // offsets of the records that were acknowledged since the picture
	damage  damage
	outcome outcome
	words   string
}

func (r *round) end(o outcome, format string, args ...any) {
	r.outcome, r.words = o, fmt.Sprintf(format, args...)
}

func (r *round) run(states []*state) {
	r.state = states[r.rng.IntN(len(states))]
	if err := os.CopyFS(r.dir, os.DirFS(r.state.dir)); err != nil {
		r.end(wrongOutcome, "copy: %v", err)
		return
	}
	var err error
	if r.live {
		if !r.strikeLive() {
			return
		}
	} else if r.damage, err = strike(r.rng, r.dir, r.o.kind); err != nil {
		r.undamaged(err)
		return
	}
	seen := r.dump()
	cores := 1 + r.rng.IntN(2)
	p, err := start(r.bin, r.dir, cores, asMade)
	if err == nil {
		defer p.Kill()
	}
	switch {
	case crashed(p.Log()) != "":
		r.end(wrongOutcome, "crash: %s", crashed(p.Log()))
	case errors.Is(err, process.ErrEnded):
		r.refused(p.Log())
	case err != nil:
		r.end(wrongOutcome, "%v", err)
	default:
		r.judge(p)
	}
	if r.outcome != wrongOutcome && !seen && (r.outcome == refused || r.outcome == answered || r.outcome == rebuilt) &&
		r.damage.kind != "raft" && r.damage.kind != "meta.properties" && r.damage.kind != "partition.metadata" {
		r.end(wrongOutcome, "millrace dump --verify sees no damage: %s: %s", r.outcome, r.words)
	}
	r.keepLog(p)
}

// undamaged ends a round whose damage could not be done.
func (r *round) undamaged(err error) {
	if r.end(wrongOutcome, "no damage: %v", err); errors.Is(err, errNothing) {
		r.outcome = harmless
	}
}

func (r *round) keepLog(p *process.Broker) {
	if r.outcome == wrongOutcome && r.o.keep {
		_ = os.WriteFile(r.dir+".log", []byte(p.Log()), 0o644)
	}
}

// refused: the reason must name the file, or the directory it is in.
func (r *round) refused(log string) {
	reason := log[max(strings.LastIndex(log, "\nmillrace: "), 0):]
	if reason, _, _ = strings.Cut(strings.TrimSpace(reason), "\n"); namesFile(reason, r.damage.file) {
		r.end(refused, "%s", reason)
	} else {
		r.end(wrongOutcome, "refused without a place: %s", reason)
	}
}

func lastLine(log string) string {
	lines := strings.Split(strings.TrimSpace(log), "\n")
	return lines[len(lines)-1]
}

// namesFile says whether words name a file or a directory that it is in.
func namesFile(words, file string) bool {
	if strings.Contains(words, filepath.Base(file)) {
		return true
	}
	if file == "meta.properties" && strings.Contains(words, "directory id") {
		return true // the file that disagrees with it is named
	}
	for dir := filepath.Dir(file); dir != "."; dir = filepath.Dir(dir) {
		if strings.Contains(words, "/"+dir) || strings.Contains(words, dir+"/") {
			return true
		}
	}
	return false
}

var said = regexp.MustCompile(`(?m)^.*level=(WARN|ERROR) .*(damaged|corrupt|missing|torn|dropped|lost|quarantin).*$`)

func (r *round) judge(p *process.Broker) {
	got, err := read(p.Addr, groups, r.state.picture)
	if err != nil {
		select { // it may be about to leave
		case <-p.Done():
		case <-time.After(time.Second):
		}
	}
	log := p.Log()
	switch {
	case crashed(log) != "":
		r.end(wrongOutcome, "crash: %s", crashed(log))
		return
	case !p.Alive():
		// Leaving is right when the disk's content cannot be trusted, if it says where.
		if namesFile(log, r.damage.file) && said.MatchString(log) {
			r.end(refused, "left: %s", lastLine(log))
		} else {
			r.end(wrongOutcome, "left: %s", lastLine(log))
		}
		return
	case err != nil:
		r.end(wrongOutcome, "%v", err)
		return
	}
	lost := r.takeAdded(got)
	d := compare(r.state.picture, got)
	d.short = append(d.short, lost...)
	word := said.FindString(log)
	switch {
	case len(d.wrong) > 0:
		r.end(wrongOutcome, "%s; said: %q", strings.Join(d.wrong, "; "), word)
	case len(d.short) > 0 && (word == "" || r.damage.kind != "journal"):
		r.end(wrongOutcome, "lost without a word: %s; said: %q", strings.Join(d.short, "; "), word)
	case len(d.short) > 0:
		r.end(dropped, "%s: %s", strings.Join(d.short, "; "), word)
	case d.none && word == "":
		r.end(harmless, "")
	case d.none:
		r.end(rebuilt, "%s", word)
	default:
		r.end(answered, "%s", strings.Join(got.errors[:min(2, len(got.errors))], "; "))
	}
	if r.outcome != wrongOutcome && r.rng.IntN(4) == 0 {
		if code, err := p.Stop(startWithin); err != nil || code != 0 && crashed(p.Log()) != "" {
			r.end(wrongOutcome, "after it was read: exit code %d, %v: %s", code, err, lastLine(p.Log()))
		}
	}
}

// dump says whether the program's own check sees the damage. What it does not know (the
// metadata log, who a directory belongs to) is not asked of it.
func (r *round) dump() bool {
	cmd := exec.Command(r.bin, "dump", "--verify", r.dir)
	out, err := cmd.CombinedOutput()
	return err != nil && crashed(string(out)) == ""
}
