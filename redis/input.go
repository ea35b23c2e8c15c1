package redis

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"sync/atomic"

	"github.com/tidwall/redcon"

	"github.com/anodekv/anode/redis/internal/budget"
)

const (
	// maxInput bounds one command. The largest transaction fits.
	maxInput = 48 << 20
	// maxBulk is the length above which Redis takes an argument for an error of the protocol.
	maxBulk = 512 << 20
	// maxInputBeforeAuth bounds a command of a client that has not shown the password.
	maxInputBeforeAuth = 4 << 10
	// maxInline bounds a command that is a line of text. For each word, redcon allocates as much as
	// the rest of the line.
	maxInline = 4 << 10
	// maxArgs bounds the arguments of a command, which take sliceBytes each.
	maxArgs    = 1 << 20
	sliceBytes = 24
	// A command with more than fewArgs arguments needs room in the budget before it is parsed.
	fewArgs = 64
	// maxHeader is more than the length of any valid line with a count or a length.
	maxHeader = 32
	// firstBuffer is the first size of an input buffer. A buffer that is larger than keptBuffer
	// shrinks when it is empty.
	firstBuffer = 1 << 10
	keptBuffer  = 64 << 10
)

var (
	errCount  = errors.New("invalid multibulk length")
	errLength = errors.New("invalid bulk length")
	errInline = errors.New("too big inline request")
	errQuotes = errors.New("unbalanced quotes in request")

	errBeforeAuth = fmt.Errorf("an unauthenticated command has more than %d bytes", maxInputBeforeAuth)
)

// input holds the bytes that a connection has received and not parsed.
//
// It measures each command before redcon parses it. redcon has no limits, trusts the lengths in a
// command, and parses an incomplete command from its beginning each time.
type input struct {
	buf   []byte
	start int // of the next command
	// The first measured bytes of the next command are valid, and missing of its count arguments
	// follow them.
	measured, missing, count int

	args     [][]byte // memory for the results of next
	skipping *skipped
	received atomic.Int64 // bytes, for INFO

	ahead backlog // follows buf
	// memory counts buf, and the commands that were parsed since the last fill. keep is the size
	// to which buf may grow for small commands, or 0 for keptBuffer.
	memory budget.Account
	keep   int
}

// unread returns how many bytes have arrived and are not parsed.
func (in *input) unread() int { return len(in.buf) - in.start + in.ahead.bytes }

// fill receives more bytes after next has found no command. The results of next are invalid
// afterwards.
func (in *input) fill(r io.Reader, limit int) error {
	rest, size, keep := in.buf[in.start:], cap(in.buf), cmp.Or(in.keep, keptBuffer)
	switch {
	case len(rest) >= limit && limit == maxInputBeforeAuth:
		return errBeforeAuth
	case len(rest) >= limit:
		in.skip(errManyBytes)
		return nil
	case len(rest) == 0 && size > keep:
		size = keep
	case len(in.buf) == size && (size < keep || len(rest) == size):
		size = min(max(2*size, firstBuffer), limit)
	}
	if size <= max(cap(in.buf), maxInline) {
		in.memory.Force(size)
	} else if err := in.memory.Set(size); err != nil {
		if size = cap(in.buf); len(rest) == size {
			in.skip(err)
			return nil
		}
	}
	if size != cap(in.buf) {
		in.buf, in.args = append(make([]byte, 0, size), rest...), nil
	} else if in.start > 0 {
		in.buf = append(in.buf[:0], rest...)
	}
	in.start, in.args = 0, in.args[:0]
	in.memory.Force(size + cap(in.args)*sliceBytes)
	if in.ahead.bytes > 0 {
		r = &in.ahead
	}
	n, err := r.Read(in.buf[len(in.buf):size])
	in.buf = in.buf[:len(in.buf)+n]
	in.received.Add(int64(n))
	return err
}

// next returns the next command, or nil if it is incomplete. It passes over empty commands. After
// the error [*skipped] it can go on.
func (in *input) next(limit int) ([][]byte, error) {
	for in.start < len(in.buf) && in.skipping == nil {
		rest := in.buf[in.start:]
		size, err := in.measure(rest, limit)
		switch {
		case size == 0 && !errors.Is(err, errManyBytes) && !errors.Is(err, errManyArgs):
			return nil, err
		case size == 0 && limit == maxInputBeforeAuth:
			return nil, errBeforeAuth
		case size > 0:
			err = in.hold(size)
		}
		if err != nil {
			in.skip(err)
			break
		}
		in.start, in.measured = in.start+size, 0
		if args, err := in.parse(rest[:size]); err != nil || len(args) > 0 {
			return args, err
		}
	}
	if in.skipping != nil {
		return nil, in.drop()
	}
	return nil, nil
}

// hold counts the memory for the arguments of a measured command, and for the copies of its keys.
func (in *input) hold(size int) error {
	if in.measured == 0 || in.count <= fewArgs {
		return nil
	}
	return in.memory.Add(size + 2*overhead*in.count)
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
		if !ok || count > math.MaxInt32 {
			return 0, errCount
		}
		if in.measured, in.missing, in.count = size, count, count; count > maxArgs {
			return 0, errManyArgs
		}
	}
	for ; in.missing > 0; in.missing-- {
		rest := b[in.measured:]
		length, size, err := bulkHeader(rest)
		switch {
		case err != nil:
			return 0, err
		case length > limit-in.measured-size-2:
			return 0, errManyBytes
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

// bulkHeader reads the line before an argument. size is 0 if the line is incomplete or invalid.
func bulkHeader(b []byte) (length, size int, err error) {
	if len(b) > 0 && b[0] != '$' {
		return 0, 0, fmt.Errorf("expected '$', got %q", b[0])
	}
	length, size, ok := header(b)
	if !ok || length < 0 || length > maxBulk {
		return 0, 0, errLength
	}
	return length, size, nil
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
