package client_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Each code block of the page on modelling is a run of whole lines from an example file. So the
// page shows only code that is compiled with the tests.
func TestModellingPageQuotesExamples(t *testing.T) {
	page, err := os.ReadFile("../docs/modelling.md")
	if err != nil {
		t.Fatal(err)
	}
	names, err := filepath.Glob("example_*test.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, more := range []string{"lock/example_test.go", "../examples/shop/*.go"} {
		found, _ := filepath.Glob(more) // the pattern is valid
		names = append(names, found...)
	}
	var examples []string
	for _, name := range names {
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		examples = append(examples, unindented(string(source)))
	}

	parts := strings.Split(string(page), "```")
	if len(parts) < 3 {
		t.Fatal("the page has no code")
	}
	for i := 1; i < len(parts); i += 2 {
		code, isGo := strings.CutPrefix(parts[i], "go\n")
		quotes := func(example string) bool { return strings.Contains(example, unindented(code)) }
		if !isGo || !slices.ContainsFunc(examples, quotes) {
			t.Errorf("no example has this block of docs/modelling.md:\n%s", parts[i])
		}
	}
}

// unindented returns the lines of code without their indentation, each between two line breaks.
func unindented(code string) string {
	lines := strings.Split(strings.TrimSpace(code), "\n")
	for i, line := range lines {
		lines[i] = strings.TrimSpace(line)
	}
	return "\n" + strings.Join(lines, "\n") + "\n"
}
