package rules

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	date = regexp.MustCompile(`\b20\d\d-\d\d-\d\d`)
	hash = regexp.MustCompile(`\b[0-9a-f]{7,40}\b`)
)

// releases have the names of their commits.
var releases = []string{"204c931", "7e64ab8", "1cb7ce4e", "9eaea2f9", "33ce8261", "66d01a84", "d5515ba5", "49d7ff04"}

// diary returns the dates and commit hashes in a text, except the allowed ones. A date in code is
// an example of input or output. A hash has both digits and letters.
func diary(text string, allowed []string) []string {
	found := date.FindAllString(codeSpan.ReplaceAllString(fenced.ReplaceAllString(text, ""), ""), -1)
	for _, word := range hash.FindAllString(text, -1) {
		if strings.ContainsAny(word, "0123456789") && strings.ContainsAny(word, "abcdef") && !slices.Contains(allowed, word) {
			found = append(found, word)
		}
	}
	return found
}

// The documents describe the present. Only the page on upgrades names earlier releases.
func TestDocumentsKeepNoDiary(t *testing.T) {
	for name, text := range documents(t) {
		var allowed []string
		if name == filepath.Join(root, "docs", "upgrading.md") {
			allowed = releases
		}
		if found := diary(text, allowed); len(found) > 0 {
			t.Errorf("%s has dates or commits, which belong in the history of git: %q", name, found)
		}
	}
}

func TestDiariesAreFound(t *testing.T) {
	for text, want := range map[string]string{
		"Measured on 2026-12-26 against `6056d6b`.": "2026-12-26 6056d6b",
		"From 7e64ab8 to 15e8a7c.":                  "15e8a7c",
		"`--at '2026-12-17 20:59'`":                 "",
		"```\nat 2026-12-17T20:59:00Z\n```":         "",
		"4194304 defaced pages":                     "",
	} {
		if got := strings.Join(diary(text, releases), " "); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}
