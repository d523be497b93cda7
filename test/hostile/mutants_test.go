//go:build mutants

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"millrace/internal/mutant"
)

// TestMutants shows that the test of each known vulnerability fails where the code has it, and only there.
func TestMutants(t *testing.T) {
	dir := t.TempDir()
	for _, p := range mutant.Tested {
		t.Run(p.Name, func(t *testing.T) {
			program := filepath.Join(dir, strings.ReplaceAll(p.Package, "/", "_"))
			run := func(variant string, words ...string) (string, error) {
				cmd := exec.Command(words[0], words[1:]...)
				cmd.Dir, cmd.Env = filepath.Join("../..", p.Package), append(os.Environ(), "MILLRACE_MUTANT="+variant)
				out, err := cmd.CombinedOutput()
				return string(out), err
			}
			if out, err := run("", "go", "test", "-c", "-vet=off", "-tags", "mutants", "-o", program); err != nil {
				t.Fatal(out)
			}
			test := []string{program, "-test.v", "-test.timeout=3m", "-test.run=^" + p.Test}
			if out, err := run("none", test...); err != nil || !strings.Contains(out, "--- PASS: "+p.Test) {
				t.Fatalf("%s does not pass on the right code:\n%s", p.Test, out)
			}
			if out, _ := run(p.Name, test...); !strings.Contains(out, "--- FAIL: "+p.Test) {
				t.Errorf("%s does not catch it:\n%s", p.Test, out)
			}
		})
	}
}
