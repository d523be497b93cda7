package workspace

import "testing"

func TestCountReports(t *testing.T) {
	const interrupts = `           CPU0       CPU1
  31:          0       1314  PCI-MSIX-0000:00:01.0    3-edge      virtio0-stats
  32:       1680          7  PCI-MSIX-0000:00:01.0    4-edge      virtio0-reporting_vq
  36:          0    8217515  PCI-MSIX-0000:00:02.0    1-edge      virtio1-req.0
`
	if n := countReports(interrupts); n != 1687 {
		t.Fatal(n)
	}
}
