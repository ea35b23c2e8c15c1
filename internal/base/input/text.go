package input

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// ByteOrderMark is the character with which editors on Windows begin a file.
const ByteOrderMark = "\ufeff"

var (
	errUTF16 = errors.New("the text is UTF-16, and is cut off or damaged: save it as UTF-8")
	errUTF32 = errors.New("the text is UTF-32: save it as UTF-8")
)

// Text returns the text of a file, like [NewTextReader].
func Text(file []byte) (string, error) {
	b, err := io.ReadAll(NewTextReader(bytes.NewReader(file)))
	return string(b), err
}

// NewTextReader returns a reader that skips a byte order mark and converts UTF-16 to UTF-8. It
// passes all other bytes on as they are. It waits for the first bytes of in.
func NewTextReader(in io.Reader) io.Reader {
	r := bufio.NewReader(in)
	head, err := r.Peek(2)
	if err != nil { // another read of a terminal would wait for a second end of the input
		return io.MultiReader(bytes.NewReader(head), failedReader{err})
	}
	skip := func(mark string) bool {
		if b, _ := r.Peek(len(mark)); string(b) != mark {
			return false
		}
		_, _ = r.Discard(len(mark)) // they are in the buffer
		return true
	}
	switch a, b := head[0], head[1]; {
	case a == 0xff && skip("\xff\xfe\x00\x00"), a == 0 && skip("\x00\x00\xfe\xff"):
		return failedReader{errUTF32}
	case skip("\xff\xfe"), a != 0 && a < utf8.RuneSelf && b == 0:
		return &utf16Reader{in: r, order: binary.LittleEndian}
	case skip("\xfe\xff"), a == 0 && b != 0 && b < utf8.RuneSelf:
		return &utf16Reader{in: r, order: binary.BigEndian}
	case a == ByteOrderMark[0]:
		skip(ByteOrderMark)
	}
	return r
}

type failedReader struct{ err error }

func (f failedReader) Read([]byte) (int, error) { return 0, f.err }

// utf16Reader converts UTF-16 to UTF-8. It fails where other decoders put U+FFFD.
type utf16Reader struct {
	in    io.Reader
	order binary.ByteOrder
	rest  []byte // of the last character
}

func (u *utf16Reader) Read(p []byte) (int, error) {
	if len(u.rest) == 0 {
		r, err := u.unit()
		if err != nil {
			return 0, err
		}
		if utf16.IsSurrogate(r) {
			low, _ := u.unit() // 0 is no half of a pair
			if r = utf16.DecodeRune(r, low); r == unicode.ReplacementChar {
				return 0, errUTF16
			}
		}
		u.rest = utf8.AppendRune(nil, r)
	}
	n := copy(p, u.rest)
	u.rest = u.rest[n:]
	return n, nil
}

func (u *utf16Reader) unit() (rune, error) {
	var b [2]byte
	if _, err := io.ReadFull(u.in, b[:]); errors.Is(err, io.ErrUnexpectedEOF) {
		return 0, errUTF16
	} else if err != nil {
		return 0, err
	}
	return rune(u.order.Uint16(b[:])), nil
}
