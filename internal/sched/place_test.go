package sched

import (
	"slices"
	"testing"
)

func TestProcessors(t *testing.T) {
	two, four := []int{2, 5}, []int{0, 1, 2, 3}
	for name, c := range map[string]struct {
		server  Server
		allowed []int
		disk    int
		want    []int
	}{
		"the disk's":               {Server{1, 9092, "d"}, two, 2, []int{2}},
		"the disk's at any port":   {Server{1, 9093, "d"}, two, 5, []int{5}},
		"the disk's is forbidden":  {Server{1, 9092, "d"}, two, 0, []int{5}},
		"the disk's is not known":  {Server{1, 9093, "d"}, two, -1, []int{2}},
		"peers go by their ports":  {Server{1, 9093, ""}, two, 5, []int{2}},
		"the last ones first":      {Server{3, 9092, "d"}, four, 0, []int{3, 2, 1}},
		"the next port's are next": {Server{1, 9093, "d"}, four, 3, []int{0}},
		"none is left over":        {Server{2, 9092, "d"}, two, 2, []int{-1, -1}},
	} {
		if got := c.server.among(c.allowed, func(string) int { return c.disk }); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestInterrupted(t *testing.T) {
	const table = `           CPU0       CPU2
  35:          1          0  PCI-MSIX-0000:00:02.0    0-edge      virtio1-config
  36:          0    2244102  PCI-MSIX-0000:00:02.0    1-edge      virtio1-req.0
  37:    9000000          0  PCI-MSIX-0000:00:03.0    1-edge      virtio10-req.0
  38:       5000         12   IO-APIC   5-edge      virtio2
  39:        700          0  PCI-MSIX-0000:00:04.0    1-edge      nvme0q1
  40:          0        300  PCI-MSIX-0000:00:04.0    2-edge      nvme0q2
 ERR:          0
`
	for device, want := range map[string]int{"virtio1": 2, "virtio10": 0, "virtio2": 0, "nvme0": -1, "0:0:0:0": -1} {
		if got := interrupted(table, device); got != want {
			t.Errorf("%s: processor %d, want %d", device, got, want)
		}
	}
	if got := interrupted("", "virtio1"); got != -1 {
		t.Errorf("without a table: processor %d", got)
	}
}
