package tidy

import (
	"go/ast"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

var (
	link     = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	function = regexp.MustCompile("\\[`([A-Za-z0-9_.]+)`\\]\\(([^)\\s]+\\.go)\\)")
	quoted   = regexp.MustCompile("`([^`\\s]+)`")
	pathLike = regexp.MustCompile(`^(\./)?[A-Za-z0-9_.-]+(/[A-Za-z0-9_.-]+)+/?$`)
	heading  = regexp.MustCompile(`^#{1,6}\s+(.*)$`)
)

// documents checks relative links, paths of the project in back-quotes, and that blocks name their language.
func (t *tree) documents() {
	for _, doc := range t.docs {
		src, err := os.ReadFile(filepath.Join(t.root, doc))
		if err != nil {
			t.find(doc, 0, "document", "%v", err)
			continue
		}
		fenced := false
		for i, raw := range lines(src) {
			l := string(raw)
			if lang, isFence := strings.CutPrefix(strings.TrimSpace(l), "```"); isFence {
				if fenced = !fenced; fenced && lang == "" {
					t.find(doc, i+1, "block", "say what it is: ```sh, console, text, … (test/docs/doc.go)")
				}
				continue
			}
			if fenced {
				continue
			}
			for _, m := range link.FindAllStringSubmatch(l, -1) {
				t.link(doc, i+1, m[1])
			}
			for _, m := range function.FindAllStringSubmatch(l, -1) {
				t.declared(doc, i+1, m[1], path.Join(path.Dir(doc), m[2]))
			}
			for _, m := range quoted.FindAllStringSubmatch(l, -1) {
				t.named(doc, i+1, m[1])
			}
		}
	}
}

func (t *tree) link(doc string, line int, target string) {
	if strings.Contains(target, "://") || strings.HasPrefix(target, "mailto:") {
		return
	}
	file, anchor, _ := strings.Cut(target, "#")
	at := doc
	if file != "" {
		at = path.Join(path.Dir(doc), file)
		if !t.exists(at) {
			t.find(doc, line, "link", "%s does not exist", target)
			return
		}
	}
	if anchor != "" && strings.HasSuffix(at, ".md") && !t.hasHeading(at, anchor) {
		t.find(doc, line, "link", "%s has no heading %s", at, anchor)
	}
}

// declared checks that a Go file has the function, or Type.method, that a page finds there.
func (t *tree) declared(doc string, line int, name, file string) {
	for _, f := range t.files {
		if f.name == file && slices.ContainsFunc(f.ast.Decls, func(d ast.Decl) bool {
			fn, ok := d.(*ast.FuncDecl)
			return ok && nameOf(fn) == name
		}) {
			return
		}
	}
	t.find(doc, line, "function", "%s is not in %s", name, file)
}

// nameOf is a function's name, with its receiver's type before it.
func nameOf(fn *ast.FuncDecl) string {
	if fn.Recv == nil {
		return fn.Name.Name
	}
	of := fn.Recv.List[0].Type
	if p, ok := of.(*ast.StarExpr); ok {
		of = p.X
	}
	if id, ok := of.(*ast.Ident); ok {
		return id.Name + "." + fn.Name.Name
	}
	return fn.Name.Name
}

func (t *tree) exists(rel string) bool {
	_, err := os.Stat(filepath.Join(t.root, filepath.FromSlash(rel)))
	return err == nil
}

func (t *tree) hasHeading(doc, anchor string) bool {
	src, err := os.ReadFile(filepath.Join(t.root, doc))
	if err != nil {
		return false
	}
	for _, l := range lines(src) {
		if m := heading.FindStringSubmatch(string(l)); m != nil && slug(m[1]) == anchor {
			return true
		}
	}
	return false
}

// slug is how web views of markdown name a heading's anchor.
func slug(h string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case unicode.IsLetter(r) || unicode.IsDigit(r) || r == '-' || r == '_':
			return unicode.ToLower(r)
		case r == ' ':
			return '-'
		}
		return -1
	}, strings.TrimSpace(h))
}

// named checks a back-quoted word that is a path below one of the top folders.
// What the build or the broker makes is not there in a fresh clone.
func (t *tree) named(doc string, line int, word string) {
	if !pathLike.MatchString(word) {
		return
	}
	p := path.Clean(strings.TrimPrefix(word, "./"))
	top, _, _ := strings.Cut(p, "/")
	if outside(top) && top != ".ci" || !t.exists(top) {
		return
	}
	if !t.exists(p) && !t.exists(path.Join(path.Dir(doc), p)) {
		t.find(doc, line, "path", "%s does not exist", word)
	}
}
