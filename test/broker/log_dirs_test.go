package broker

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"millrace/test/checker"
	"millrace/test/traffic"
)

// sendAllTo asks for all partitions to be in a log directory, and returns what counts those that are not, and copies.
func sendAllTo(t *testing.T, a *kadm.Client, dir string) (left func() (away, copies int)) {
	each := func(visit func(kadm.DescribedLogDirPartition)) {
		all, err := a.DescribeBrokerLogDirs(within(t, time.Minute), 1, nil)
		must(t, err)
		all.EachPartition(visit)
	}
	var set kadm.TopicsSet
	each(func(p kadm.DescribedLogDirPartition) { set.Add(p.Topic, p.Partition) })
	results, err := a.AlterBrokerReplicaLogDirs(within(t, time.Minute), 1, kadm.AlterReplicaLogDirsReq{dir: set})
	must(t, err)
	results.Each(func(r kadm.AlterReplicaLogDirsResponse) { must(t, r.Err) })
	return func() (away, copies int) {
		each(func(p kadm.DescribedLogDirPartition) {
			if p.IsFuture {
				copies++
			} else if p.Dir != dir {
				away++
			}
		})
		return away, copies
	}
}

// All partitions, a coordinator's too, go from one log directory to the other while they are written and read, and the
// broker is killed in the midst of it.
func TestPartitionsChangeDirectories(t *testing.T) {
	onEngines(t, func(t *testing.T, io string) {
		data := []string{t.TempDir(), t.TempDir()}
		dirs := []string{filepath.Join(data[0], "log"), filepath.Join(data[1], "log")}
		args := []string{"--cores", "2", "--io", io, "--set", "offsets.topic.num.partitions=1"}
		p := Start(t, data[0]+","+data[1], args...)
		topic := traffic.Topic{Name: "t", Partitions: 4, Configs: map[string]string{"segment.bytes": "1048576"}}
		h, places, c := checker.New(), traffic.Places(topic), client(t, p)
		must(t, traffic.Create(t.Context(), c, topic))
		a := kadm.NewClient(c)
		arrive := func(left func() (int, int)) {
			await(t, "all have arrived", func() bool { away, copies := left(); return away+copies == 0 })
		}
		load := traffic.StartLoad(h, p.Addr, places, 1)
		defer load.Close()
		defer traffic.Follow(h, p.Addr, "all along", places)()
		for round := range 4 {
			commit(t, c, "g", int64(round))
			if sendAllTo(t, a, dirs[round%2]); round == 2 {
				p = p.Again(t, true, args...)
				c = client(t, p)
				a = kadm.NewClient(c)
			}
			if arrive(sendAllTo(t, a, dirs[round%2])); committed(t, c, "g") != int64(round) {
				t.Fatalf("round %d: the commit is gone", round)
			}
		}
		must(t, load.Finish(time.Minute))

		createTopic(t, c, "large", 1, nil)
		exchange(t, p.Dial(t), produceOf("large", oneBatch(randomBytes(900_000))))
		arrive(sendAllTo(t, a, dirs[1]))
		throttle := func(op kadm.IncrementalOp) {
			_, err := a.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{
				{Op: op, Name: "replica.alter.log.dirs.io.max.bytes.per.second", Value: new("1000")}}, 1)
			must(t, err)
		}
		throttle(kadm.SetConfig)
		left := sendAllTo(t, a, dirs[0])
		must(t, traffic.ReadAll(within(t, time.Minute), h, p.Addr, "last", places))
		if away, copies := left(); away == 0 || copies != away {
			t.Errorf("at 1000 bytes a second %d are on their way, with %d copies", away, copies)
		}
		throttle(kadm.DeleteConfig)
		arrive(left)
		for _, anomaly := range h.Check() {
			t.Error(anomaly)
		}
		p.Stop(t)
		verified(t, data[0])
		if rest, _ := filepath.Glob(dirs[1] + "/*"); len(rest) > 0 {
			t.Errorf("left behind: %v", rest)
		}
	})
}

// Mistakes with directories end the start, before it removes what it does not know.
func TestDirectoriesThatDoNotFit(t *testing.T) {
	t.Parallel()
	first, second, backup := t.TempDir(), t.TempDir(), t.TempDir()
	refused := func(dirs, words string) {
		t.Helper()
		if _, err := Try(t, dirs); err == nil || !strings.Contains(err.Error(), words) {
			t.Errorf("want %q: %v", words, err)
		}
	}
	p := Start(t, first+","+second)
	createTopic(t, client(t, p), "t", 2, nil)
	p.Stop(t)
	must(t, os.CopyFS(backup, os.DirFS(first)))
	p = Start(t, p.Dir)
	for partition, w := int32(0), newCluster(t, p.Addr); partition < 2; partition++ {
		w.produce("t", partition, 100, 900)
	}
	p.Stop(t)
	before := tree(t, filepath.Join(second, "log"))
	refused(backup+","+second, "have to be of one moment")
	refused(second+","+first, "name it first")
	if tree(t, filepath.Join(second, "log")) != before || !strings.Contains(before, ".log") {
		t.Errorf("the second directory is not what it was:\n%s", before)
	}
	Start(t, p.Dir).Stop(t)

	cutShort := t.TempDir() // an import
	must(t, os.CopyFS(filepath.Join(cutShort, "log"), os.DirFS(filepath.Join(second, "log"))))
	refused(cutShort, "has partitions but no meta.properties")
}
