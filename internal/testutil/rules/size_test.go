package rules

import (
	"fmt"
	"go/ast"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Limits on size, so that a reader can take in a function or a type.
const (
	maxFuncLines = 85
	maxMethods   = 80
)

// largeTypes has the limits of the types with more than maxMethods methods. They may only fall.
var largeTypes = map[string]int{
	"./client.Client":               93,
	"./redis.conn":                  110,
	"./redis.server":                83,
	"./redis/internal/command.call": 113,
	"./paxos.Core":                  290,
	"./shard/replica.Replica":       90,
	"./shard/server.Node":           86,
	"./txn/coordinator.Coordinator": 192,
	"./txn/leader.Leader":           146,
}

func TestLargeTypesDoNotGrow(t *testing.T) {
	methods := map[string]map[string]bool{} // a method can have a version for each system
	for _, p := range packages(t) {
		for _, f := range p.files {
			for _, d := range f.syntax.Decls {
				if fn, ok := d.(*ast.FuncDecl); ok && fn.Recv != nil {
					name := p.path + "." + strings.TrimPrefix(types.ExprString(fn.Recv.List[0].Type), "*")
					if methods[name] == nil {
						methods[name] = map[string]bool{}
					}
					methods[name][fn.Name.Name] = true
				}
			}
		}
	}
	for name, own := range methods {
		if limit := max(maxMethods, largeTypes[name]); len(own) > limit {
			t.Errorf("%s has %d methods, limit %d: give a part of its state a type of its own", name, len(own), limit)
		}
	}
	for name := range largeTypes {
		if len(methods[name]) <= maxMethods {
			t.Errorf("%s has only %d methods: remove it from largeTypes", name, len(methods[name]))
		}
	}
}

// goFiles returns every Go file of the module, whatever its build tags. Other modules below the
// root are left out.
func goFiles(t *testing.T) []string {
	t.Helper()
	var files []string
	err := filepath.WalkDir(root, func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && name != root && skipped(name) {
			return filepath.SkipDir
		}
		if !entry.IsDir() && strings.HasSuffix(name, ".go") {
			files = append(files, name)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func skipped(dir string) bool {
	if strings.HasPrefix(filepath.Base(dir), ".") || filepath.Base(dir) == "testdata" {
		return true
	}
	_, err := os.Stat(filepath.Join(dir, "go.mod"))
	return err == nil
}

func TestFunctionsAreShort(t *testing.T) {
	var fns []function
	for _, p := range packages(t) {
		for _, f := range p.files {
			fns = append(fns, functions(f)...)
		}
	}
	if len(fns) == 0 {
		t.Fatal("found no function")
	}
	for _, f := range fns {
		if f.lines > maxFuncLines {
			t.Errorf("%s has %d lines, limit %d: split it", f.where, f.lines, maxFuncLines)
		}
	}
}

type function struct {
	where string
	lines int
}

// functions returns the declared functions of a file. A function literal counts as part of the
// function around it.
func functions(f file) []function {
	if ast.IsGenerated(f.syntax) {
		return nil
	}
	var fns []function
	for _, d := range f.syntax.Decls {
		if fn, ok := d.(*ast.FuncDecl); ok {
			from, to := fset.Position(fn.Pos()), fset.Position(fn.End())
			where := fmt.Sprintf("%v %s", from, fn.Name.Name)
			fns = append(fns, function{where, to.Line - from.Line + 1})
		}
	}
	return fns
}
