package brokers

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"syscall"
)

// isolatedMost is for how many brokers Isolate makes namespaces.
const isolatedMost = 4

// insideEnv tells a program that Isolate has started it.
const insideEnv = "MILLRACE_ISOLATED"

// secretFile is in the mount that Isolate makes.
const secretFile = "/run/peer.secret"

func host(id int32) string { return fmt.Sprintf("10.95.%d.2", id) }

// Isolate runs this program again in a network and with mounts of its own, and ends with it; there it returns. That
// network routes between one more for each broker. Nothing of them is left, however the program ends. It needs root.
func Isolate() error {
	if os.Getenv(insideEnv) != "" {
		return wireUp()
	}
	runtime.LockOSThread() // the other one is ended with this thread
	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), insideEnv+"=1"), os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGTERM}
	if err := cmd.Run(); cmd.ProcessState == nil {
		return fmt.Errorf("brokers: no namespaces: %w", err)
	}
	os.Exit(cmd.ProcessState.ExitCode())
	return nil
}

func wireUp() error {
	if err := syscall.Mount("run", "/run", "tmpfs", 0, ""); err != nil { // for the names of the namespaces
		return err
	}
	err := errors.Join(ip("link set lo up"), os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0),
		os.WriteFile(secretFile, []byte(rand.Text()), 0o600))
	for id := 1; id <= isolatedMost && err == nil; id++ {
		for _, line := range []string{
			"netns add n#", "link add name to# type veth peer name eth0 netns n#", "addr add 10.95.#.1/24 dev to#",
			"link set to# up", "-n n# addr add 10.95.#.2/24 dev eth0", "-n n# link set eth0 up", "-n n# link set lo up",
			"-n n# route add default via 10.95.#.1",
		} {
			err = cmp.Or(err, ip(strings.ReplaceAll(line, "#", strconv.Itoa(id))))
		}
	}
	return err
}

func ip(line string) error {
	if out, err := exec.Command("ip", strings.Fields(line)...).CombinedOutput(); err != nil {
		return fmt.Errorf("brokers: ip %s: %w: %s", line, err, out)
	}
	return nil
}

func (c *Cluster) enter(n *Node) []string {
	if !c.Isolated {
		return nil
	}
	return []string{"nsenter", fmt.Sprint("--net=/run/netns/n", n.ID)}
}

// Way is from one broker to another.
type Way [2]*Node

// Around are all ways from a broker and to it, those of each other one together.
func (c *Cluster) Around(n *Node) (ways []Way) {
	for _, other := range c.Nodes {
		if other != n {
			ways = append(ways, Way{n, other}, Way{other, n})
		}
	}
	return ways
}

// Cut has packets dropped without a word, until heal is called. Clients still reach everybody.
func Cut(ways ...Way) (heal func() error, err error) {
	rules := func(verb string) (err error) {
		for _, w := range ways {
			err = errors.Join(err,
				ip(fmt.Sprintf("rule %s from %s to %s blackhole", verb, host(w[0].ID), host(w[1].ID))))
		}
		return err
	}
	return func() error { return rules("del") }, rules("add")
}
