package rules

import (
	"os"
	"regexp"
	"testing"
)

var (
	named   = regexp.MustCompile("`(?:[a-z/]+\\.)?((?:Test|Fuzz|test)[A-Z][A-Za-z0-9]*)`")
	defined = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|test)[A-Z][A-Za-z0-9]*)\(`)
)

// unknown returns the tests that a text names and that do not exist.
func unknown(text []byte, tests map[string]bool) (all []string) {
	for _, m := range named.FindAllSubmatch(text, -1) {
		if name := string(m[1]); !tests[name] {
			all = append(all, name)
		}
	}
	return all
}

// Every test that the documentation names exists.
func TestNamedTestsExist(t *testing.T) {
	tests := map[string]bool{}
	for _, name := range goFiles(t) {
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range defined.FindAllSubmatch(source, -1) {
			tests[string(m[1])] = true
		}
	}
	if len(tests) < 500 {
		t.Fatalf("there are only %d tests", len(tests))
	}
	for name, text := range documents(t) {
		for _, missing := range unknown([]byte(text), tests) {
			t.Errorf("%s names %s, and there is no such test", name, missing)
		}
	}
	if missing := unknown([]byte("by `TestOfNothing`, `bpf.TestOfNothing` and `TestNamedTestsExist`"), tests); len(missing) != 2 {
		t.Errorf("of three names %q are unknown", missing)
	}
}
