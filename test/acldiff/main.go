// Command acldiff compares authorization with that of Apache Kafka, in two halves.
//
// Decisions: a set of ACLs changes at random, and after each change raftmeta/acl and the StandardAuthorizer of
// Kafka's jar are asked the same. Answers: a Kafka and a Millrace get the requests of requests.txt, in every version,
// under one grant after the other.
//
// Not its job: what is answered where nothing is denied (test/diff).
//
// Data in: a seed, the jars. Data out: differences; exit code 1 when one is not explained in docs/security/acls.md.
package main

import (
	"context"
	"errors"
	"flag"
	"path/filepath"

	"millrace/bench/kafka"
	"millrace/bench/workspace"
)

func main() {
	sets := flag.Int("sets", 1_000_000, "random sets of ACLs; 0 leaves the decisions out")
	seed := flag.Uint64("seed", 1, "of those sets")
	var l live
	flag.StringVar(&l.bin, "bin", "bin/millrace", "broker to test; empty leaves the answers out")
	flag.StringVar(&l.run, "run", "", "only grants whose name matches this regular expression")
	flag.StringVar(&l.keep, "keep", "", "file for Kafka's answers; if it is there, Kafka is not asked again")
	flag.Parse()
	workspace.Main(func(ctx context.Context) error {
		w, err := workspace.New()
		if err != nil {
			return err
		}
		defer w.Remove()
		jars, err := kafka.Fetch(ctx, w.Cache)
		if err != nil {
			return err
		}
		if *sets > 0 {
			err = decisions(ctx, jars, filepath.Join(w.Repo, "test/acldiff/Oracle.java"), *sets, *seed)
		}
		if l.bin != "" {
			err = errors.Join(err, l.answers(ctx, jars, w.Work))
		}
		return err
	})
}
