package main

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"millrace/bench/floor"
	"millrace/bench/procctl"
	"millrace/bench/record"
)

const (
	bare = "the floor" // in tables

	// serveFloor is the argument with which this program is such a server.
	serveFloor = "serve-floor"
)

// floors are its variants. apart is the least time from one write to the next; "": there is no disk.
var floors = []struct{ name, tag, apart string }{
	{"floor", "durable at once", "0s"},
	{"floor-500us", "a write in 0.5 ms", "500us"},
	{"floor-750us", "a write in 0.75 ms", "750us"},
	{"floor-1ms", "a write in 1 ms", "1ms"},
	{"floor-no-disk", "stores nothing", ""},
}

func floorServes(ctx context.Context, apart, file, addr string) (err error) {
	var d time.Duration
	if apart == "" {
		file = ""
	} else if d, err = time.ParseDuration(apart); err != nil {
		return err
	}
	s, err := floor.Listen(addr, file, d)
	if err != nil {
		return err
	}
	return s.Run(ctx)
}

// floorVariants come first: they are held to what is asked of a broker.
func (b *brokers) floorVariants() (all []*record.Variant) {
	self, _ := os.Executable() // else the start says what is wrong
	for _, f := range floors {
		dir := filepath.Join(b.plan.Work, f.name)
		all = append(all, &record.Variant{Of: bare, Tag: f.tag, Durable: f.apart != "",
			Note: "no broker: it answers a request when one write has made its bytes durable, or at once",
			Node: procctl.Program(self, dir, f.name, serveFloor, f.apart, filepath.Join(dir, "data"))})
	}
	return append(all, b.variants()...)
}

// floorLoads are those of produceShort that hang on the host most, and batch, by which half goes.
func floorLoads(b *brokers) (loads []*record.Load) {
	with := map[string][]string{
		"batch": {"floor"},
		"wide":  {"floor", "floor-500us", "floor-no-disk"},
		"half":  {"floor", "floor-500us", "floor-750us", "floor-1ms"},
	}
	for _, l := range produceShort(b) {
		if floors := with[l.Name]; floors != nil {
			l.Variants, loads = append(floors, durable, kafkaPlain), append(loads, l)
		}
	}
	return loads
}
