package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"millrace/protocol"
	"millrace/test/diff/script"
)

// drawnLines is the length of a random scene.
const drawnLines = 40

// explorer has both brokers play scenes that nobody has written.
type explorer struct {
	kafka, millrace string
	run             string
	played          int
	told            map[string]bool // kinds of differences

	// late is by how much an answer may take longer than Kafka's. One step at a time leaves a broker idle: no other
	// client hides a wake-up that is lost.
	late time.Duration

	restarted *side // millrace; nil: it runs on
	apache    bool  // kafka is Apache's, not another Millrace
}

// difference is a scene up to the first step that is answered differently.
type difference struct {
	steps []*script.Step
	kafka []string // to each of them
	ours  string   // to the last
}

// explore plays scenes of each template, prints a short one for each kind of difference, and counts the kinds.
func (o *options) explore(ctx context.Context, ours *side) (int, error) {
	e := explorer{kafka: o.kafka, millrace: o.millrace, run: newRun(), told: map[string]bool{}, late: time.Second / 2}
	if e.apache = !o.restarts; o.restarts {
		e.restarted = ours
	}
	paths, err := o.templates()
	err = errors.Join(err, e.warm())
	for _, path := range paths {
		if err == nil {
			err = e.template(ctx, path, o.seed, o.random)
		}
	}
	return len(e.told), err
}

// played is the line of a template that says what its scenes are good for. Without it: one broker that runs on.
var played = regexp.MustCompile(`(?m)^# Played by (one broker)?(?: or )?(a cluster)?(, also with restarts)?\.$`)

// templates are those that suit the options.
func (o *options) templates() (paths []string, err error) {
	all, err := filepath.Glob(filepath.Join(o.dir, "random", "*"+o.run+"*.txt"))
	for _, path := range all {
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		one, cluster, restarts := true, false, false
		if m := played.FindSubmatch(text); m != nil {
			one, cluster, restarts = m[1] != nil, m[2] != nil, m[3] != nil
		}
		if (o.cluster && cluster || !o.cluster && one) && (restarts || !o.restarts) {
			paths = append(paths, path)
		}
	}
	if err == nil && len(paths) == 0 {
		err = errors.New("diff: no template suits these options")
	}
	return paths, err
}

func (e *explorer) warm() error { return errors.Join(warm(e.kafka, e.run), warm(e.millrace, e.run)) }

// drawn is the scene that a seed makes of a template.
func drawn(path string, seed uint64, lines int) (*script.Scene, error) {
	template, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	common, err := os.ReadFile(filepath.Join(filepath.Dir(path), "common.lets"))
	if err != nil {
		return nil, err
	}
	f, err := script.Parse(path, script.Draw(string(common)+string(template), lines, rand.New(rand.NewPCG(seed, 0))))
	if err != nil {
		return nil, err
	}
	return f.All[0], nil
}

func (e *explorer) template(ctx context.Context, path string, first, n uint64) error {
	differed, seed := 0, first
	for ; seed < first+n && ctx.Err() == nil; seed++ {
		scene, err := drawn(path, seed, drawnLines)
		if err != nil {
			return err
		}
		if e.restarted != nil {
			scene.Steps = e.restarted.withRestarts(scene.Steps, seed)
		}
		d, err := e.play(scene.Steps)
		if err != nil {
			return fmt.Errorf("%s, seed %d: %w", path, seed, err)
		}
		if d != nil {
			differed++
			e.tell(ctx, d, fmt.Sprintf("%s, seed %d", scene.Name, seed))
		}
	}
	fmt.Printf("# %s: %d of %d scenes differ\n", path, differed, seed-first)
	scene, err := drawn(path, 0, 0) // its first lines take back what scenes have changed of the broker
	if err == nil {
		_, err = e.play(scene.Steps)
	}
	return errors.Join(err, ctx.Err())
}

// tell prints the first difference of its kind, as short as it gets. Of further ones it prints the last step: the
// same fields may differ for another reason.
func (e *explorer) tell(ctx context.Context, d *difference, name string) {
	first := len(d.steps) - 1
	if e.told[d.kind()] {
		name += ", its last step"
	} else {
		e.told[d.kind()] = true
		d, first = e.shrink(ctx, d), 0
	}
	fmt.Println("==", name)
	for i := first; i < len(d.steps); i++ {
		fmt.Println(strings.TrimSpace(d.steps[i].Text + "\n\t" + d.kafka[i]))
	}
	fmt.Printf("\t! new %s\n\n", d.ours)
}

var (
	// free are the text of an error, a batch that Kafka has cut, and which batches come beside acquired records.
	free     = regexp.MustCompile(` ?\w*ErrorMessage=("(\\.|[^"\\])*"|\w+)|cut\b|\bRecords=(\([^)]*\))+`)
	acquired = regexp.MustCompile(`\{(?:FirstOffset=(\d+) )?(?:LastOffset=(\d+) )?DeliveryCount=(\d+)\} ?`)
	ranges   = regexp.MustCompile(`(` + acquired.String() + `)+`)
)

// essence is an answer without what may differ. Acquired records are named one by one, as offset×count.
func essence(answer string) string {
	return ranges.ReplaceAllStringFunc(strings.TrimSpace(free.ReplaceAllString(answer, "")), func(list string) string {
		var each []string
		for _, m := range acquired.FindAllStringSubmatch(list, -1) {
			offset, _ := strconv.Atoi(m[1])
			for last, _ := strconv.Atoi(m[2]); offset <= last; offset++ {
				each = append(each, fmt.Sprint(offset, "×", m[3]))
			}
		}
		slices.Sort(each)
		return strings.Join(each, " ")
	})
}

// groupEpochs are raised by AlterShareGroupOffsets, but not yet in Kafka 4.3 (COMPATIBILITY.md).
var groupEpochs = regexp.MustCompile(` ?\b(Group|Assignment|Member)Epoch=\d+`)

// play asks both, step by step. nil: they agree.
func (e *explorer) play(steps []*script.Step) (*difference, error) {
	e.played++
	players := [2]*player{newPlayer(e.kafka, e.run, e.played), newPlayer(e.millrace, e.run, e.played)}
	for _, p := range players {
		defer p.close()
		defer p.deleteTopics() // thousands would pile up
	}
	var kafka []string
	altered := false
	for i, s := range steps {
		if s == restarting || s == rotating {
			kafka = append(kafka, "")
			if s == restarting {
				players[1].close()
				players[1].restarted = true
			}
			if err := e.restarted.take(s, players[1].addrs[0]); err != nil {
				return nil, err
			}
			continue
		}
		began := time.Now()
		theirs, err := players[0].step(s)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s.Text, err)
		}
		due := time.Now().Add(time.Since(began) + e.late)
		ours, err := players[1].step(s)
		if err != nil {
			ours = err.Error()
		} else if time.Now().After(due) {
			ours += " Late=true"
		}
		theirs, ours = essence(theirs), essence(ours)
		if theirs == script.Unanswered { // Kafka forgets a member's request when its next one comes
			ours = theirs
		}
		if len(players[1].addrs) > 1 {
			theirs, ours = ofAnyBroker(s, theirs), ofAnyBroker(s, ours)
		}
		if altered = altered || s.API == protocol.AlterShareGroupOffsets; altered && e.apache {
			theirs, ours = groupEpochs.ReplaceAllString(theirs, ""), groupEpochs.ReplaceAllString(ours, "")
		}
		if kafka = append(kafka, theirs); theirs != ours {
			return &difference{steps[:i+1], kafka, ours}, nil
		}
	}
	return nil, nil
}

// shrink leaves out the steps that a kind of difference does not need, but for those that wait for a state.
func (e *explorer) shrink(ctx context.Context, d *difference) *difference {
	for i := len(d.steps) - 2; i >= 0 && ctx.Err() == nil; i = min(i-1, len(d.steps)-2) {
		end := i + 1
		for end < len(d.steps)-1 && waits(d.steps[end]) {
			end++
		}
		if s := d.steps[i]; s.Topic != nil || s.Send || s.Take || waits(s) {
			continue
		}
		// An error says that the step was needed.
		if less, _ := e.play(slices.Concat(d.steps[:i], d.steps[end:])); less != nil && less.kind() == d.kind() {
			d = less
		}
	}
	return d
}

func waits(s *script.Step) bool {
	return s.Until != "" || len(s.While) > 0 && strings.HasPrefix(s.API.String(), "Describe")
}

var field = regexp.MustCompile(`(\w*ErrorCode=\w+|\w+=)[^ \[\]{}]*`)

// kind is the API, and the fields and error codes in which the answers differ.
func (d *difference) kind() string {
	last := len(d.steps) - 1
	words := []string{d.steps[last].API.String()}
	for _, pair := range [][2]string{{d.kafka[last], d.ours}, {d.ours, d.kafka[last]}} {
		other := field.FindAllString(pair[1], -1)
		for _, m := range field.FindAllStringSubmatch(pair[0], -1) {
			if !slices.Contains(other, m[0]) {
				words = append(words, m[1])
			}
		}
	}
	slices.Sort(words)
	return strings.Join(slices.Compact(words), " ")
}
