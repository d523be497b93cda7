package docs

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"millrace/bench/process"
	"millrace/test/broker"
)

const root = "../.."

// limit is for one block, on a machine that others use.
const limit = 2 * time.Minute

var (
	bin  string                // the programs of this tree
	help = map[string]string{} // what COMMAND --help says, by command
)

func TestMain(m *testing.M) {
	os.Exit(func() int {
		dir, err := os.MkdirTemp("", "millrace-docs-")
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		defer os.RemoveAll(dir)
		build := exec.Command("go", "build", "-ldflags=-checklinkname=0", "-trimpath", "-o", dir+"/", "./cmd/...")
		build.Dir = root
		if out, err := build.CombinedOutput(); err != nil {
			fmt.Fprintf(os.Stderr, "%v\n%s", err, out)
			return 1
		}
		bin = dir
		broker.Use(filepath.Join(dir, "millrace"))
		if err := errors.Join(readHelp("millrace"), readHelp("loadgen")); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		return m.Run()
	}())
}

// pages are those that people read; decisions are history.
func pages(t *testing.T) []string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(root, "docs", "*.md"))
	if err != nil || len(found) == 0 {
		t.Fatal("no pages", err)
	}
	out := []string{"README.md", "CONTRIBUTING.md", "examples/README.md"}
	for _, p := range found {
		out = append(out, "docs/"+filepath.Base(p))
	}
	return out
}

// TestBlocksOfPages runs every block of every page.
func TestBlocksOfPages(t *testing.T) {
	for _, page := range pages(t) {
		blocks, err := Blocks(root, page)
		if err != nil {
			t.Fatal(err)
		}
		t.Run(page, func(t *testing.T) {
			t.Parallel()
			s := &session{t: t, given: page != "README.md"}
			for _, b := range blocks {
				s.block(b)
			}
		})
	}
}

// TestExamplesOfHelp runs every example that a program's help shows.
func TestExamplesOfHelp(t *testing.T) {
	for _, program := range []string{"millrace", "loadgen"} {
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			s := &session{t: t, given: true}
			for _, name := range slices.Sorted(maps.Keys(help)) {
				_, examples, found := strings.Cut(help[name], "\nExamples:\n")
				if found && strings.HasPrefix(name, program) {
					examples, _, _ = strings.Cut(examples, "\n\n")
					s.shell(Block{Page: name + " --help", Line: 1, Text: examples})
				}
			}
		})
	}
}

var subcommand = regexp.MustCompile(`(?m)^  ([a-z][a-z-]*) +[A-Z]`)

// readHelp asks a command and all below it.
func readHelp(words ...string) error {
	out, err := exec.Command(filepath.Join(bin, words[0]), append(words[1:], "--help")...).Output()
	if err != nil {
		return fmt.Errorf("%v --help: %w", words, err)
	}
	text := string(out)
	help[strings.Join(words, " ")] = text
	list, _, _ := strings.Cut(text, "\nFlags:\n")
	if _, examples, found := strings.Cut(list, "\nExamples:\n"); found {
		_, list, _ = strings.Cut(examples, "\n\n")
	}
	for _, m := range subcommand.FindAllStringSubmatch(list, -1) {
		if m[1] != "help" && m[1] != "completion" && m[1] != words[0] { // which is "millrace COMMAND"
			if err := readHelp(append(slices.Clone(words), m[1])...); err != nil {
				return err
			}
		}
	}
	return nil
}

// session is a page that somebody follows from the top: one directory, one broker.
type session struct {
	t     *testing.T
	given bool // the page takes for granted what given.sh makes
	dir   string
	env   []string
}

// typed is what nobody may hide in a block of text.
var typed = regexp.MustCompile(`(?m)^(\$ |make |(bin/)?(millrace|loadgen) [a-z]+ )`)

func (s *session) block(b Block) {
	s.t.Helper()
	switch b.Lang {
	case "sh":
		s.shell(b)
	case "console":
		s.console(b)
	case "python": // make compat runs it
	case "yaml":
		s.open()
		s.write("scenario.yaml", b.Text)
		s.shell(Block{Page: b.Page, Line: b.Line, Text: "loadgen run --list scenario.yaml"})
	case "dockerfile":
		s.image(b)
	case "mermaid": // internal/tidy draws it
	case "text":
		if m := typed.FindString(b.Text); m != "" {
			s.t.Errorf("%v: a block of text with a command (%q): name it sh or console", b, m)
		}
	default:
		s.t.Errorf("%v: ```%s: say what the block is: sh, console, python, yaml, dockerfile, mermaid or text (test/docs/doc.go)", b, b.Lang)
	}
}

// open starts the session with the first command.
func (s *session) open() {
	s.t.Helper()
	if s.dir != "" {
		return
	}
	s.dir = s.t.TempDir()
	for _, from := range []string{"bench", "docs", "Makefile"} {
		s.must(exec.Command("cp", "-r", filepath.Join(root, from), s.dir).CombinedOutput())
	}
	s.must(exec.Command("cp", "-r", "shims", filepath.Join(s.dir, "bin")).CombinedOutput())
	p := broker.Start(s.t, "", "--set", "group.initial.rebalance.delay.ms=0", "--set", "super.users=User:ANONYMOUS",
		"--set", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
	path := filepath.Join(s.dir, "bin") + ":" + os.Getenv("PATH")
	tree, err := filepath.Abs(root)
	s.must(nil, err)
	s.env = append(os.Environ(), "PATH="+path, "PAGE_ROOT="+tree, "PAGE_BIN="+bin, "PAGE_BROKER="+p.Addr, "PAGE_ADMIN="+p.Admin,
		"XDG_CONFIG_HOME="+s.dir, "MILLRACE_BROKERS="+p.Addr, fmt.Sprint("PAGE_PID=", p.Pid()), fmt.Sprint("PAGE_STUB=", process.FreePort()))
	if s.given {
		text, err := os.ReadFile("given.sh")
		s.must(nil, err)
		s.shell(Block{Page: "given.sh", Line: 1, Text: string(text)})
	}
}

func (s *session) must(out []byte, err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("%v\n%s", err, out)
	}
}

func (s *session) write(name, text string) {
	s.t.Helper()
	s.must(nil, os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o644))
}

// shell runs a block as a script in which every command has to succeed.
func (s *session) shell(b Block) {
	s.t.Helper()
	s.open()
	const strict = "set -eE -o pipefail; trap 'echo \"exit $?: $BASH_COMMAND\" >&2' ERR\n"
	if out, err := s.run(strict + b.Text); err != nil {
		lines := strings.Split(out, "\n")
		s.t.Errorf("%v: %v\n%s\n%s", b, err, b.Text, strings.Join(lines[max(0, len(lines)-20):], "\n"))
	}
}

// run gives a script to bash. Absolute paths of a server's are in the session's directory. What the
// script started is gone when the session ends.
func (s *session) run(script string) (string, error) {
	script = strings.ReplaceAll(script, " /var/lib/", " "+s.dir+"/var/lib/")
	cmd := exec.Command("bash", "-c", script)
	cmd.Dir, cmd.Env = s.dir, s.env
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.WaitDelay = time.Second // what runs on in the background holds the output
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		return "", err
	}
	group := cmd.Process.Pid
	s.t.Cleanup(func() { _ = syscall.Kill(-group, syscall.SIGKILL) })
	late := time.AfterFunc(limit, func() { _ = syscall.Kill(-group, syscall.SIGKILL) })
	defer late.Stop()
	err := cmd.Wait()
	if cmd.ProcessState != nil && cmd.ProcessState.Success() {
		err = nil
	}
	return out.String(), err
}

// console runs what stands behind each prompt, and looks for the lines that the page shows.
func (s *session) console(b Block) {
	s.t.Helper()
	s.open()
	commands := strings.Split("\n"+b.Text, "\n$ ")
	if strings.TrimSpace(commands[0]) != "" || len(commands) == 1 {
		s.t.Errorf("%v: a console begins with a prompt: $ COMMAND", b)
		return
	}
	for _, c := range commands[1:] {
		command, shown, _ := strings.Cut(c, "\n")
		for strings.HasSuffix(command, "\\") {
			more, rest, _ := strings.Cut(shown, "\n")
			command, shown = command+"\n"+more, rest
		}
		out, err := s.run("set -o pipefail; " + command)
		refused := strings.HasPrefix(shown, "millrace: ") || strings.HasPrefix(shown, "loadgen: ")
		if (err != nil) != refused {
			s.t.Errorf("%v: %s: %v\n%s", b, command, err, out)
			continue
		}
		if missing := lacks(out, shown); missing != "" {
			s.t.Errorf("%v: %s does not say what the page shows\n%s\nbut\n%s", b, command, missing, out)
		}
	}
}

var (
	numbers = regexp.MustCompile(`[0-9]+([.,:][0-9]+)*( (ms|s))?`)
	blanks  = regexp.MustCompile(`\s+`)
	engines = regexp.MustCompile(`io (uring|epoll)`)
)

// shape is a line without what differs from run to run.
func shape(l string) string {
	l = engines.ReplaceAllString(l, "io")
	return strings.TrimSpace(blanks.ReplaceAllString(numbers.ReplaceAllString(l, "0"), " "))
}

// lacks returns the first shown line that the output does not have, in order; "" when it has all.
func lacks(out, shown string) string {
	got := strings.Split(out, "\n")
	for want := range strings.SplitSeq(strings.TrimSpace(shown), "\n") {
		i := slices.IndexFunc(got, func(l string) bool { return shape(l) == shape(want) })
		if i < 0 {
			return want
		}
		got = got[i+1:]
	}
	return ""
}

// TestUnit checks the unit of systemd: the command that it starts, and the rest where systemd is there.
func TestUnit(t *testing.T) {
	t.Parallel()
	s, b := &session{t: t}, Block{Page: "examples/deploy/millrace.service", Line: 1}
	text, err := os.ReadFile(filepath.Join(root, b.Page))
	s.must(nil, err)
	b.Text = string(text)
	s.open()
	m := regexp.MustCompile(`(?m)^ExecStart=/usr/bin/(.+)$`).FindStringSubmatch(b.Text)
	if m == nil {
		s.t.Errorf("%v: a unit without ExecStart=/usr/bin/…", b)
		return
	}
	s.shell(Block{Page: b.Page, Line: b.Line, Text: m[1] + " --help >/dev/null"})
	if _, err := exec.LookPath("systemd-analyze"); err != nil {
		return
	}
	s.write("millrace.service", strings.ReplaceAll(b.Text, "/usr/bin", bin))
	out, err := s.run("systemd-analyze verify --man=no ./millrace.service")
	if err != nil || strings.Contains(out, "millrace.service") {
		s.t.Errorf("%v: systemd-analyze verify: %v\n%s", b, err, out)
	}
}

// image starts the program of an image as a container would, on the free ports that the shim takes.
func (s *session) image(b Block) {
	s.t.Helper()
	text := strings.ReplaceAll(b.Text, "\\\n", " ")
	environment := regexp.MustCompile(`(?m)^ENV (.+)$`).FindStringSubmatch(text)
	entry := regexp.MustCompile(`(?m)^ENTRYPOINT \["/millrace", (.+)\]$`).FindStringSubmatch(text)
	if environment == nil || entry == nil || !strings.Contains(text, "COPY bin/millrace /millrace\n") {
		s.t.Errorf("%v: an image without bin/millrace, ENV or ENTRYPOINT", b)
		return
	}
	args := strings.NewReplacer(",", "", `"/data"`, "volume").Replace(entry[1])
	s.shell(Block{Page: b.Page, Line: b.Line, Text: environment[1] + " millrace " + args})
}

// TestLacks tells what counts as the output that a page shows.
func TestLacks(t *testing.T) {
	const out = "level=INFO msg=open\nmillrace ready: io epoll, cores 2, 1.5 s\nA    B\nx   12\n"
	for shown, missing := range map[string]string{
		"millrace ready: io uring, cores 1, 38 ms\n": "",
		"A  B\nx  3\n": "",
		"x  3\nA  B\n": "A  B",
		"A  B  C\n":    "A  B  C",
		"y  3\n":       "y  3",
	} {
		if got := lacks(out, shown); got != missing {
			t.Errorf("%q: missing %q, want %q", shown, got, missing)
		}
	}
}
