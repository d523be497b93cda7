package netio

import (
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// Only on loopback is the host's choice overridden.
func TestCongestionControl(t *testing.T) {
	hosts, err := os.ReadFile("/proc/sys/net/ipv4/tcp_congestion_control")
	if err != nil {
		t.Fatal(err)
	}
	for addr, want := range map[string]string{"127.0.0.1:0": "reno", "0.0.0.0:0": strings.TrimSpace(string(hosts))} {
		fd, _, err := Listen(addr, 1)
		if err != nil {
			t.Fatal(err)
		}
		got, err := unix.GetsockoptString(int(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION)
		if _ = unix.Close(int(fd)); err != nil || got != want {
			t.Errorf("%s: %q, want %q: %v", addr, got, want, err)
		}
	}
}
