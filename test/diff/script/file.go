package script

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"millrace/protocol"
)

// File is a file of scenes.
type File struct {
	path  string
	lines []line
	short [][2]string // and what it is short for, the longest first
	All   []*Scene
}

// line is what a file has; answers are with their step.
type line struct {
	text string
	step *Step
}

// Scene is what is asked in a row, once for each version.
type Scene struct {
	File     string
	Name     string
	From, To int16 // versions
	Steps    []*Step
}

// Step is a request, or a topic to be made.
type Step struct {
	Text  string // as it is written
	Topic []string
	Conn  string
	API   protocol.Key
	Send  bool     // without waiting for the answer
	Take  bool     // the answer to what was sent
	IfAny bool     // that may never come
	While []string // an answer with any of these is not the last word
	Until string
	As    string

	Kafka map[int16]string // answers by version
	Ours  map[int16]Difference

	version string
	fields  []field
}

// Difference is an answer that is not Kafka's, and under which name it is known.
type Difference struct{ Known, Answer string }

// Read reads all files of a directory.
func Read(dir string) (all []*File, err error) {
	names, err := filepath.Glob(filepath.Join(dir, "*.txt"))
	for _, name := range names {
		text, bad := os.ReadFile(name)
		if bad != nil {
			return nil, bad
		}
		f, bad := Parse(name, string(text))
		if bad != nil {
			return nil, bad
		}
		all = append(all, f)
	}
	return all, err
}

// Parse reads one.
func Parse(path, text string) (*File, error) {
	f := &File{path: path}
	var scene *Scene
	var step *Step
	for i, l := range strings.Split(strings.TrimSuffix(text, "\n"), "\n") {
		var err error
		switch {
		case strings.HasPrefix(l, "\t"):
			if step == nil {
				err = fmt.Errorf("script: an answer to nothing")
			} else {
				err = step.answer(scene, l[1:])
			}
		case strings.HasPrefix(l, "== "):
			step, scene = nil, &Scene{File: strings.TrimSuffix(filepath.Base(path), ".txt")}
			scene.title(l[3:])
			f.All, f.lines = append(f.All, scene), append(f.lines, line{text: l})
		case strings.HasPrefix(l, "let %"):
			f.let(l)
			f.lines = append(f.lines, line{text: l})
		case l == "" || l[0] == '#':
			f.lines = append(f.lines, line{text: l})
		case scene == nil:
			err = fmt.Errorf("script: a request outside of scenes")
		default:
			step, err = parseStep(f.expand(l))
			step.Text = l
			scene.Steps, f.lines = append(scene.Steps, step), append(f.lines, line{text: l, step: step})
		}
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", path, i+1, err)
		}
	}
	return f, nil
}

func (f *File) let(l string) {
	name, long, _ := strings.Cut(l[4:], " ")
	f.short = append(f.short, [2]string{name, f.expand(long)})
	slices.SortStableFunc(f.short, func(a, b [2]string) int { return len(b[0]) - len(a[0]) })
}

func (f *File) expand(l string) string {
	for _, s := range f.short {
		l = strings.ReplaceAll(l, s[0], s[1])
	}
	return l
}

// title is a name, and behind it the versions.
func (s *Scene) title(l string) {
	s.Name = l
	if i := strings.LastIndexByte(l, ' '); i > 0 {
		if from, to, ok := versions(l[i+1:]); ok {
			s.Name, s.From, s.To = l[:i], from, to
		}
	}
}

func versions(w string) (from, to int16, ok bool) {
	a, b, more := strings.Cut(w, "-")
	if !more {
		b = a
	}
	first, err := strconv.ParseInt(a, 10, 16)
	last, bad := strconv.ParseInt(b, 10, 16)
	return int16(first), int16(last), err == nil && bad == nil
}

func parseStep(l string) (*Step, error) {
	s := &Step{Kafka: map[int16]string{}, Ours: map[int16]Difference{}}
	if topic, is := strings.CutPrefix(l, "topic "); is {
		s.Topic = strings.Fields(topic)
		return s, nil
	}
	r := reader{l}
	name := r.word()
	if conn, more := strings.CutSuffix(name, ":"); more {
		s.Conn, name = conn, r.word()
	}
	if s.Take = name == "answer"; s.Take {
		s.IfAny = strings.HasPrefix(strings.TrimSpace(r.rest), "if any")
		return s, nil
	}
	for s.API = 0; s.API.String() != name; s.API++ {
		if s.API == protocol.KeyCount {
			return s, fmt.Errorf("script: no API %q", name)
		}
	}
	for r.space(); r.rest != ""; r.space() {
		if err := s.part(&r); err != nil {
			return s, err
		}
	}
	return s, nil
}

func (s *Step) part(r *reader) error {
	switch {
	case r.take("&"):
		s.Send = true
	case r.take("while "):
		s.While = strings.Split(r.toSpace(), "|")
	case r.take("until "):
		s.Until = r.toSpace()
	case r.take("as "):
		s.As = r.word()
	case len(r.rest) > 1 && r.rest[0] == 'v' && strings.ContainsAny(r.rest[1:2], "$0123456789-"):
		s.version = r.word()[1:]
	default:
		f, err := r.field()
		s.fields = append(s.fields, f)
		return err
	}
	return nil
}

// answer reads one that was recorded.
func (s *Step) answer(scene *Scene, l string) error {
	known := ""
	if rest, ours := strings.CutPrefix(l, "! "); ours {
		known, l, _ = strings.Cut(rest, " ")
	}
	from, to := scene.From, scene.To
	if w, rest, more := strings.Cut(l, ": "); more {
		if a, b, ok := versions(w); ok {
			from, to, l = a, b, rest
		}
	}
	for v := from; v <= to; v++ {
		if known != "" {
			s.Ours[v] = Difference{known, l}
		} else {
			s.Kafka[v] = l
		}
	}
	return nil
}

// Text is the file with its answers.
func (f *File) Text() string {
	var b strings.Builder
	var scene *Scene
	n := 0
	for _, l := range f.lines {
		b.WriteString(l.text + "\n")
		if strings.HasPrefix(l.text, "== ") {
			scene = f.All[n]
			n++
		}
		if l.step != nil {
			group(&b, scene, func(v int16) (string, bool) { a, has := l.step.Kafka[v]; return a, has })
			group(&b, scene, func(v int16) (string, bool) {
				d, has := l.step.Ours[v]
				return "! " + d.Known + "\x00" + d.Answer, has
			})
		}
	}
	return b.String()
}

// group writes what versions in a row have in common once.
func group(b *strings.Builder, scene *Scene, of func(int16) (string, bool)) {
	for from := scene.From; from <= scene.To; from++ {
		text, has := of(from)
		if !has {
			continue
		}
		to := from
		for next, more := of(to + 1); more && next == text; next, more = of(to + 1) {
			to++
		}
		span := fmt.Sprintf("%d-%d: ", from, to)
		switch {
		case from == scene.From && to == scene.To:
			span = ""
		case from == to:
			span = fmt.Sprintf("%d: ", from)
		}
		head, answer, ours := strings.Cut(text, "\x00")
		if !ours {
			head, answer = "", text
		} else {
			head += " "
		}
		b.WriteString("\t" + head + span + answer + "\n")
		from = to
	}
}

// Write writes the file back.
func (f *File) Write() error { return os.WriteFile(f.path, []byte(f.Text()), 0o644) }
