package main

import "millrace/loadgen/result"

// target is an option that names a file to be written.
type target struct{ option, path string }

// writable refuses, before anything is done, what could not be written when it is over.
func writable(list ...target) error {
	seen := map[string]string{}
	for _, t := range list {
		if t.path == "" {
			continue
		}
		if err := result.Writable(t.path); err != nil {
			return misused("loadgen: --%s: %w", t.option, err)
		}
		if other, twice := seen[t.path]; twice {
			return misused("loadgen: --%s and --%s are the same file, %s", other, t.option, t.path)
		}
		seen[t.path] = t.option
	}
	return nil
}
