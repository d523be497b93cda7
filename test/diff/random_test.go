package main

import (
	"slices"
	"testing"

	"millrace/bench/workspace"
	"millrace/test/broker"
	"millrace/test/diff/script"
)

// Without a Kafka, brokers of other engines and cores are compared. One setting of them differs, and that is found.
func TestRandomScenes(t *testing.T) {
	e := explorer{
		kafka: broker.Start(t, "", append(settings, "--io", "epoll", "--cores", "1")...).Addr,
		millrace: broker.Start(t, "",
			append(settings, "--cores", "3", "--set", "transaction.max.timeout.ms=60000")...).Addr,
		run: newRun(), told: map[string]bool{}, late: patience,
	}
	if err := e.warm(); err != nil {
		t.Fatal(err)
	}
	paths, err := (&options{dir: "testdata"}).templates()
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range paths {
		scene, err := drawn(path, 1, drawnLines)
		if err != nil || len(scene.Steps) <= drawnLines {
			t.Fatalf("%s: %+v, %v", path, scene, err)
		}
		// Whether such an answer comes is told by the clock: not for a busy machine.
		if slices.ContainsFunc(scene.Steps, func(s *script.Step) bool { return s.IfAny }) {
			continue
		}
		if err := e.template(t.Context(), path, 1, 1); err != nil || len(e.told) > 0 {
			t.Fatalf("%s: %v, %v", path, e.told, err)
		}
	}
	f, _ := script.Parse("", "== x\nListGroups\nInitProducerId TransactionalID=@ TransactionTimeoutMillis=60001\nListGroups")
	if d, err := e.play(f.All[0].Steps); d == nil || len(d.steps) != 2 || len(e.shrink(t.Context(), d).steps) != 1 {
		t.Errorf("%+v, %v", d, err)
	}
}

// What has been answered holds after kill -9 and under other leaders.
func TestRestartsChangeNoAnswer(t *testing.T) {
	for name, cluster := range map[string]bool{"one broker": false, "a cluster": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := stage{Workspace: &workspace.Workspace{Work: t.TempDir()}, bin: broker.Binary(t)}
			defer s.close()
			ours, err := s.millrace(t.Context(), cluster)
			if err != nil {
				t.Fatal(err)
			}
			e := explorer{kafka: broker.Start(t, "", settings...).Addr, millrace: ours.addrs, run: newRun(),
				told: map[string]bool{}, late: patience, restarted: &ours}
			if err := e.warm(); err != nil {
				t.Fatal(err)
			}
			for _, path := range []string{"testdata/random/group-kinds.txt", "testdata/random/transactions.txt"} {
				if err := e.template(t.Context(), path, 1, 1); err != nil || len(e.told) > 0 {
					t.Errorf("%s: %v, %v", path, e.told, err)
				}
			}
		})
	}
}

func TestTemplatesSuitTheOptions(t *testing.T) {
	for _, c := range []struct {
		options
		suits bool
	}{
		{options{run: "waits"}, true},
		{options{run: "waits", cluster: true}, false},
		{options{run: "replicas"}, false},
		{options{run: "replicas", cluster: true}, true},
		{options{run: "shares", cluster: true, restarts: true}, false},
		{options{run: "log", restarts: true}, true},
	} {
		c.dir = "testdata"
		if _, err := c.templates(); (err == nil) != c.suits {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
