package mutant_test

import (
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

const root = "../../.."

// Every edit fits its source, and the edited Go source parses.
func TestEditsApply(t *testing.T) {
	dirs, err := mutant.Packages(root)
	if err != nil || len(dirs) == 0 {
		t.Fatalf("%d packages with mutants: %v", len(dirs), err)
	}
	for _, dir := range dirs {
		edited, err := mutant.ApplyAll(dir)
		if err != nil {
			t.Error(err)
			continue
		}
		for path, source := range edited {
			if _, err := parser.ParseFile(token.NewFileSet(), path, source, parser.SkipObjectResolution); err != nil {
				t.Errorf("with its mutants: %v", err)
			}
		}
	}
}

const source = "package a\n\nfunc f(x int) int {\n\tif x > 1 {\n\t\treturn 2\n\t}\n\treturn x\n}\n"

func TestApply(t *testing.T) {
	for _, c := range []struct{ name, edits, want, err string }{
		{"replaces", "one: is wrong\na.h\n-if x > 1 {\n+\tif x > 1 {\n", "\tif x > 1 {\n\t\treturn 2", ""},
		{"inserts", "one: is wrong\na.h\n func f(x int) int {\n+\tx = 0\n", "func f(x int) int {\n\tx = 0\n\tif x > 1 {", ""},
		{"deletes", "one: is wrong\na.h\n-\treturn x\n }\n", "\t}\n}\n", ""},
		{"two edits", "one: is wrong\na.h\n \treturn x\n+\t// b\na.h\n+\t// a\n \treturn x\n", "\t// a\n\treturn x\n\t// b\n", ""},
		{"no such line", "one: is wrong\na.h\n-\tif x > 2 {\n", "", "mutants.txt:2: stale edit: a.h has these lines 0 times"},
		{"twice", "one: is wrong\na.h\n-\t}\n", "", "has these lines 2 times"},
		{"the same line", "one: is wrong\na.h\n-\treturn x\na.h\n-\treturn x\n", "", "make them one edit"},
	} {
		entries, err := mutant.ReadEdits(written(t, c.edits))
		if err != nil || len(entries) != 1 || entries[0].Mutants[0] != (mutant.Mutant{Name: "one", Rule: "is wrong"}) {
			t.Fatalf("%s: %+v, %v", c.name, entries, err)
		}
		got, err := mutant.Apply([]byte(source), entries[0].Edits...)
		if c.err == "" && (err != nil || !strings.Contains(string(got), c.want)) {
			t.Errorf("%s: %v\n%s", c.name, err, got)
		}
		if c.err != "" && (err == nil || !strings.Contains(err.Error(), c.err)) {
			t.Errorf("%s: error %v, want %s", c.name, err, c.err)
		}
	}
}

func TestReadEdits(t *testing.T) {
	entries, err := mutant.ReadEdits(written(t,
		"# Comment.\n\none: is wrong\ntwo: too\na.go\n-a\n+mutant.On(\"one\") || mutant.On(\"two\")\n\nthree: once\n  again\na.c\n-a\n"))
	if err != nil || len(entries) != 2 || len(entries[0].Mutants) != 2 ||
		entries[1].Mutants[0].Rule != "once again" ||
		!slices.Equal(entries[0].Edits[0].Is, []string{`mutant.On("one") || mutant.On("two")`}) {
		t.Errorf("%+v, %v", entries, err)
	}
	for _, wrong := range []string{"a.h\n-a\n", "one: is wrong\n-a\n", "one: is wrong\na.h\nif x {\n", "one: is wrong\na.go\n-a\n+mutant.On(\"two\")\n"} {
		if entries, err := mutant.ReadEdits(written(t, wrong)); err == nil {
			t.Errorf("%q is taken for %+v", wrong, entries)
		}
	}
}

// written returns the path of a file of edits.
func written(t *testing.T, edits string) string {
	path := filepath.Join(t.TempDir(), "mutants.txt")
	if err := os.WriteFile(path, []byte(edits), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
