package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"log"
	"os"
	"path/filepath"
	"strings"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: small DIRECTORY")
	}
	if err := writeOverlay(".", os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

// writeOverlay puts the changed files into dir, and overlay.json that names them.
func writeOverlay(root, dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	replace := map[string]string{}
	for name, values := range limits {
		text, err := changed(filepath.Join(root, name), values)
		if err != nil {
			return err
		}
		replace[name] = filepath.Join(dir, strings.ReplaceAll(name, "/", "-")+".small")
		if err := os.WriteFile(replace[name], text, 0o644); err != nil {
			return err
		}
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "overlay.json"), text, 0o644)
}

// changed is a file with other values, each given as name=expression.
func changed(name, values string) ([]byte, error) {
	set := token.NewFileSet()
	file, err := parser.ParseFile(set, name, nil, parser.ParseComments)
	if err != nil {
		return nil, err
	}
	left := map[string]string{}
	for pair := range strings.FieldsSeq(values) {
		constant, value, _ := strings.Cut(pair, "=")
		left[constant] = value
	}
	for node := range ast.Preorder(file) {
		spec, is := node.(*ast.ValueSpec)
		for i := 0; is && i < len(spec.Values); i++ {
			if value, has := left[spec.Names[i].Name]; has {
				spec.Values[i] = &ast.BasicLit{ValuePos: spec.Values[i].Pos(), Value: value}
				delete(left, spec.Names[i].Name)
			}
		}
	}
	if len(left) > 0 {
		return nil, fmt.Errorf("%s lacks %v", name, left)
	}
	var text bytes.Buffer
	err = format.Node(&text, set, file)
	return text.Bytes(), err
}
