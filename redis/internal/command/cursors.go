package command

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/redis/internal/encoding"
)

const (
	// A cursor has 53 bits, because clients in JavaScript keep it in a float.
	serverBits = 26
	serialBits = 27
	serialMask = 1<<serialBits - 1
	// maxCursorBytes bounds the cursors of one server, in its memory and in the cluster. Each
	// counts cursorBytes more than its key. The oldest ones are forgotten.
	maxCursorBytes = 32 << 20
	cursorBytes    = 256
	// cursorTTL is how long the cluster keeps a cursor. It removes those of servers that have gone.
	cursorTTL = time.Hour
)

// cursors remembers where each SCAN goes on. A key does not fit into a cursor, so a cursor consists
// of a random number for the server and a serial number. The cluster has a copy for other servers.
type cursors struct {
	server   uint64 // not 0
	maxBytes int    // maxCursorBytes, except in tests

	mu    sync.Mutex
	first uint64 // the serial number of keys[0]
	keys  []string
	bytes int
}

// newCursors begins with a random serial number, in case two servers draw the same number.
func newCursors() *cursors {
	return &cursors{server: 1 + rand.Uint64N(1<<serverBits-1), first: rand.Uint64N(serialMask), maxBytes: maxCursorBytes}
}

// add returns a cursor for the scan that goes on at a key, and the cursors that have made room.
func (t *cursors) add(key string) (cursor uint64, forgotten []uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	cursor = t.cursor(t.first + uint64(len(t.keys)))
	t.keys, t.bytes = append(t.keys, key), t.bytes+len(key)+cursorBytes
	for t.bytes > t.maxBytes {
		forgotten = append(forgotten, t.cursor(t.first))
		t.bytes -= len(t.keys[0]) + cursorBytes
		t.keys[0] = ""
		t.keys, t.first = t.keys[1:], t.first+1
	}
	return cursor, forgotten
}

func (t *cursors) cursor(serial uint64) uint64 { return t.server<<serialBits | serial&serialMask }

// key returns the key at which a scan goes on, if this server knows the cursor.
func (t *cursors) key(cursor uint64) (key string, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if i := (cursor - t.first) & serialMask; cursor>>serialBits == t.server && i < uint64(len(t.keys)) {
		return t.keys[i], true
	}
	return "", false
}

// cursorKey returns the key of a cursor's copy. Those of one server share a shard.
func cursorKey(cursor uint64) string {
	return encoding.Reserved('l', "cursors "+strconv.FormatUint(cursor>>serialBits, 16)) + strconv.FormatUint(cursor&serialMask, 16)
}

// newCursor returns a cursor that every server accepts. It stores the copy in a transaction of its
// own, because that of the command may be read-only.
func (c *call) newCursor(key string) uint64 {
	cursor, forgotten := c.store.cursors.add(key)
	err := c.store.db.Update(c.ctx, func(ctx context.Context, tx *client.Txn) error {
		for _, old := range forgotten {
			if err := tx.Delete(ctx, cursorKey(old)); err != nil {
				return err
			}
		}
		return tx.Put(ctx, cursorKey(cursor), []byte(key), client.WithTTL(cursorTTL))
	})
	// A full shard refuses the copy, and its users need SCAN to make room. An unknown outcome says
	// nothing about the command. In both cases the cursor works here, and is an error elsewhere.
	if !errors.Is(err, client.ErrOverloaded) && !errors.Is(err, client.ErrOutcomeUnknown) {
		check(err)
	}
	return cursor
}

// position returns the key at which a scan goes on. An unknown cursor must be an error. Otherwise
// the scan would miss keys and look complete.
func (c *call) position(cursor uint64) string {
	if key, ok := c.store.cursors.key(cursor); ok || cursor == 0 {
		return key
	}
	key, err := c.store.db.Get(c.ctx, cursorKey(cursor))
	if errors.Is(err, client.ErrNotFound) {
		fail("ERR invalid cursor: it is too old, or no server has stored it; begin again with 0")
	}
	check(err)
	return string(key)
}
