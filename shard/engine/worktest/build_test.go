package worktest_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

// counted are the packages that hold or walk the data of a replica.
var counted = []string{
	"paxos", "shard/engine", "shard/replica",
	"txn/changelog", "txn/mvcc", "txn/occ", "txn/leader", "txn/participant",
	"txn/leader/concurrency", "txn/move", "txn/leader/mover", "txn/leader/recovery", "txn/mvcc/slab",
}

// countingVariable is set for the build that counts.
const countingVariable = "ANODE_WORK_COUNTED"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// buildCounting returns the path of this test, built with counters and with the mutants.
func buildCounting(t *testing.T) string {
	root, err := filepath.Abs("../../..")
	must(t, err)
	dir := t.TempDir()
	replace := map[string]string{}
	for _, p := range counted {
		for path, source := range sourcesOf(t, filepath.Join(root, p)) {
			replace[path] = filepath.Join(dir, fmt.Sprint(len(replace), ".go"))
			must(t, os.WriteFile(replace[path], withCounters(t, source), 0o600))
		}
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	must(t, err)
	must(t, os.WriteFile(dir+"/overlay.json", overlay, 0o600))
	out, err := exec.Command("go", "test", "-c", "-vet=off", "-overlay", dir+"/overlay.json", "-o", dir+"/test").CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return dir + "/test"
}

// sourcesOf returns the files of a package by their paths, with its mutants switched off.
func sourcesOf(t *testing.T, dir string) map[string][]byte {
	sources, err := mutant.ApplyAll(dir)
	if errors.Is(err, fs.ErrNotExist) {
		sources = map[string][]byte{}
	} else {
		must(t, err)
	}
	paths, err := filepath.Glob(dir + "/*.go")
	must(t, err)
	for _, path := range paths {
		if sources[path] == nil && !strings.HasSuffix(path, "_test.go") {
			sources[path], err = os.ReadFile(path)
			must(t, err)
		}
	}
	return sources
}

// withCounters adds the statements that count. All lines keep their numbers.
func withCounters(t *testing.T, source []byte) []byte {
	file, err := parser.ParseFile(token.NewFileSet(), "", source, parser.SkipObjectResolution)
	must(t, err)
	var places []int
	for node := range ast.Preorder(file) {
		if body := bodyOf(node); body != nil {
			places = append(places, int(body.Lbrace-file.FileStart)+1)
		}
	}
	if len(places) == 0 {
		return source
	}
	slices.Sort(places)
	for _, at := range slices.Backward(places) {
		source = slices.Insert(source, at, []byte(" workCounter.Steps++;")...)
	}
	const imported = `; import workCounter "github.com/anodekv/anode/shard/engine/worktest"`
	return slices.Insert(source, int(file.Name.End()-file.FileStart), []byte(imported)...)
}

func bodyOf(node ast.Node) *ast.BlockStmt {
	switch n := node.(type) {
	case *ast.FuncDecl:
		return n.Body
	case *ast.FuncLit:
		return n.Body
	case *ast.ForStmt:
		return n.Body
	case *ast.RangeStmt:
		return n.Body
	}
	return nil
}

// runCounting runs the subtests that match a pattern in that build, with a mutant or with none.
func runCounting(binary, subtests, withMutant string) (output string, err error) {
	c := exec.Command(binary, "-test.v", "-test.run=^TestSlowNoIterationGrowsWithTheData$/"+subtests, fmt.Sprint("-work.seed=", *seed))
	c.Env = append(os.Environ(), countingVariable+"=1", "ANODE_MUTANT="+withMutant)
	out, err := c.CombinedOutput()
	return string(out), err
}
