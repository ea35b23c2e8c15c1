package redis

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"sync/atomic"

	"github.com/tidwall/redcon"
)

const (
	// maxInput bounds one command, and what a client sends while it is blocked. The largest
	// transaction fits.
	maxInput = 9 << 20
	// maxInputBeforeAuth bounds a command of a client that has not shown the password.
	maxInputBeforeAuth = 4 << 10
	// maxInline bounds a command that is a line of text. For each word, redcon allocates as much as
	// the rest of the line.
	maxInline = 4 << 10
	// maxArgs bounds the arguments of a command, which take 24 bytes each.
	maxArgs = 1 << 18
	// maxHeader is more than the length of any valid line with a count or a length.
	maxHeader = 32
	// firstBuffer is the first size of an input buffer. A buffer that is larger than keptBuffer is
	// dropped when it is empty.
	firstBuffer = 1 << 10
	keptBuffer  = 64 << 10
)

var (
	errCount  = errors.New("invalid multibulk length")
	errLength = errors.New("invalid bulk length")
	errInline = errors.New("too big inline request")
	errQuotes = errors.New("unbalanced quotes in request")
)

// input holds the bytes that a connection has received and not parsed.
//
// It measures each command before redcon parses it. redcon has no limits, trusts the lengths in a
// command, and parses an incomplete command from its beginning each time.
type input struct {
	buf   []byte
	start int // of the next command
	// The first measured bytes of the next command are valid, and missing arguments follow them.
	measured, missing int
	args              [][]byte     // memory for the results of next
	received          atomic.Int64 // bytes, for INFO
}

// fill receives more bytes. The results of next are invalid afterwards.
func (in *input) fill(r io.Reader, limit int) error {
	rest, size := in.buf[in.start:], cap(in.buf)
	switch {
	case len(rest) >= limit:
		return tooLong(limit)
	case len(rest) == 0 && size > keptBuffer:
		size = keptBuffer
	case len(in.buf) == size && (size < keptBuffer || in.start == 0):
		size = min(max(2*size, firstBuffer), limit)
	}
	if size != cap(in.buf) {
		in.buf, in.args = append(make([]byte, 0, size), rest...), nil
	} else if in.start > 0 {
		in.buf = append(in.buf[:0], rest...)
	}
	in.start, in.args = 0, in.args[:0]
	n, err := r.Read(in.buf[len(in.buf):size])
	in.buf = in.buf[:len(in.buf)+n]
	in.received.Add(int64(n))
	return err
}

func tooLong(limit int) error {
	if limit == maxInputBeforeAuth {
		return fmt.Errorf("an unauthenticated command has more than %d bytes", limit)
	}
	return fmt.Errorf("%w: a command has more than %d bytes", errLength, limit)
}

// next returns the next command, or nil if it is incomplete. It skips empty commands.
func (in *input) next(limit int) ([][]byte, error) {
	for in.start < len(in.buf) {
		rest := in.buf[in.start:]
		size, err := in.measure(rest, limit)
		if size == 0 {
			return nil, err
		}
		in.start, in.measured = in.start+size, 0
		if args, err := in.parse(rest[:size]); err != nil || len(args) > 0 {
			return args, err
		}
	}
	return nil, nil
}

func (in *input) parse(b []byte) ([][]byte, error) {
	if bytes.HasPrefix(b, []byte("*-")) {
		return nil, nil
	}
	const usualArgs = 8
	if cap(in.args)-len(in.args) < usualArgs {
		in.args = make([][]byte, 0, min(2*cap(in.args)+usualArgs, maxBatch*usualArgs))
	}
	free := in.args[len(in.args):]
	_, args, kind, _, err := redcon.ReadNextCommand(b, free)
	switch {
	case err != nil && kind == redcon.Telnet:
		return nil, errQuotes
	case err != nil:
		return nil, errLength
	case kind == redcon.Telnet:
		return cloneArgs(args), nil // see maxInline
	case len(args) <= cap(free):
		in.args = in.args[:len(in.args)+len(args)]
	}
	for i, arg := range args {
		args[i] = arg[:len(arg):len(arg)] // so that append cannot overwrite the next one
	}
	return args[:len(args):len(args)], nil
}

// measure returns the size of the command at the beginning of b, or 0 if it is incomplete.
func (in *input) measure(b []byte, limit int) (int, error) {
	if b[0] != '*' {
		return measureInline(b)
	}
	if in.measured == 0 {
		count, size, ok := header(b)
		if !ok || count > maxArgs {
			return 0, errCount
		}
		in.measured, in.missing = size, count
	}
	for ; in.missing > 0; in.missing-- {
		rest := b[in.measured:]
		if len(rest) > 0 && rest[0] != '$' {
			return 0, fmt.Errorf("expected '$', got %q", rest[0])
		}
		length, size, ok := header(rest)
		switch {
		case !ok || length < 0:
			return 0, errLength
		case length > limit-in.measured-size-2:
			return 0, tooLong(limit)
		case size == 0 || len(rest) < size+length+2:
			return 0, nil
		}
		in.measured += size + length + 2
	}
	return in.measured, nil
}

func measureInline(b []byte) (int, error) {
	size := bytes.IndexByte(b[:min(len(b), maxInline)], '\n') + 1
	switch {
	case b[0] == '$': // redcon would take it for the protocol of another database
		return 0, errors.New("expected '*', got '$'")
	case size == 0 && len(b) >= maxInline:
		return 0, errInline
	}
	return size, nil
}

// header reads a line such as "$5\r\n". size is 0 if the line is incomplete.
func header(b []byte) (n, size int, ok bool) {
	end := bytes.IndexByte(b[:min(len(b), maxHeader)], '\n')
	if end < 0 {
		return 0, 0, len(b) < maxHeader
	}
	if b[end-1] != '\r' {
		return 0, 0, false
	}
	n, err := strconv.Atoi(string(b[1 : end-1]))
	return n, end + 1, err == nil
}

func cloneArgs(args [][]byte) [][]byte {
	all, copies := bytes.Join(args, nil), make([][]byte, len(args))
	for i, arg := range args {
		copies[i], all = all[:len(arg):len(arg)], all[len(arg):]
	}
	return copies
}
