package printable

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"unicode"
	"unicode/utf16"
)

// JSON writes a value as one line of JSON in which all characters are printable.
func JSON(w io.Writer, v any) error { return json.NewEncoder(Quoted(w)).Encode(v) }

// Quoted returns a writer for whole lines of JSON or of a log, whose encoder has quoted all texts.
// It escapes the characters that such encoders leave, such as U+009B, which terminals take for the
// start of a command.
func Quoted(w io.Writer) io.Writer { return quoted{w} }

type quoted struct{ to io.Writer }

func unsafe(r rune) bool { return r != '\n' && !unicode.IsGraphic(r) }

func (q quoted) Write(lines []byte) (int, error) {
	if !bytes.ContainsFunc(lines, unsafe) {
		return q.to.Write(lines)
	}
	var b bytes.Buffer
	for _, r := range string(lines) {
		if !unsafe(r) {
			b.WriteRune(r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			fmt.Fprintf(&b, `\u%04x`, unit)
		}
	}
	if _, err := q.to.Write(b.Bytes()); err != nil {
		return 0, err
	}
	return len(lines), nil
}
