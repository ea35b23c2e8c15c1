package redis

import (
	"bytes"
	"errors"
	"fmt"
)

// Commands that are valid, but too large for a server.
var (
	errManyBytes = fmt.Errorf("command exceeds maximum allowed size (%d bytes)", maxInput)
	errManyArgs  = fmt.Errorf("command exceeds maximum allowed number of arguments (%d)", maxArgs)
)

// skipped is a command that the input drops as it arrives. At its end it is the error of
// [input.next], and the connection goes on.
type skipped struct {
	why   error
	name  []byte // nil if it is long
	args  int    // that have begun
	bytes int    // that are left of the last of those
}

func (s *skipped) Error() string { return s.why.Error() }

// skip begins to drop the next command. Its count of arguments has arrived.
func (in *input) skip(why error) {
	_, size, _ := header(in.buf[in.start:])
	in.start, in.measured, in.skipping = in.start+size, 0, &skipped{why: why}
}

// drop drops what has arrived of a skipped command. It returns nil if more is to come.
func (in *input) drop() error {
	for s := in.skipping; ; s.args++ {
		n := min(s.bytes, len(in.buf)-in.start)
		if in.start, s.bytes = in.start+n, s.bytes-n; s.bytes > 0 {
			return nil
		}
		if s.args == in.count {
			in.skipping = nil
			return s
		}
		rest := in.buf[in.start:]
		length, size, err := bulkHeader(rest)
		if size == 0 {
			return err
		}
		if s.args == 0 && length <= maxHeader {
			if len(rest) < size+length {
				return nil
			}
			s.name = bytes.Clone(rest[size : size+length])
		}
		in.start, s.bytes = in.start+size, length+2
	}
}

// refuseInput answers an error of the input. Only a skipped command leaves the connection open.
func (c *conn) refuseInput(err error) {
	s, ok := errors.AsType[*skipped](err)
	if !ok {
		c.refuse("ERR Protocol error: " + err.Error())
		c.end()
		return
	}
	if c.refuse(errorReply(s.why)); c.multi == nil && lower(s.name) == "watch" {
		c.failWatch()
	}
}
