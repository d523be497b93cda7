//go:build deploy

package deploy

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"

	"millrace/bench/process"
)

// found is the first group of each match.
func found(pattern, text string) (values []string) {
	for _, m := range regexp.MustCompile("(?m)"+pattern).FindAllStringSubmatch(text, -1) {
		values = append(values, m[1])
	}
	return values
}

func unitValues(key string) []string {
	return found("^"+key+"=(.*)", read(examples+"millrace.service"))
}

// allowedByUnit expands SystemCallFilter with the sets of the installed systemd.
func allowedByUnit(t *testing.T) map[string]bool {
	allowed := map[string]bool{}
	var set func(names []string, to bool)
	set = func(names []string, to bool) {
		for _, name := range names {
			if allowed[name] = to; name[0] == '@' {
				set(found(`^ +([@\w-]+)$`, sh(t, "systemd-analyze syscall-filter $1", name)), to)
			}
		}
	}
	for _, value := range unitValues("SystemCallFilter") {
		names, denied := strings.CutPrefix(value, "~")
		set(strings.Fields(names), !denied)
	}
	return allowed
}

func allowedByProfile() map[string]bool {
	var profile struct{ Syscalls []struct{ Names []string } }
	must(0, json.Unmarshal([]byte(read(examples+"seccomp.json")), &profile))
	allowed := map[string]bool{}
	for _, rule := range profile.Syscalls {
		for _, name := range rule.Names {
			allowed[name] = true
		}
	}
	return allowed
}

// traced starts a broker under strace. After its end, all that it did must be allowed by unit and profile: running
// under them would not show a refused call whose error the broker puts up with.
func traced(t *testing.T, args ...string) *process.Process {
	file := t.TempDir() + "/trace"
	t.Cleanup(func() {
		trace, unit, profile := read(file), allowedByUnit(t), allowedByProfile()
		calls := slices.Compact(slices.Sorted(slices.Values(found(`^\d+ +(\w+)\(`, trace))))
		t.Log(len(calls), "system calls:", calls)
		matches(t, strings.Join(calls, " "), "listen", "exit_group")
		for _, call := range calls {
			if !unit[call] || !profile[call] {
				t.Errorf("%s: allowed by the unit: %t, by the profile: %t", call, unit[call], profile[call])
			}
		}
		for _, call := range []string{"ptrace", "mount", "bpf", "keyctl", "init_module", "chroot"} {
			if profile[call] || unit[call] {
				t.Errorf("%s is allowed", call)
			}
		}
		for _, family := range found(` socket\((\w+)`, trace) {
			matches(t, unitValues("RestrictAddressFamilies")[0], family+`\b`)
		}
		if strings.Contains(trace, "PROT_EXEC") {
			t.Error("memory is made executable, against MemoryDenyWriteExecute")
		}
	})
	return start(t, "strace", append([]string{"-D", "-f", "-s0", "-o", file, "millrace", "serve"}, args...)...)
}

func TestSystemCalls(t *testing.T) {
	for _, engine := range []string{"uring", "epoll"} {
		args := []string{"--data", t.TempDir(), "--io", engine, "--cores", "2", "--set", "log.segment.bytes=1048576"}
		t.Run(engine+" writes", func(t *testing.T) {
			ready(t, traced(t, args...))
			sh(t, `loadgen verify --topic a --create --rate 4k --size 2000 --batch 50 --warmup 0s --duration 3s
				for core in 0 1; do millrace cluster move --topic a --partition 0 --core $core; done
				millrace top`)
		})
		t.Run(engine+" reads after a restart", func(t *testing.T) {
			ready(t, traced(t, args...))
			sh(t, "for g in g h; do millrace topic consume a -e -g $g >/dev/null; done; millrace topic delete a")
		})
	}
}
