package rules

import (
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"slices"
	"strings"
	"testing"
)

// A reader takes "if c.tryVote(); c.status != Changing" for a question, and misses the vote.
// testdata/hidden.txt lists the statements that old code hides. The list may only get shorter.
func TestNoStatementHidesInAnIf(t *testing.T) {
	list, err := os.ReadFile("testdata/hidden.txt")
	if err != nil {
		t.Fatal(err)
	}
	old := map[string]int{}
	for line := range strings.Lines(string(list)) {
		old[strings.TrimSpace(line)]++
	}
	for _, p := range packages(t) {
		for _, f := range p.files {
			for _, s := range hiddenStatements(f.syntax) {
				var text strings.Builder
				if err := format.Node(&text, fset, s); err != nil {
					t.Fatal(err)
				}
				line, _, _ := strings.Cut(text.String(), "\n")
				old[line]--
				if old[line] < 0 {
					t.Errorf("%v: move this to a line before the if: %s", fset.Position(s.Pos()), line)
				}
			}
		}
	}
}

func TestHiddenStatementsAreFound(t *testing.T) {
	for clauses, want := range map[string]int{
		"c.vote(); c.done":      1,
		"a = b; c":              1,
		"n++; done":             1,
		"ch <- 1; done":         1,
		"done":                  0,
		"v := f(); v":           0,
		"err = f(); err != nil": 0,
		"c.n++; c.n > 3":        0,
	} {
		syntax, err := parser.ParseExpr("func() { if " + clauses + " {} }")
		if err != nil {
			t.Fatal(err)
		}
		if got := len(hiddenStatements(syntax)); got != want {
			t.Errorf("if %s: %d hidden statements, want %d", clauses, got, want)
		}
	}
}

func hiddenStatements(below ast.Node) (hidden []ast.Stmt) {
	for n := range ast.Preorder(below) {
		if s, ok := n.(*ast.IfStmt); ok && s.Init != nil && !prepares(s.Init, s.Cond) {
			hidden = append(hidden, s.Init)
		}
	}
	return hidden
}

// prepares reports whether a statement declares variables, or sets one that a condition names.
func prepares(init ast.Stmt, cond ast.Expr) bool {
	var targets []string
	switch s := init.(type) {
	case *ast.IncDecStmt:
		targets = append(targets, types.ExprString(s.X))
	case *ast.AssignStmt:
		if s.Tok == token.DEFINE {
			return true
		}
		for _, target := range s.Lhs {
			targets = append(targets, types.ExprString(target))
		}
	}
	for n := range ast.Preorder(cond) {
		if e, ok := n.(ast.Expr); ok && slices.Contains(targets, types.ExprString(e)) {
			return true
		}
	}
	return false
}
