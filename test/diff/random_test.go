package main

import (
	"path/filepath"
	"testing"

	"millrace/test/broker"
	"millrace/test/diff/script"
)

// Without a Kafka, brokers of other engines and cores are compared. One setting of them differs, and that is found.
func TestRandomScenes(t *testing.T) {
	e := explorer{
		kafka: broker.Start(t, "", append(settings, "--io", "epoll", "--cores", "1")...).Addr,
		millrace: broker.Start(t, "",
			append(settings, "--cores", "3", "--set", "transaction.max.timeout.ms=60000")...).Addr,
		run: newRun(), late: patience,
	}
	if err := e.warm(); err != nil {
		t.Fatal(err)
	}
	paths, _ := filepath.Glob("testdata/random/*.txt")
	if len(paths) == 0 {
		t.Fatal("no templates")
	}
	for _, path := range paths {
		scene, err := drawn(path, 1)
		if err != nil || len(scene.Steps) <= drawnLines {
			t.Fatalf("%s: %+v, %v", path, scene, err)
		}
		if d, err := e.play(scene.Steps); d != nil || err != nil {
			t.Errorf("%s: %+v, %v", path, d, err)
		}
	}
	f, _ := script.Parse("", "== x\nListGroups\nInitProducerId TransactionalID=@ TransactionTimeoutMillis=60001\nListGroups")
	if d, err := e.play(f.All[0].Steps); d == nil || len(d.steps) != 2 || len(e.shrink(t.Context(), d).steps) != 1 {
		t.Errorf("%+v, %v", d, err)
	}
}
