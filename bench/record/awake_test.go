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

// Files of runs are published without their report.
func TestRunsSayAwake(t *testing.T) {
	for _, awake := range []*os.File{nil, os.Stdin} {
		c := testExperiment(t, 1, 0, []string{"a"}, func(string, int) *Sample { return sample(10, 1, 1) })
		c.awake = awake
		if err := c.measured(t.Context()); err != nil || c.Store.Samples[0].Awake != (awake != nil) {
			t.Errorf("%+v, %v", c.Store.Samples, err)
		}
	}
}
