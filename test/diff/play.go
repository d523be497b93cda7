package main

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
	"millrace/test/diff/script"
)

// round is a scene in one version.
type round struct {
	scene   *script.Scene
	version int16
	answers []string
	err     error
}

// rounds are all whose file or scene has a name, each version by itself.
func rounds(files []*script.File, name string) (all []*round) {
	for _, f := range files {
		for _, s := range f.All {
			if !strings.Contains(s.File+" "+s.Name, name) {
				continue
			}
			for v := s.From; v <= s.To; v++ {
				all = append(all, &round{scene: s, version: v})
			}
		}
	}
	return all
}

// playAll has a broker answer, so many rounds at a time. Kafka has them one by one: it verifies what belongs to
// a transaction for several producers at once, and then may answer one in the words that another's version has.
func playAll(addr string, all []*round, at int) error {
	run := newRun()
	if err := warm(addr, run); err != nil {
		return err
	}
	served, err := servedBy(addr)
	if err != nil {
		return err
	}
	var wait sync.WaitGroup
	next := make(chan int)
	for range at {
		wait.Go(func() {
			for i := range next {
				r := all[i]
				r.answers, r.err = play(addr, run, i, r.upTo(served), r.version)
			}
		})
	}
	for i := range all {
		next <- i
	}
	close(next)
	wait.Wait()
	var errs []error
	for _, r := range all {
		errs = append(errs, r.err)
	}
	return errors.Join(errs...)
}

// newRun tells the names of a run from those of earlier ones.
func newRun() string { return strconv.FormatInt(time.Now().UnixMilli()%1_000_000+100_000, 36) }

// warming has the broker make its internal topics, and give away the producer id 0.
const warming = `== first
FindCoordinator CoordinatorKeys=[@] CoordinatorType=0
FindCoordinator CoordinatorKeys=[@] CoordinatorType=1
InitProducerId
`

// servedBy is what a broker says that it serves.
func servedBy(addr string) (map[protocol.Key]bool, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "diff", "1"
	req.SetVersion(3)
	resp, err := exchange(addr, req)
	if err != nil {
		return nil, err
	}
	served := map[protocol.Key]bool{}
	for _, k := range resp.(*kmsg.ApiVersionsResponse).ApiKeys {
		served[protocol.Key(k.ApiKey)] = true
	}
	return served, nil
}

// upTo is the scene up to the first API that the broker does not serve: nobody would ask on.
func (r *round) upTo(served map[protocol.Key]bool) *script.Scene {
	for i, s := range r.scene.Steps {
		if s.Topic == nil && !s.Take && !served[s.API] {
			short := *r.scene
			short.Steps = short.Steps[:i]
			return &short
		}
	}
	return r.scene
}

func warm(addr, run string) error {
	f, err := script.Parse("first", warming)
	if err == nil {
		_, err = play(addr, run, 9999, f.All[0], 0)
	}
	return err
}

// record takes answers as Kafka's, and tells which are others than before.
func record(all []*round) (changed []string) {
	for _, r := range all {
		for i, answer := range r.answers {
			step := r.scene.Steps[i]
			if was, had := step.Kafka[r.version]; had && was != answer {
				changed = append(changed, fmt.Sprintf("%s\n  was: %s\n  is:  %s", r.at(i), was, answer))
			}
			if step.Kafka[r.version] = answer; answer == "" {
				delete(step.Kafka, r.version)
			}
		}
	}
	return changed
}

func (r *round) at(i int) string {
	return fmt.Sprintf("%s, %s, version %d: %s", r.scene.File, r.scene.Name, r.version, r.scene.Steps[i].Text)
}

// compare tells what differs from Kafka's answers and is not known, and which known differences are of the past:
// those are forgotten. With a name it notes what it finds under that.
func compare(all []*round, known string) (found, past []string) {
	for _, r := range all {
		for i, answer := range r.answers {
			step := r.scene.Steps[i]
			kafka := step.Kafka[r.version]
			ours, differed := step.Ours[r.version]
			same := script.Same(step.API, kafka, answer)
			switch {
			case same && !differed, !same && differed && ours.Answer == answer:
			case same:
				delete(step.Ours, r.version)
				past = append(past, fmt.Sprintf("%s\n  is no longer %s: it answers as Kafka does", r.at(i), ours.Known))
			case known != "":
				step.Ours[r.version] = script.Difference{Known: known, Answer: answer}
			default:
				found = append(found, fmt.Sprintf("%s\n  Kafka:    %s\n  Millrace: %s", r.at(i), kafka, answer))
			}
		}
	}
	return found, past
}
