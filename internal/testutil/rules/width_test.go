package rules

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"strings"
	"testing"
	"unicode/utf8"
)

const (
	maxColumns = 100
	tabWidth   = 4
)

// Comments of Go files are at most 100 columns wide. Comments behind code may be wider, as may
// lines without spaces, code in comments and directives.
func TestCommentsAreWrapped(t *testing.T) {
	for _, name := range goFiles(t) {
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, complaint := range wideComments(t, name, source) {
			t.Error(complaint)
		}
	}
}

// The text of documents is at most 100 columns wide. Tables, code and lines without spaces may be
// wider.
func TestDocumentsAreWrapped(t *testing.T) {
	for name, text := range documents(t) {
		code := false
		for i, line := range strings.Split(text, "\n") {
			if strings.HasPrefix(strings.TrimSpace(line), "```") {
				code = !code
			}
			prose := !code && !strings.HasPrefix(strings.TrimSpace(line), "|") && !strings.HasPrefix(line, "    ")
			if n := utf8.RuneCountInString(line); prose && n > maxColumns && len(strings.Fields(line)) > 2 {
				t.Errorf("%s:%d: a line of %d columns, limit %d", name, i+1, n, maxColumns)
			}
		}
	}
}

func TestWideCommentsAreFound(t *testing.T) {
	wide := strings.Repeat("word ", 20) + "word"
	for _, c := range []struct {
		comment string
		wide    bool
	}{
		{"// " + wide, true},
		{"\t// " + wide[:94], true},
		{"\t// " + wide[:93], false},
		{"// https://example.com/" + strings.Repeat("path", 30), false},
		{"//\t" + wide, false},
		{"//go:generate " + wide, false},
		{"var x = 1 // " + wide, false},
		{"var x = `\n// " + wide + "\n`", false},
	} {
		source := []byte("package a\n\n" + c.comment + "\n")
		if got := wideComments(t, "a.go", source); (len(got) == 1) != c.wide {
			t.Errorf("%q: %q", c.comment, got)
		}
	}
}

func wideComments(t *testing.T, name string, source []byte) (complaints []string) {
	t.Helper()
	files := token.NewFileSet()
	syntax, err := parser.ParseFile(files, name, source, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	if ast.IsGenerated(syntax) {
		return nil
	}
	lines := bytes.Split(source, []byte("\n"))
	for _, group := range syntax.Comments {
		for _, c := range group.List {
			at := files.Position(c.Pos())
			before := string(lines[at.Line-1][:at.Column-1])
			if text, prose := strings.CutPrefix(c.Text, "// "); !prose || !strings.Contains(text, " ") || strings.TrimSpace(before) != "" {
				continue
			}
			if n := len(before)*tabWidth + utf8.RuneCountInString(c.Text); n > maxColumns {
				complaints = append(complaints, fmt.Sprintf("%v: a comment of %d columns, limit %d", at, n, maxColumns))
			}
		}
	}
	return complaints
}
