package move

import (
	"slices"

	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/mvcc"
	"github.com/anodekv/anode/txn/slots"
)

const (
	// bytesPerKey is what a key counts beyond its size. It bounds the time to load a batch.
	bytesPerKey = 256
	// maxVisits bounds the keys that one batch looks at, those of other slots included.
	maxVisits = 1 << 14
	// maxRepeats is after how many batches of written keys the walk gets one.
	maxRepeats = 3
)

// Written is a key that was written or deleted.
type Written struct {
	Key        string
	ValueBytes int
}

func (w Written) size() int64 { return int64(bytesPerKey + len(w.Key) + w.ValueBytes) }

// Touches reports whether work has a key in some slots, or a range, which can cover any slot.
func Touches(w *txn.Work, set slots.Set) bool {
	return len(w.Ranges) > 0 && len(set) > 0 ||
		slices.ContainsFunc(w.Writes, func(x txn.Write) bool { return set.HasKey(x.Key) }) ||
		slices.ContainsFunc(w.Reads, func(x txn.Read) bool { return set.HasKey(x.Key) })
}

// Copy makes the batches of one attempt, in the memory of the source's leader. It walks the store
// once, and sends a key again if it was written after its batch. The zero value has sent nothing.
//
// Invariant: the batches so far have the newest version of each key before next, except for those
// in queue.
type Copy struct {
	next    string
	walked  bool // next is after all keys
	queue   []Written
	queued  map[string]bool
	backlog int64
	repeats int // batches since the walk went on
}

// Note takes the keys of the slots that an entry has written.
func (c *Copy) Note(written []Written) {
	for _, w := range written {
		if (c.walked || w.Key < c.next) && !c.queued[w.Key] {
			if c.queued == nil {
				c.queued = map[string]bool{}
			}
			c.queue, c.queued[w.Key], c.backlog = append(c.queue, w), true, c.backlog+w.size()
		}
	}
}

// Walked reports whether each key has been in a batch.
func (c *Copy) Walked() bool { return c.walked }

// Backlog returns about how many bytes have to be sent again. It is 0 only if there are none.
func (c *Copy) Backlog() int64 { return c.backlog }

// Batch returns the next keys: about so many bytes, and at most one value more. They are valid
// until the store changes.
func (c *Copy) Batch(store *mvcc.Reader, set slots.Set, bytes int64) (keys []Key) {
	room := bytes
	add := func(key []byte, v *mvcc.Version) {
		keys = append(keys, Key{key, v.Value, v.Deleted, v.Time, v.Expires, v.Steady != 0})
		room -= int64(bytesPerKey + len(key) + len(v.Value))
	}
	for len(c.queue) > 0 && room > 0 && (c.walked || c.repeats < maxRepeats) {
		w, key := c.queue[0], []byte(c.queue[0].Key)
		c.queue, c.backlog = c.queue[1:], c.backlog-w.size()
		delete(c.queued, w.Key)
		v, found := store.Latest(key)
		v.Deleted = v.Deleted || !found
		add(key, &v)
	}
	if c.repeats++; c.walked || room <= 0 {
		return keys
	}
	c.repeats = 0
	visits := 0
	for key, v := range store.Walk([]byte(c.next), nil, mvcc.Now, false) {
		if visits++; visits > maxVisits || room <= 0 {
			c.next = string(key)
			return keys
		}
		if !v.Deleted && set.HasKey(key) {
			add(key, &v)
		}
	}
	c.walked = true
	return keys
}

// BufferFor returns room to encode a batch. A buffer that grows would leave several times as much
// garbage, whose collection takes the longer the larger the shard is.
func BufferFor(keys []Key) []byte {
	const headBytes, fieldBytes = 1024, 32
	size := headBytes
	for i := range keys {
		size += fieldBytes + len(keys[i].Key) + len(keys[i].Value)
	}
	return make([]byte, 0, size)
}
