package broker

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// smallDisk mounts a file system of its own.
func smallDisk(t *testing.T, size string) string {
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size="+size); err != nil {
		t.Skipf("no file system of its own: %v", err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	return dir
}

// On a full disk the readiness, the metrics and one line in the log say that storage waits, and
// when it is over; then records are taken again within about a second.
func TestFullDiskIsTold(t *testing.T) {
	dir := smallDisk(t, "128m")
	p := Start(t, filepath.Join(dir, "data"), "--cores", "1")
	createTopic(t, client(t, p), "t", 1, nil)
	ballast := filepath.Join(dir, "ballast")
	fill := func() {
		f, err := os.OpenFile(ballast, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		must(t, err)
		defer f.Close()
		for _, n := range []int{1 << 20, 4096} {
			for err == nil {
				_, err = f.Write(make([]byte, n))
			}
			err = nil
		}
	}
	value := strings.Repeat("x", 900_000)
	var refused error
	for i := 0; refused == nil; i++ {
		if i == 200 {
			t.Fatal("a full disk refuses nothing")
		}
		fill()
		refused = send(t, p, "t", value)
	}
	if !errors.Is(refused, kerr.KafkaStorageError) {
		t.Fatalf("refused with %v", refused)
	}
	if code, body := p.probe(t, "/readyz"); code != 503 || !strings.Contains(body, "storage waits") {
		t.Fatalf("/readyz: %d %s", code, body)
	}
	if _, body := p.probe(t, "/metrics"); !strings.Contains(body, `millrace_storage_waiting{core="0"} 1`) {
		t.Fatal("the metrics do not say it")
	}
	must(t, os.Remove(ballast))
	began := time.Now()
	for send(t, p, "t", "small") != nil {
		if time.Since(began) > 10*time.Second {
			t.Fatal("it does not heal")
		}
	}
	t.Logf("taken again after %v", time.Since(began))
	await(t, "it is ready again", func() bool { code, _ := p.probe(t, "/readyz"); return code == 200 })
	await(t, "its log says so, at the end of that turn", func() bool { return strings.Contains(p.Log(), "goes on\"") })
	if log := p.Log(); strings.Count(log, "storage waits") != 1 || strings.Count(log, "storage goes on") != 1 {
		t.Fatalf("told %d and %d times", strings.Count(log, "storage waits"), strings.Count(log, "storage goes on"))
	}
}

// A start on a full disk says where room is missing, how much, and what to do.
func TestStartOnFullDisk(t *testing.T) {
	data := filepath.Join(smallDisk(t, "4m"), "data")
	_, err := Try(t, data, "--cores", "1")
	if err == nil {
		t.Fatal("it starts")
	}
	for _, word := range []string{data + " has ", "MB free, a start needs 110 MB", "enlarge it, or choose another directory"} {
		if !strings.Contains(err.Error(), word) {
			t.Errorf("no word of %q:\n%v", word, err)
		}
	}
}

func TestFullestDiskIsMeasured(t *testing.T) {
	second := smallDisk(t, "8m")
	must(t, os.WriteFile(filepath.Join(second, "ballast"), make([]byte, 7<<20), 0o600))
	p := Start(t, filepath.Join(smallDisk(t, "256m"), "data")+","+filepath.Join(second, "data"), "--cores", "1")
	if _, body := p.probe(t, "/metrics"); !strings.Contains(body, "millrace_disk_total_bytes 8.388608e+06") {
		t.Error("the second directory is not what the metrics have")
	}
}
