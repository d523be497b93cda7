package record

import (
	"os"
	"path/filepath"
	"testing"
)

// Without a driver the kernel would take the request and go on halting: the report would say what is not so.
func TestAwakeOnlyWithADriver(t *testing.T) {
	for name, want := range map[string]string{"haltpoll\n": "\x00\x00\x00\x00", "none\n": "", "": ""} {
		driver, latency := filepath.Join(t.TempDir(), "driver"), filepath.Join(t.TempDir(), "latency")
		if os.WriteFile(driver, []byte(name), 0o600) != nil || os.WriteFile(latency, nil, 0o600) != nil {
			t.Fatal("no files")
		}
		f, err := keepAwake(driver, latency)
		_ = f.Close()
		if asked, _ := os.ReadFile(latency); string(asked) != want || (err == nil) != (want != "") {
			t.Errorf("driver %q: asked for %q, %v", name, asked, err)
		}
	}
}
