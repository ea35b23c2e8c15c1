package parse

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// Word removes the spaces and the quotes around a value. Files of environment variables leave both
// in it, and often a carriage return.
func Word(text string) string {
	text = strings.TrimSpace(text)
	for _, quotes := range [][2]string{{`"`, `"`}, {"'", "'"}, {"“", "”"}, {"‘", "’"}} {
		rest, opens := strings.CutPrefix(text, quotes[0])
		inner, closes := strings.CutSuffix(rest, quotes[1])
		if opens && closes && !strings.Contains(inner, quotes[1]) {
			return strings.TrimSpace(inner)
		}
	}
	return text
}

// Bool reads true or false, yes or no, on or off, 1 or 0.
func Bool(text string) (bool, error) {
	switch strings.ToLower(Word(text)) {
	case "true", "t", "yes", "y", "on", "1", "enabled":
		return true, nil
	case "false", "f", "no", "n", "off", "0", "disabled":
		return false, nil
	}
	return false, errors.New("write true or false")
}

// Off reports whether a value says that something is switched off.
func Off(text string) bool {
	on, err := Bool(text)
	return err == nil && !on || strings.EqualFold(Word(text), "none")
}

// Choice reads one of at least two words, in any case. Truth values stand for on and off.
func Choice(text string, allowed ...string) (string, error) {
	word := strings.ToLower(Word(text))
	if on, err := Bool(word); err == nil && !slices.Contains(allowed, word) {
		word = map[bool]string{true: "on", false: "off"}[on]
	}
	if !slices.Contains(allowed, word) {
		last := len(allowed) - 1
		return "", fmt.Errorf("must be %s or %s", strings.Join(allowed[:last], ", "), allowed[last])
	}
	return word, nil
}

// List splits a list at commas, semicolons and spaces, and leaves out empty items. The list may be
// in brackets, as in YAML and JSON.
func List(text string) (items []string) {
	text = Word(text)
	if strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]") {
		text = text[1 : len(text)-1]
	}
	for item := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' || r == ';' || unicode.IsSpace(r) }) {
		if item = Word(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}
