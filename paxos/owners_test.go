package paxos

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

// selectors returns the expressions of the form x.y in the sources, by the position of y.
func selectors(t *testing.T) map[token.Position]string {
	paths, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	files, all := token.NewFileSet(), map[token.Position]string{}
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			if s, ok := node.(*ast.SelectorExpr); ok {
				all[files.Position(s.Sel.Pos())] = types.ExprString(s)
			}
		}
	}
	return all
}

// Core reaches the state of these parts only through their methods.
func TestPartsOwnTheirFields(t *testing.T) {
	owned := map[string]bool{}
	for _, name := range strings.Fields("members poll loss recovery carried proposals clocks followers xfer reads leases") {
		part, ok := reflect.TypeFor[Core]().FieldByName(name)
		if !ok {
			t.Fatalf("Core has no field %s", name)
		}
		for _, field := range reflect.VisibleFields(part.Type) {
			owned["c."+name+"."+field.Name] = true
		}
	}
	for at, s := range selectors(t) {
		if owned[s] {
			t.Errorf("%v: %s belongs into a method of its type", at, s)
		}
	}
}
