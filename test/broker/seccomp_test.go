package broker

import (
	"debug/elf"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// neverCalled are system calls whose wrappers libraries bring into the binary, and which a broker does not make.
var neverCalled = map[string]string{
	"getdents": "its wrapper calls getdents64", "eventfd": "its wrapper calls eventfd2",
	"mlock": "an option of bbolt", "munlock": "an option of bbolt",
	"dup": "methods of os.File", "fchdir": "methods of os.File",
	"pidfd_open": "os.Process", "wait4": "os.Process", "waitid": "os.Process",
	"getgroups": "only where faccessat2 is missing",
}

// TestProfileAllowsAllThatIsLinked complements the traces of test/deploy, which show no call that only a crash or
// thousands of partitions bring about.
func TestProfileAllowsAllThatIsLinked(t *testing.T) {
	var profile struct{ Syscalls []struct{ Names []string } }
	text, err := os.ReadFile(filepath.Join(deployDir, "seccomp.json"))
	must(t, err)
	must(t, json.Unmarshal(text, &profile))
	allowed := map[string]bool{}
	for _, rule := range profile.Syscalls {
		for _, name := range rule.Names {
			allowed[name] = true
		}
	}
	calls := linkedCalls(t)
	if !calls["fdatasync"] || !calls["io_uring_enter"] {
		t.Fatal("the search has missed calls:", calls)
	}
	for name := range calls {
		if !allowed[name] && neverCalled[name] == "" {
			t.Errorf("seccomp.json forbids %s", name)
		}
	}
}

// linkedCalls are those that have a wrapper in the binary, or whose number the broker's own code names.
func linkedCalls(t *testing.T) map[string]bool {
	output := func(args ...string) string {
		out, err := exec.Command("go", args...).Output()
		must(t, err)
		return strings.TrimSpace(string(out))
	}
	numbered := func(file string, each func(name string)) {
		text, err := os.ReadFile(file)
		must(t, err)
		for _, m := range regexp.MustCompile(`\bSYS_(\w+)`).FindAllSubmatch(text, -1) {
			each(strings.ToLower(string(m[1])))
		}
	}
	calls, byWrapper := map[string]bool{}, map[string]string{}
	numbered(output("list", "-f", "{{.Dir}}/zsysnum_linux_amd64.go", "golang.org/x/sys/unix"), func(name string) {
		byWrapper[strings.ReplaceAll(name, "_", "")] = name
	})
	const ownFiles = `{{if and .Module .Module.Main}}{{range .GoFiles}}{{$.Dir}}/{{println .}}{{end}}{{end}}`
	for file := range strings.Lines(output("list", "-deps", "-f", ownFiles, "millrace/cmd/millrace")) {
		if file = strings.TrimSpace(file); file != "" {
			numbered(file, func(name string) { calls[name] = true })
		}
	}
	binary, err := elf.Open(Binary(t))
	must(t, err)
	defer binary.Close()
	symbols, err := binary.Symbols()
	must(t, err)
	wrapper := regexp.MustCompile(`^(?:syscall|internal/syscall/unix|golang.org/x/sys/unix)\.(\w+)$`)
	for _, s := range symbols {
		if m := wrapper.FindStringSubmatch(s.Name); m != nil && elf.ST_TYPE(s.Info) == elf.STT_FUNC {
			if name := byWrapper[strings.ToLower(m[1])]; name != "" {
				calls[name] = true
			}
		}
	}
	return calls
}
