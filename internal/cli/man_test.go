package cli

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestManualPages(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "man1")
	root := Noun("millrace", "test", append(Commands(), ManCommand())...)
	root.Long = ".log files\n'%v\\n' …\n  a  table"
	if code := Run(t.Context(), root, []string{"man", dir}, nil, io.Discard, t.Output()); code != ExitOK {
		t.Fatalf("exit code %d", code)
	}
	for name, wanted := range map[string][]string{
		"millrace.1": {`.BR millrace\-topic (1)`, `\&.log files`, `\(aq%v\en\(aq \[u2026]`, ".nf\n  a  table\n.fi"},
		"millrace-cluster-move.1": {
			`\fB\-\-core N\fR`, `\fB\-\-json\fR`, ".SH EXAMPLES", `.BR millrace\-cluster (1)`,
		},
	} {
		page, err := os.ReadFile(filepath.Join(dir, name))
		for _, want := range wanted {
			if !strings.Contains(string(page), "\n"+want+"\n") {
				t.Errorf("%s lacks %q: %v\n%s", name, want, err, page)
			}
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "millrace-man.1")); err == nil {
		t.Error("a hidden command has a page")
	}
}
