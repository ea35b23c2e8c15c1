// Package printable makes text from a cluster or a file safe to show. Names, keys and values can
// have any bytes. Printed as they are, they could control a terminal, forge lines, or run commands
// when a user pastes a hint.
package printable

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Line escapes what is not printable as Go does, such as \x1b and \n. Other text stays as it is, so
// a second call changes nothing.
func Line(text string) string { return escape(text, "") }

// Lines is [Line] for a text that keeps its line breaks and tabs.
func Lines(text string) string { return escape(text, "\n\t") }

func escape(text, keep string) string {
	var b strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		if char := text[:size]; utf8.ValidString(char) && unicode.IsGraphic(r) || strings.Contains(keep, char) {
			b.WriteString(char)
		} else {
			b.WriteString(strings.Trim(strconv.Quote(char), `"`))
		}
		text = text[size:]
	}
	return b.String()
}

// Sprintf is [fmt.Sprintf] that applies [Line] to each argument.
func Sprintf(format string, args ...any) string {
	if false {
		_ = fmt.Sprintf(format, args...) // go vet checks the calls
	}
	return fmt.Sprintf(format, escaped(args)...)
}

// Fprintf is [fmt.Fprintf] that applies [Line] to each argument. It ignores errors of w.
func Fprintf(w io.Writer, format string, args ...any) {
	_, _ = io.WriteString(w, Sprintf(format, args...))
}

// Errorf is [fmt.Errorf] that applies [Line] to each argument, except to errors.
func Errorf(format string, args ...any) error {
	if false {
		_ = fmt.Errorf(format, args...) // go vet checks the calls
	}
	all := escaped(args)
	for i, arg := range args {
		if _, isError := arg.(error); isError {
			all[i] = arg
		}
	}
	return fmt.Errorf(format, all...)
}

func escaped(args []any) (all []any) {
	for _, arg := range args {
		all = append(all, argument{arg})
	}
	return all
}

// argument formats a value, and escapes the result.
type argument struct{ value any }

func (a argument) Format(f fmt.State, verb rune) {
	_, _ = io.WriteString(f, Line(fmt.Sprintf(fmt.FormatString(f, verb), a.value)))
}
