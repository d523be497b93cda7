package broker

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// A broker that once was alone would be its own quorum's leader, and serve beside its peers.
func TestVolumeOfAnotherClusterIsRefused(t *testing.T) {
	c := planTrio(t).start()
	n := c.Nodes[0]
	n.Kill()
	must(t, os.RemoveAll(n.Data))
	Start(t, n.Data).Stop(t)
	must(t, c.Launch(t.Context(), n))
	await(t, "its end", func() bool { return !n.Runs() })
	if !strings.Contains(n.Log(), "and 2 peers are of") {
		t.Error("it does not say why")
	}
	await(t, "word of it", func() bool {
		return strings.Contains(c.Nodes[1].Log()+c.Nodes[2].Log(), `"a peer cannot be reached" node=1`)
	})
}

func TestDrainThatCannotEndSaysWhy(t *testing.T) {
	c := planTrio(t)
	c.Add(1)
	c.start().written("-r 1 -p 12")
	c.Nodes[3].Kill()
	c.awaitRunning(3)
	drain := exec.CommandContext(within(t, 2*readyWait), Binary(t), "cluster", "drain", "4", "--execute",
		"--brokers", c.Nodes[0].Addr)
	errs, err := drain.StderrPipe()
	must(t, err)
	must(t, drain.Start())
	said := bufio.NewReader(errs)
	for line := ""; !strings.HasPrefix(line, "no leader to copy from"); {
		line, err = said.ReadString('\n')
		must(t, err)
	}
	c.Nodes = c.Nodes[:3]
	c.do("cluster moves --cancel")
	rest, _ := io.ReadAll(said)
	if drain.Wait() == nil || !strings.Contains(string(rest), "cancelled") {
		t.Errorf("it ends well, or with: %s", rest)
	}
}
