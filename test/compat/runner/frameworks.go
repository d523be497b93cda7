package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"millrace/bench/process"
)

// framework is a system that moves data through a broker. Each takes minutes and big downloads, so it runs
// only when it is named.
type framework struct {
	name string
	run  func(*campaign, context.Context, *stage) error
}

var frameworks = []framework{
	{"connect", (*campaign).connect},
	{"mirror-maker", (*campaign).mirror},
	{"flink", (*campaign).flink},
	{"spark", (*campaign).spark},
	{"debezium", (*campaign).debezium},
}

func (c *campaign) frameworksNamed() bool {
	return slices.ContainsFunc(frameworks, func(f framework) bool { return slices.Contains(c.only, f.name) })
}

func (c *campaign) frameworks(ctx context.Context) {
	for _, f := range frameworks {
		if !slices.Contains(c.only, f.name) || !c.stillUp(ctx) {
			continue
		}
		dir := filepath.Join(filepath.Dir(c.fixture), f.name)
		s := &stage{c: c, name: f.name, dir: dir, running: map[string]*process.Process{}}
		err := os.MkdirAll(dir, 0o755)
		if err == nil {
			err = f.run(c, ctx, s)
		}
		s.clear()
		if err != nil && !errors.Is(err, errStep) {
			c.verdict(f.name, "preparation", err, 0)
		}
	}
}

// stage is where a framework runs: its files and its processes.
type stage struct {
	c       *campaign
	name    string
	dir     string
	running map[string]*process.Process
}

// clear ends what still runs.
func (s *stage) clear() {
	for _, p := range s.running {
		p.Kill()
	}
}

// errStep says that a step has failed and was reported.
var errStep = errors.New("a step failed")

type act struct {
	name string
	do   func() error
}

// play reports each step, up to the first that fails.
func (s *stage) play(steps ...act) error {
	for _, a := range steps {
		if s.c.judge(s.name, a.name, a.do) != nil {
			return errStep
		}
	}
	return nil
}

// java starts a program in a JVM, under a name by which it can be killed.
func (s *stage) java(name, classpath string, args ...string) error {
	argv := []string{"-XX:TieredStopAtLevel=1", "-Xmx1g", s.c.tools.jars.Logging()}
	for inside := range strings.FieldsSeq("java.io java.lang java.lang.invoke java.lang.reflect java.net java.nio " +
		"java.util java.util.concurrent java.util.concurrent.atomic sun.nio.ch sun.nio.cs sun.security.action " +
		"sun.util.calendar") { // what Flink and Spark look into
		argv = append(argv, "--add-opens=java.base/"+inside+"=ALL-UNNAMED")
	}
	argv = append(append(argv, "-cp", classpath), args...)
	p, err := process.Start(exec.Command("java", argv...), filepath.Join(s.c.logs, s.name+"-"+name+".log"))
	s.running[name] = p
	return err
}

// kill is kill -9 of a program.
func (s *stage) kill(name string) error {
	if p := s.running[name]; !p.Alive() {
		return fmt.Errorf("%s had ended: %s", name, p.LastWords())
	}
	s.running[name].Kill()
	return nil
}

// write makes a file of this stage.
func (s *stage) write(name string, lines ...string) (path string, err error) {
	path = filepath.Join(s.dir, name)
	return path, os.WriteFile(path, []byte(strings.Join(lines, "\n")+"\n"), 0o644)
}

// await polls until it is so; no program may end meanwhile.
func (s *stage) await(ctx context.Context, within time.Duration, what string, ok func() (bool, error)) error {
	late, last := time.Now().Add(within), error(nil)
	for time.Now().Before(late) && ctx.Err() == nil {
		so, err := ok()
		if so {
			return nil
		}
		last = err
		for name, p := range s.running {
			if !p.Alive() {
				return fmt.Errorf("%s has ended: %s", name, p.LastWords())
			}
		}
		time.Sleep(100 * time.Millisecond)
	}
	return errors.Join(fmt.Errorf("not within %v: %s", within, what), last)
}
