package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// foreign makes of a data directory that was stopped what Apache Kafka would have left: its
// partitions' files without ours, and the mark of a clean stop.
func foreign(data, to string) error {
	if err := os.CopyFS(to, os.DirFS(filepath.Join(data, "log"))); err != nil {
		return err
	}
	for _, ours := range []string{"*-delete", "*/*.sums", "*/*.deleted"} {
		found, err := filepath.Glob(filepath.Join(to, ours))
		for _, name := range found {
			err = errors.Join(err, os.RemoveAll(name))
		}
		if err != nil {
			return err
		}
	}
	if err := allPartitions(to); err != nil {
		return err
	}
	mine, err := os.ReadFile(filepath.Join(data, "meta.properties"))
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(to, "meta.properties"), mine, 0o644); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(to, ".kafka_cleanshutdown"), nil, 0o644)
}

// internalPartitions is how many the coordinators' topics have.
const internalPartitions = 50

// allPartitions makes the directories that nothing was written to: Kafka has them.
func allPartitions(dir string) error {
	all := append([]topic{{Topic: topicOf("__consumer_offsets", internalPartitions, nil)},
		{Topic: topicOf("__transaction_state", internalPartitions, nil)}}, topics...)
	for _, t := range all {
		some, err := filepath.Glob(filepath.Join(dir, t.Name+"-*", "partition.metadata"))
		if err != nil || len(some) == 0 {
			return fmt.Errorf("no partition of %s: %w", t.Name, err)
		}
		whose, err := os.ReadFile(some[0])
		if err != nil {
			return err
		}
		for p := range t.Partitions {
			name := filepath.Join(dir, fmt.Sprintf("%s-%d", t.Name, p))
			err := os.Mkdir(name, 0o755)
			if err == nil {
				err = os.WriteFile(filepath.Join(name, "partition.metadata"), whose, 0o644)
			}
			if err != nil && !errors.Is(err, fs.ErrExist) {
				return err
			}
		}
	}
	return nil
}
