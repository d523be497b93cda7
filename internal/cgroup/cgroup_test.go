package cgroup

import (
	"testing"
	"testing/fstest"
)

func TestRead(t *testing.T) {
	const none = "9223372036854771712\n"
	for name, c := range map[string]struct {
		own   string
		files map[string]string
		want  Limits
	}{
		"no limit":         {"0::/a\n", map[string]string{"a/memory.max": "max\n", "a/cpu.max": "max 100000\n"}, Limits{}},
		"nothing is there": {"rubbish", nil, Limits{}},
		"a container": {"0::/\n", map[string]string{"memory.max": "4000\n", "memory.current": "3000\n",
			"memory.stat": "anon 5\ninactive_file 1000\n", "cpu.max": "50000 100000\n"}, Limits{0.5, 4000, 2000, true}},
		"a service in a slice that others fill": {"0::/a/b\n", map[string]string{
			"a/b/memory.max": "5000", "a/b/memory.high": "4000", "a/b/memory.current": "1000", "a/b/cpu.max": "400 100",
			"a/memory.max": "9000", "a/memory.current": "8500", "a/cpu.max": "150 100"},
			Limits{1.5, 4000, 500, true}},
		"above memory.high": {"0::/\n", map[string]string{"memory.high": "10", "memory.current": "11"},
			Limits{0, 10, 0, true}},
		"the first version": {"5:pids:/\n4:memory:/m/n\n3:cpu,cpuacct:/c\n0::/\n", map[string]string{
			"cpu,cpuacct/c/cpu.cfs_quota_us": "50000", "cpu,cpuacct/c/cpu.cfs_period_us": "100000",
			"cpu,cpuacct/cpu.cfs_quota_us": "-1", "memory/m/n/memory.limit_in_bytes": none,
			"memory/m/memory.limit_in_bytes": "4096", "memory/m/memory.usage_in_bytes": "4000",
			"memory/m/memory.stat": "inactive_file 0\ntotal_inactive_file 4\n", "memory/memory.limit_in_bytes": none,
		}, Limits{0.5, 4096, 100, false}},
		"a container of the first version": {"4:memory:/docker/0123\n",
			map[string]string{"memory/memory.limit_in_bytes": "4096"}, Limits{0, 4096, 4096, false}},
		"such a container in a group that has the limit": {"4:memory:/task/0123\n", map[string]string{
			"memory/memory.limit_in_bytes": none, "memory/memory.stat": "hierarchical_memory_limit 4096\n",
		}, Limits{0, 4096, 4096, false}},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(c.own)}}
		for file, text := range c.files {
			root["sys/fs/cgroup/"+file] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := Read(root); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}
