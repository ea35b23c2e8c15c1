package rules

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
	"testing"
)

// simulated lists the packages that block, and that the simulator runs.
var simulated = []string{
	"./client", "./client/lock", "./client/internal/conn", "./internal/baseport", "./internal/auth/login",
	"./bench/check/programs",
}

// bypasses lists the names that read a clock, block or start a goroutine without an env.Env.
var bypasses = map[string][]string{
	"time":    {"Now", "Since", "Until", "Sleep", "After", "AfterFunc", "Tick", "NewTimer", "NewTicker"},
	"context": {"WithTimeout", "WithTimeoutCause", "WithDeadline", "WithDeadlineCause", "AfterFunc"},
	"sync":    {"WaitGroup", "Cond", "NewCond", "OnceValue"},
	"runtime": {"Gosched"},
	"wait":    {"Sleep", "For"},
	"hosts":   {"LookUp"},
}

func TestSimulatedCodeUsesItsEnv(t *testing.T) {
	for _, p := range packages(t) {
		if !slices.Contains(simulated, p.path) {
			continue
		}
		for _, f := range p.files {
			for _, complaint := range bypassesOfEnv(f.syntax) {
				t.Error(complaint)
			}
		}
	}
}

func TestBypassesOfEnvAreFound(t *testing.T) {
	for source, want := range map[string]string{
		`func f() { go f() }`:                        "starts a goroutine",
		`func f() { <-c }`:                           "receives from a channel",
		`func f() { select { case c <- 1: } }`:       "selects",
		`var now = time.Now`:                         "time.Now",
		`var all sync.WaitGroup`:                     "sync.WaitGroup",
		`import "crypto/rand"`:                       "crypto/rand",
		`import "math/rand/v2"; var n = rand.Int()`:  "rand.Int",
		`func f() { select { case <-c: default: } }`: "",
		`var d = e.Since(t) + time.Second`:           "",
	} {
		syntax, err := parser.ParseFile(fset, "sdk.go", "package sdk\n"+source, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		got := strings.Join(bypassesOfEnv(syntax), "\n")
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", source, got, want)
		}
	}
}

// bypassesOfEnv lists the places at which a file does what a seed does not govern.
func bypassesOfEnv(syntax *ast.File) (complaints []string) {
	dice := randNames(syntax)
	cases := map[ast.Node]bool{} // their select is judged as a whole
	ast.Inspect(syntax, func(n ast.Node) bool {
		if clause, ok := n.(*ast.CommClause); ok {
			cases[clause.Comm] = true
		}
		if what := bypass(n, dice); what != "" {
			complaints = append(complaints, fmt.Sprintf("%v: %s: use package env", fset.Position(n.Pos()), what))
		}
		return !cases[n]
	})
	return complaints
}

func bypass(n ast.Node, dice []string) string {
	switch n := n.(type) {
	case *ast.ImportSpec:
		if path := importPath(n); path == "crypto/rand" || path == "hash/maphash" {
			return "imports " + path
		}
	case *ast.GoStmt:
		return "starts a goroutine"
	case *ast.SelectStmt:
		isDefault := func(s ast.Stmt) bool { return s.(*ast.CommClause).Comm == nil }
		if len(n.Body.List) != 2 || !slices.ContainsFunc(n.Body.List, isDefault) {
			return "selects"
		}
	case *ast.UnaryExpr:
		if n.Op == token.ARROW {
			return "receives from a channel"
		}
	case *ast.SelectorExpr:
		if x, ok := n.X.(*ast.Ident); ok && slices.Contains(bypasses[x.Name], n.Sel.Name) {
			return "uses " + x.Name + "." + n.Sel.Name
		}
		return impurity(n, dice)
	}
	return ""
}
