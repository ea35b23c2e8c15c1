package command

import (
	"math/rand/v2"
	"sync"
)

const (
	// A cursor has 53 bits, because clients in JavaScript keep it in a float.
	serverBits = 26
	serialBits = 27
	serialMask = 1<<serialBits - 1
	// maxCursorBytes bounds the memory of the cursors. The oldest ones are forgotten.
	maxCursorBytes = 16 << 20
)

// cursors remembers where each SCAN goes on. A key does not fit into a cursor, so a cursor consists
// of a random number for the server and a serial number.
type cursors struct {
	server uint64 // not 0

	mu    sync.Mutex
	first uint64 // the serial number of keys[0]
	keys  []string
	bytes int
}

func newCursors() *cursors { return &cursors{server: 1 + rand.Uint64N(1<<serverBits-1)} }

// add returns a cursor for the scan that goes on at a key.
func (t *cursors) add(key string) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	serial := t.first + uint64(len(t.keys))
	t.keys, t.bytes = append(t.keys, key), t.bytes+len(key)+itemBytes
	for t.bytes > maxCursorBytes {
		t.bytes -= len(t.keys[0]) + itemBytes
		t.keys[0] = ""
		t.keys, t.first = t.keys[1:], t.first+1
	}
	return t.server<<serialBits | serial&serialMask
}

// key returns the key at which a scan goes on. An unknown cursor must be an error. Otherwise the
// scan would miss keys and look complete.
func (t *cursors) key(cursor uint64) string {
	if cursor == 0 {
		return ""
	}
	if cursor>>serialBits != t.server {
		fail("ERR invalid cursor: it is from another server or from before a restart; begin again with 0")
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	i := (cursor - t.first) & serialMask
	if i >= uint64(len(t.keys)) {
		fail("ERR invalid cursor: it is too old; begin again with 0")
	}
	return t.keys[i]
}
