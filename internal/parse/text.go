package parse

import (
	"bytes"
	"errors"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// ByteOrderMark is the character with which editors on Windows begin a file.
const ByteOrderMark = "\ufeff"

// Text returns the text of a file, like [NewTextReader].
func Text(file []byte) (string, error) {
	text, err := io.ReadAll(NewTextReader(bytes.NewReader(file)))
	if bytes.IndexByte(text, 0) >= 0 {
		return "", errors.New("the text has zero bytes, as in UTF-16 without a byte order mark: save it as UTF-8")
	}
	return string(text), err
}

// NewTextReader returns a reader that skips a byte order mark, and converts UTF-16 that has one to
// UTF-8. It passes all other bytes on as they are.
func NewTextReader(in io.Reader) io.Reader {
	return transform.NewReader(in, unicode.BOMOverride(transform.Nop))
}
