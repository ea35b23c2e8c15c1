package statement

import (
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// Verb is what a statement does.
type Verb string

// The verbs.
const (
	Get    Verb = "get"
	Put    Verb = "put"
	Delete Verb = "delete"
	Add    Verb = "add"
	Append Verb = "append"
	Check  Verb = "check"
	Scan   Verb = "scan"
)

// Test is the condition of a check.
type Test string

// The tests.
const (
	Equal   Test = "="
	Differs Test = "!="
	Exists  Test = "exists"
	Absent  Test = "absent"
)

// Statement is one statement of a transaction.
type Statement struct {
	Verb Verb
	// Key is a key, or the prefix of a scan.
	Key string
	// Value is the value to put, to append, or to compare with.
	Value string
	// Number is the number to add, or the limit of a scan, where 0 is no limit.
	Number int64
	// TTL is the time to live of a put, or 0.
	TTL  time.Duration
	Test Test
	At   Position
}

// Position is a position in the text. Lines and columns begin at 1, and columns count characters.
type Position struct{ Line, Column int }

func (p Position) String() string { return fmt.Sprintf("line %d, column %d", p.Line, p.Column) }

// String returns the text of the statement. It parses to the same statement.
func (s Statement) String() string {
	words := []string{string(s.Verb), Quote(s.Key)}
	switch s.Verb {
	case Put, Append:
		words = append(words, Quote(s.Value))
		if s.TTL > 0 {
			words = append(words, "ttl", s.TTL.String())
		}
	case Add:
		words = append(words, strconv.FormatInt(s.Number, 10))
	case Check:
		words = append(words, string(s.Test))
		if s.Test == Equal || s.Test == Differs {
			words = append(words, Quote(s.Value))
		}
	case Scan:
		if s.Number > 0 {
			words = append(words, "limit", strconv.FormatInt(s.Number, 10))
		}
	}
	return strings.Join(words, " ")
}

// Quote returns a key or a value as it is written in a statement. It is in double quotes unless it
// is plain, and also if a command would take it for a flag.
func Quote(word string) string {
	if IsPlain(word) && !isSyntax(word) {
		return word
	}
	return strconv.Quote(word)
}

// IsPlain reports whether a word can be written without quotes. It cannot if it has spaces,
// unprintable characters or separators, or begins with a quote, or with a parenthesis like
// "(absent)".
func IsPlain(word string) bool {
	first, _ := utf8.DecodeRuneInString(word)
	plain := word != "" && !strings.ContainsRune("('"+typographic, first) && utf8.ValidString(word)
	for _, r := range word {
		plain = plain && unicode.IsPrint(r) && !unicode.IsSpace(r) && !strings.ContainsRune(`";#`, r)
	}
	return plain
}

// isSyntax reports whether a command takes a word for a flag, or for its standard input.
func isSyntax(word string) bool { return word == "-" || isFlag(word) }

// Error is a syntax error.
type Error struct {
	At  Position
	Why string
}

func (e *Error) Error() string { return e.At.String() + ": " + e.Why }

func mistake(at Position, format string, args ...any) *Error {
	return &Error{at, fmt.Sprintf(format, args...)}
}
