package rules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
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
