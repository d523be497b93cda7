//go:build mutants

package main

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"millrace/internal/mutant"
	"millrace/internal/sim"
)

// mutants runs every wrong variant until a seed catches it. The right code has to pass
// that seed: what catches everything shows nothing.
func mutants(only string, budget, workers int) bool {
	caught, ran := 0, 0
	fmt.Printf("%-18s %-9s %6s %7s  %s\n", "mutant", "scenario", "seed", "s", "what was seen")
	for _, m := range mutant.All {
		if only != "" && only != m.Name {
			continue
		}
		ran++
		mutant.Use(m)
		began := time.Now()
		c := catch(hunters(m), budget, workers)
		took := time.Since(began).Seconds()
		if c == nil {
			fmt.Printf("%-18s %-9s %6s %7.1f  in %d seeds\n", m.Name, "-", "-", took, budget)
			fmt.Printf("NOT CAUGHT: %s\n", m.Name)
			continue
		}
		mutant.Off()
		if _, err := c.scenario.Run(c.seed); err != nil {
			fmt.Printf("NOT CAUGHT: %s: %s fails without it, too: %v\n", m.Name, c.scenario.Name, err)
			continue
		}
		caught++
		fmt.Printf("%-18s %-9s %6d %7.1f  %s\n", m.Name, c.scenario.Name, c.seed, took, c.seen)
	}
	mutant.Off()
	fmt.Printf("%d of %d mutants caught\n", caught, ran)
	return ran > 0 && caught == ran
}

// catcher is the run that caught a mutant.
type catcher struct {
	scenario sim.Scenario
	seed     uint64
	seen     string
}

// hunters are the scenarios that are to catch m. A run of a cluster takes longer than those of all others together.
func hunters(m mutant.Mutant) []sim.Scenario {
	if len(sim.Scenarios) == 1 { // it was asked for
		return sim.Scenarios
	}
	return slices.DeleteFunc(slices.Clone(sim.Scenarios), func(sc sim.Scenario) bool {
		return (sc.Name == "cluster") != slices.Contains(mutant.OfCluster, m)
	})
}

func catch(scenarios []sim.Scenario, budget, workers int) *catcher {
	var mu sync.Mutex
	var first *catcher
	each(1, budget, workers, func(seed uint64) bool {
		for _, sc := range scenarios {
			_, err := sc.Run(seed)
			mu.Lock()
			if err != nil && (first == nil || seed < first.seed) {
				text, _, _ := strings.Cut(err.Error(), "\n")
				_, text, _ = strings.Cut(text, ": ")
				if len(text) > 110 {
					text = text[:110] + "…"
				}
				first = &catcher{sc, seed, text}
			}
			over := first != nil
			mu.Unlock()
			if over {
				return true
			}
		}
		return false
	})
	return first
}
