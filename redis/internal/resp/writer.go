// Package resp writes replies in versions 2 and 3 of the Redis protocol.
package resp

import (
	"math"
	"strconv"

	"github.com/tidwall/redcon"
)

// Writer appends replies to a buffer. To take replies back, shorten Buf.
type Writer struct {
	Buf []byte
	// RESP3 selects version 3. Version 2 gets the nearest type that it has.
	RESP3 bool
}

// OK writes the status OK.
func (w *Writer) OK() { w.Buf = redcon.AppendOK(w.Buf) }

// Status writes a simple string.
func (w *Writer) Status(s string) { w.Buf = redcon.AppendString(w.Buf, s) }

// Error writes an error. The text begins with its code, such as "ERR".
func (w *Writer) Error(text string) { w.Buf = redcon.AppendError(w.Buf, text) }

// Int writes an integer.
func (w *Writer) Int(n int64) { w.Buf = redcon.AppendInt(w.Buf, n) }

// Bit writes the integer 1 or 0.
func (w *Writer) Bit(set bool) {
	if set {
		w.Int(1)
	} else {
		w.Int(0)
	}
}

// Bulk writes a bulk string. A nil slice is an empty string.
func (w *Writer) Bulk(b []byte) { w.Buf = redcon.AppendBulk(w.Buf, b) }

// BulkString writes a bulk string.
func (w *Writer) BulkString(s string) { w.Buf = redcon.AppendBulkString(w.Buf, s) }

// BulkOrNull writes a bulk string, or null for a nil slice.
func (w *Writer) BulkOrNull(b []byte) {
	if b == nil {
		w.Null()
	} else {
		w.Bulk(b)
	}
}

// Strings writes an array of bulk strings.
func (w *Writer) Strings(list []string) {
	w.Array(len(list))
	w.BulkStrings(list...)
}

// BulkStrings writes bulk strings as parts of an aggregate that has begun.
func (w *Writer) BulkStrings(list ...string) {
	for _, s := range list {
		w.BulkString(s)
	}
}

// Lines writes an array of simple strings, such as the reply to HELP.
func (w *Writer) Lines(lines ...string) {
	w.Array(len(lines))
	for _, line := range lines {
		w.Status(line)
	}
}

// Verbatim writes a text for people, such as the reply to INFO.
func (w *Writer) Verbatim(text string) {
	if !w.RESP3 {
		w.BulkString(text)
		return
	}
	w.header('=', len("txt:")+len(text))
	w.Buf = append(append(append(w.Buf, "txt:"...), text...), "\r\n"...)
}

// Null writes null in the place of a string.
func (w *Writer) Null() { w.null("$-1\r\n") }

// NullArray writes null in the place of an array.
func (w *Writer) NullArray() { w.null("*-1\r\n") }

func (w *Writer) null(text string) {
	if w.RESP3 {
		text = "_\r\n"
	}
	w.Buf = append(w.Buf, text...)
}

// Double writes a floating-point number with 17 digits, as Redis 7.0 does.
func (w *Writer) Double(f float64) {
	var buffer [32]byte
	text := buffer[:0]
	switch {
	case math.IsInf(f, 1):
		text = append(text, "inf"...)
	case math.IsInf(f, -1):
		text = append(text, "-inf"...)
	case math.IsNaN(f):
		text = append(text, "nan"...)
	default:
		text = strconv.AppendFloat(text, f, 'g', 17, 64)
	}
	if w.RESP3 {
		w.Buf = append(append(append(w.Buf, ','), text...), "\r\n"...)
	} else {
		w.Bulk(text)
	}
}

// Array begins an array of n replies.
func (w *Writer) Array(n int) { w.Buf = redcon.AppendArray(w.Buf, n) }

// Map begins a map of n keys, each followed by its value.
func (w *Writer) Map(n int) { w.aggregate('%', n, 2*n) }

// Set begins a set of n replies.
func (w *Writer) Set(n int) { w.aggregate('~', n, n) }

// Push begins a message of n parts that answers no command.
func (w *Writer) Push(n int) { w.aggregate('>', n, n) }

func (w *Writer) aggregate(kind byte, n, asArray int) {
	if w.RESP3 {
		w.header(kind, n)
	} else {
		w.Array(asArray)
	}
}

func (w *Writer) header(kind byte, n int) {
	w.Buf = append(strconv.AppendInt(append(w.Buf, kind), int64(n), 10), "\r\n"...)
}
