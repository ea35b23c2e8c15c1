package printable

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// bare matches the words that a shell takes as they are. zsh expands a leading "=".
var bare = regexp.MustCompile(`^[\w@%+:,./-][\w@%+:,./=-]*$`)

// Shell returns words as a user must type them in a POSIX shell, with spaces between them.
func Shell(words ...string) string {
	var all []string
	for _, word := range words {
		all = append(all, shellWord(word))
	}
	return strings.Join(all, " ")
}

// Operands is [Shell] for the last words of a command, which must not be taken for flags.
func Operands(words ...string) string {
	if slices.ContainsFunc(words, func(word string) bool { return strings.HasPrefix(word, "-") }) {
		return "-- " + Shell(words...)
	}
	return Shell(words...)
}

func shellWord(word string) string {
	switch {
	case bare.MatchString(word):
		return word
	case Line(word) == word:
		return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	// A quote is a number here, too. So a shell without $'...' still sees only quoted text.
	var b strings.Builder
	for _, c := range []byte(word) {
		if c < ' ' || c > '~' || c == '\'' || c == '\\' {
			fmt.Fprintf(&b, `\%03o`, c)
		} else {
			b.WriteByte(c)
		}
	}
	return "$'" + b.String() + "'"
}
