package journal

import (
	"errors"
	"io"

	"github.com/cespare/xxhash/v2"
)

// checkedBlocks is how many blocks of maxBatch bytes are read ahead of the state machine.
const checkedBlocks = 4

// checkedReader reads and hashes a checkpoint in a goroutine, so that the disk and a second
// processor work while the state is built. It ends with errDamaged if the sum is wrong. It must be
// read to its end, which comes early after an interruption.
type checkedReader struct {
	full, free  chan []byte
	block, rest []byte
	end         error // set before full is closed
}

func newCheckedReader(file io.ReaderAt, footer checkpointFooter, interruption func() error) *checkedReader {
	c := &checkedReader{full: make(chan []byte, checkedBlocks), free: make(chan []byte, checkedBlocks), end: errDamaged}
	for range checkedBlocks {
		c.free <- make([]byte, min(maxBatch, footer.Length))
	}
	go func() {
		defer close(c.full)
		sum := xxhash.New()
		for at := uint64(0); at < footer.Length; at += maxBatch {
			if err := interruption(); err != nil {
				c.end = err
				return
			}
			block := (<-c.free)[:min(maxBatch, footer.Length-at)]
			if n, _ := file.ReadAt(block, int64(at)); n < len(block) {
				return
			}
			_, _ = sum.Write(block)
			c.full <- block
		}
		if sum.Sum64() == footer.Sum {
			c.end = io.EOF
		}
	}()
	return c
}

func (c *checkedReader) Read(p []byte) (int, error) {
	if len(c.rest) == 0 && !c.next() {
		return 0, c.end
	}
	n := copy(p, c.rest)
	c.rest = c.rest[n:]
	return n, nil
}

func (c *checkedReader) next() (more bool) {
	if c.block != nil {
		c.free <- c.block
	}
	c.block, more = <-c.full
	c.rest = c.block
	return more
}

// intact skips to the end, and reports whether the sum is right.
func (c *checkedReader) intact() bool {
	for c.next() {
		continue
	}
	return errors.Is(c.end, io.EOF)
}
