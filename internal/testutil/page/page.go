// Package page keeps the generated parts of the documentation equal to the code.
//
// A generated part stands between two lines of a Markdown file:
//
//	<!-- generated: NAME -->
//	<!-- end -->
//
// A test computes the text and calls [Check]. With the flag -rewrite, the test writes the text into
// the file instead. `make docs` does that for all such tests, whose names begin with TestReference.
package page

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "write the generated parts of the documentation")

// Check fails the test unless the part of a file with that name is the text.
func Check(t testing.TB, path, name, text string) {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	want, err := replace(string(content), name, text)
	switch {
	case err != nil:
		t.Fatalf("%s: %v", path, err)
	case want == string(content):
	case *rewrite:
		if err := os.WriteFile(path, []byte(want), 0o600); err != nil { // the file keeps its mode
			t.Fatal(err)
		}
	default:
		t.Errorf("%s: the part %q differs from the code; run make docs", path, name)
	}
}

// replace returns the content of a file with another text in one part.
func replace(content, name, text string) (string, error) {
	begin, end := "<!-- generated: "+name+" -->\n", "<!-- end -->\n"
	before, rest, begins := strings.Cut(content, begin)
	old, after, ends := strings.Cut(rest, end)
	if !begins || !ends || strings.Contains(old, "<!-- generated: ") {
		return "", fmt.Errorf("there is no generated part %q", name)
	}
	return before + begin + text + end + after, nil
}

// Row returns one line of a table.
func Row(cells ...string) string { return "| " + strings.Join(cells, " | ") + " |\n" }

// Head returns the first two lines of a table.
func Head(titles ...string) string {
	return Row(titles...) + strings.Repeat("|---", len(titles)) + "|\n"
}
