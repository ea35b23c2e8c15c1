package rules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestOneTableHasTheNumbersOfLevels(t *testing.T) {
	const table = "./internal/feature"
	rows := 0
	for _, p := range packages(t) {
		for _, f := range p.files {
			for n := range ast.Preorder(f.syntax) {
				switch spec, ok := n.(*ast.ValueSpec); {
				case !ok || !numbersALevel(spec):
				case p.path == table:
					rows++
				default:
					t.Errorf("%v: take the number of %s from %s", fset.Position(spec.Pos()), spec.Names[0], table)
				}
			}
		}
	}
	if rows == 0 {
		t.Errorf("found no level in %s", table)
	}
}

func numbersALevel(spec *ast.ValueSpec) bool {
	if len(spec.Values) == 0 {
		return false
	}
	if value, ok := spec.Values[0].(*ast.BasicLit); !ok || value.Kind != token.INT {
		return false
	}
	if spec.Type != nil {
		return types.ExprString(spec.Type) == "wire.Level"
	}
	return strings.HasSuffix(spec.Names[0].Name, "Level")
}

// A level has one name, so that a search for it finds all code that depends on the level.
func TestLevelsHaveNoAliases(t *testing.T) {
	for _, name := range goFiles(t) {
		for _, alias := range aliasesOfLevels(t, name, nil) {
			t.Errorf("%v: %s is an alias of a feature level: use the name in package feature", fset.Position(alias.Pos()), alias)
		}
	}
}

func TestAliasesOfLevelsAreFound(t *testing.T) {
	for declaration, want := range map[string]int{
		"const sums = feature.Sums":                    1,
		"var sums wire.Level = feature.Sums":           1,
		"const a, sums = 1, uint32(feature.Sums)":      1,
		"func f() { const sums = (feature.Sums) }":     1,
		"const before = feature.Sums - 1":              0,
		"var old = startAt(feature.Sums)":              0,
		"const kind = wire.KindLevel":                  0,
		"func f() { level := feature.First; level++ }": 0,
	} {
		if got := aliasesOfLevels(t, "a.go", "package a\n"+declaration); len(got) != want {
			t.Errorf("%s: found %v, want %d aliases", declaration, got, want)
		}
	}
}

// aliasesOfLevels returns the constants and variables that a file declares as just a level. With a
// nil source it reads the file.
func aliasesOfLevels(t *testing.T, name string, source any) (aliases []*ast.Ident) {
	t.Helper()
	syntax, err := parser.ParseFile(fset, name, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for n := range ast.Preorder(syntax) {
		spec, ok := n.(*ast.ValueSpec)
		for i := 0; ok && i < len(spec.Values); i++ {
			if namesALevel(spec.Values[i]) {
				aliases = append(aliases, spec.Names[i])
			}
		}
	}
	return aliases
}

// namesALevel reports whether e is a level, converted or not.
func namesALevel(e ast.Expr) bool {
	switch e := ast.Unparen(e).(type) {
	case *ast.CallExpr:
		to := types.ExprString(e.Fun)
		return len(e.Args) == 1 && (to == "wire.Level" || types.Universe.Lookup(to) != nil) && namesALevel(e.Args[0])
	case *ast.SelectorExpr:
		return types.ExprString(e.X) == "feature"
	}
	return false
}

// No shard serves below feature.Oldest, so only the code for stored data may depend on such a
// level.
func TestOldLevelsAreOnlyForStoredData(t *testing.T) {
	allowed := []string{
		"txn/participant/replay.go",       // what old entries mean
		"txn/leader/rollback/level.go",    // the raise of old data
		"txn/leader/rollback/rollback.go", // its rollback after a power loss
	}
	old := levelsUpToOldest(t)
	uses := map[string]bool{}
	for _, name := range goFiles(t) {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		syntax, err := parser.ParseFile(fset, name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		path, _ := filepath.Rel(root, name) // the name begins with the root
		path = filepath.ToSlash(path)
		for n := range ast.Preorder(syntax) {
			level, ok := n.(*ast.SelectorExpr)
			if !ok || !namesALevel(level) || !slices.Contains(old, level.Sel.Name) {
				continue
			}
			uses[path] = true
			if !slices.Contains(allowed, path) {
				t.Errorf("%v: every shard that serves has feature.%s: drop the check, or move it to %s", fset.Position(level.Pos()), level.Sel, allowed[0])
			}
		}
	}
	for _, path := range allowed {
		if !uses[path] {
			t.Errorf("%s names no old level: remove it from the list", path)
		}
	}
}

// levelsUpToOldest returns the names of the levels that all serving shards have, except First, with
// which each new log begins.
func levelsUpToOldest(t *testing.T) []string {
	t.Helper()
	syntax, err := parser.ParseFile(fset, filepath.Join(root, "internal/feature/feature.go"), nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	var names []string // in ascending order
	for n := range ast.Preorder(syntax) {
		switch spec, ok := n.(*ast.ValueSpec); {
		case !ok:
		case numbersALevel(spec):
			names = append(names, spec.Names[0].Name)
		case spec.Names[0].Name == "Oldest":
			return names[1 : slices.Index(names, types.ExprString(spec.Values[0]))+1]
		}
	}
	t.Fatal("package feature has no Oldest after its levels")
	return nil
}
