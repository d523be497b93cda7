package main

import (
	"bytes"
	"context"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"millrace/internal/cli"
)

// What stands in the environment of a container beside a service called kafka, and what is
// there for other images, does not keep the broker from starting; what is meant for it acts.
func TestEnvironmentOfContainers(t *testing.T) {
	for _, v := range []string{"KAFKA_UI_PORT=tcp://10.0.0.1:80", "KAFKA_REST_SERVICE_HOST=10.0.0.1",
		"KAFKA_0_PORT_9092_TCP_ADDR=10.0.0.1", "KAFKA_ADVERTISED_LISTENERS_PORT_1_TCP=tcp://10.0.0.1:1",
		"KAFKA_HEAP_OPTS=-Xmx1g", "KAFKA_NO_SUCH_NAME=1", "KAFKA_NUM_PARTITION=7", "KAFKA_ENABLE_KRAFT=yes",
		"KAFKA_CFG_NUM_PARTITIONS=3"} {
		name, value, _ := strings.Cut(v, "=")
		t.Setenv(passOn+name, value)
	}
	t.Setenv("ALLOW_PLAINTEXT_LISTENER", "yes")
	t.Setenv("CLUSTER_ID", "5L6g3nShT-eMCtK--X86sw")
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP) // under nohup the broker would inherit that it is ignored
	defer signal.Stop(hangups)
	dir := t.TempDir()
	b := serve(t, dir, "--listen", "0.0.0.0:0")
	b.kafka[0] = "127.0.0.1" + b.kafka[0][strings.LastIndex(b.kafka[0], ":"):]
	b.run("", "topic", "create", "t").want(t, 0, "OK")
	b.run("", "topic", "list").want(t, 0, "t              3")
	b.run("", "cluster", "info").want(t, 0, "5L6g3nShT-eMCtK--X86sw")
	if code := b.stop(syscall.SIGHUP); code != 0 {
		t.Errorf("SIGHUP: exit code %d", code)
	}
	said := b.errs.String()
	for _, w := range []string{"KAFKA_HEAP_OPTS", "KAFKA_NO_SUCH_NAME", "KAFKA_ENABLE_KRAFT",
		"KAFKA_NUM_PARTITION (did you mean num.partitions?)"} {
		if strings.Count(said, "left aside") != 1 || !strings.Contains(said, w) {
			t.Errorf("not one warning with %s:\n%s", w, said)
		}
	}
	if strings.Contains(said, "_PORT") || strings.Contains(said, "_HOST") {
		t.Errorf("words about services:\n%s", said)
	}

	t.Setenv("CLUSTER_ID", "another")
	run(t, nil, "", "serve", "--data", dir, "--listen", "127.0.0.1:0", "--admin", "none").
		want(t, cli.ExitFailed, "cluster 5L6g3nShT-eMCtK--X86sw, not of another", "CLUSTER_ID")
	t.Setenv("CLUSTER_ID", "")
	if code := serve(t, dir).stop(syscall.SIGTERM); code != 0 {
		t.Errorf("exit code %d", code)
	}
}

// A setting that promises what is not done ends the start; with allow.insecure=true it is a
// warning of its own. Secrets are in neither.
func TestPromisesEndTheStart(t *testing.T) {
	args := []string{"--set", "authorizer.class.name=a.B", "--set", "ssl.keystore.password=hush",
		"--set", "default.replication.factor=3", "--set", "num.io.threads=8"}
	r := run(t, nil, "", append([]string{"serve", "--data", t.TempDir(), "--admin", "none"}, args...)...)
	r.want(t, cli.ExitUsage, "authorizer.class.name (--set) promises that only", "ssl.keystore.password (--set)",
		"default.replication.factor (--set) promises that records are on several brokers", "allow.insecure=true")
	b := serve(t, t.TempDir(), append(args, "--set", "allow.insecure=true", "--set", "super.users=User:ANONYMOUS")...)
	b.run("", "topic", "create", "t", "-r", "1").want(t, 0, "OK")
	b.stop(syscall.SIGTERM)
	said := b.errs.String()
	if n := strings.Count(said, "promise is not kept"); n != 3 {
		t.Errorf("%d warnings, want 3:\n%s", n, said)
	}
	if strings.Contains(said+r.errs, "hush") {
		t.Error("a password is in the log")
	}
}

// The files that come with Kafka start as they are; where they listen on all interfaces,
// that has to be allowed. Addresses and directories are this test's own.
func TestStockFilesStart(t *testing.T) {
	files, _ := filepath.Glob("../../raftmeta/configdef/testdata/*.properties")
	if len(files) < 4 {
		t.Fatal(files)
	}
	for _, f := range files {
		s := make(settings)
		values, err := readProperties(f)
		if err != nil {
			t.Fatal(err)
		}
		s.add(values, f)
		if _, err := s.checkNames(); err != nil {
			t.Errorf("%s: %v", f, err)
		}
		if _, err := s.promises(new(options), false); err != nil {
			t.Errorf("%s: %v", f, err)
		}
		s.add(map[string]string{setInsecure: "true"}, "test")
		if o, err := s.options(); err != nil || len(o.unkept) > 0 || len(o.engine.Listeners) != 1 {
			t.Errorf("%s: %v", f, err)
		}
	}
}

// SIGTERM at any moment of a start is a clean end, and the next start works.
func TestStopWhileStarting(t *testing.T) {
	for _, made := range []string{"lock", "raft", "meta.properties", "journal/manifest", "checkpoint"} {
		dir := filepath.Join(t.TempDir(), "data")
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		cmd := program(ctx, "serve", "--data", dir, "--listen", "127.0.0.1:0", "--admin", "none")
		var errs bytes.Buffer
		cmd.Stderr = &errs
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		for ctx.Err() == nil { // the moment: when this is there
			if _, err := os.Stat(filepath.Join(dir, made)); err == nil {
				break
			}
			time.Sleep(100 * time.Microsecond)
		}
		_ = cmd.Process.Signal(syscall.SIGTERM)
		if err := cmd.Wait(); err != nil {
			t.Errorf("at %s: %v\n%s", made, err, errs.String())
		}
		if code := serve(t, dir).stop(syscall.SIGTERM); code != 0 {
			t.Errorf("after %s: exit code %d", made, code)
		}
	}
}
