package participant

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/codec"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/changelog"
	"github.com/anodekv/anode/txn/mvcc"
	"github.com/anodekv/anode/txn/topology"
)

// ErrSnapshot means that bytes are not a complete snapshot of a shard's state.
var ErrSnapshot = errors.New("participant: malformed snapshot")

// Snapshot is the complete state of a shard after one op. The state can change meanwhile: it shares
// the store's tree until one side writes, and copies a session when it first changes it after the
// snapshot was taken (see copyOnWrite).
//
// A snapshot is read as a stream of items, in pieces of any size. Each piece comes with a cursor
// for the next one. The stream can be continued from a cursor at any time and any number of times,
// so that the sender needs to keep only the snapshot. An item that does not fit into a piece is
// continued in the next one.
type Snapshot struct {
	op       wire.Op
	head     snapshotHead
	store    *mvcc.Reader
	of       *mvcc.Store
	sessions sessionOrder
	changes  []changelog.Block
	users    []*perm.Record
	cut      cutItems
	passed   snapshotCursor // see Passed
	// piece is the memory of the last piece.
	piece []byte
	// shard and keys are for the verifier.
	shard    wire.ShardID
	keys     topology.Map
	verifier verifier
}

// Snapshot returns a snapshot of the present state. It costs one pointer per user, a little per
// block of the history, and nothing per key or session.
func (s *State) Snapshot() *Snapshot {
	s.snapshots++
	n := &Snapshot{op: s.applied, store: s.store.Snapshot(), of: s.store, sessions: s.sessionOrder.snapshot()}
	n.shard, n.keys = s.shard, s.decoder.keys
	n.head, n.users = s.snapshotHead(), slices.Collect(s.users.All())
	if !meaning(s.level).lacksExpiry() {
		n.head.History, n.changes = s.history.Snapshot()
	}
	return n
}

// Op returns the last op that the snapshot contains.
func (n *Snapshot) Op() wire.Op { return n.op }

// Release says that nobody reads the snapshot any more, so that the state need not copy what they
// share. It is called where the state is changed.
func (n *Snapshot) Release() { n.of.Release(n.store) }

// copyOnWrite must be called before a client's session or one of its records is changed. It copies
// them if a snapshot uses them.
func (s *State) copyOnWrite(client txn.ClientID) {
	if of := s.sessions[client]; of != nil && of.copied != s.snapshots {
		s.setSession(of.clone(s.snapshots))
	}
}

func (s *session) clone(snapshots uint64) *session {
	c := *s
	c.copied = snapshots
	c.records = make([]*record, len(s.records))
	for i, r := range s.records {
		copied := *r
		c.records[i] = &copied
	}
	return &c
}

// Passed says that the stream is never read again before a cursor. So the state frees what it has
// kept there. It is called where the state is changed.
func (n *Snapshot) Passed(cursor []byte) {
	switch from, err := parseCursor(cursor); {
	case err != nil, n.hasPassed(&from):
	case from.Section == sectionVersions && len(from.Key) > 0:
		n.passed = snapshotCursor{Section: sectionVersions, Key: bytes.Clone(from.Key)}
		n.of.Passed(n.store, from.Key)
	case from.Section > sectionVersions:
		n.passed = snapshotCursor{Section: sectionSessions}
		n.of.Passed(n.store, nil)
	}
}

// errPassed means that a part of a snapshot is no longer in memory.
var errPassed = errors.New("participant: the snapshot has passed the cursor")

func (n *Snapshot) hasPassed(c *snapshotCursor) bool {
	return c.Section < n.passed.Section || c.Section == n.passed.Section && bytes.Compare(c.Key, n.passed.Key) < 0
}

// Piece returns about budget bytes of the stream from a cursor on, and the cursor of the next
// piece. An empty cursor is the beginning of the stream. It fails for a cursor that does not come
// from Piece, or that was passed. The next call overwrites the bytes.
func (n *Snapshot) Piece(cursor []byte, budget int) (data, next []byte, last bool, err error) {
	from, err := parseCursor(cursor)
	if err == nil && n.hasPassed(&from) {
		err = errPassed
	}
	if err != nil {
		return nil, nil, false, err
	}
	w := snapshotWriter{budget: budget, skip: int(from.Skip), cut: &n.cut, data: n.piece[:0]}
	all := n.write(&w, from)
	n.piece = w.data
	if all {
		return w.data, nil, true, nil
	}
	return w.data, wire.AppendValue(nil, &w.next), false, nil
}

// write writes the items from a cursor on. It reports whether it reached the end of the snapshot.
func (n *Snapshot) write(w *snapshotWriter, from snapshotCursor) bool {
	switch from.Section {
	case sectionHead:
		if !w.item(from, func() any { return &n.head }) {
			return false
		}
		from = snapshotCursor{Section: sectionVersions}
		fallthrough
	case sectionVersions:
		if !n.writeVersions(w, from) {
			return false
		}
		from = snapshotCursor{Section: sectionSessions}
		fallthrough
	case sectionSessions:
		if !n.writeSessions(w, from) {
			return false
		}
		from = snapshotCursor{Section: sectionChanges}
		fallthrough
	case sectionChanges:
		if !n.writeChanges(w, from) {
			return false
		}
		from = snapshotCursor{Section: sectionUsers}
		fallthrough
	default:
		return n.writeUsers(w, from)
	}
}

func (n *Snapshot) writeUsers(w *snapshotWriter, from snapshotCursor) bool {
	for i := from.Index; i < uint32(len(n.users)); i++ {
		if !w.item(snapshotCursor{Section: sectionUsers, Index: i}, func() any { return n.users[i] }) {
			return false
		}
	}
	return true
}

func (n *Snapshot) writeChanges(w *snapshotWriter, from snapshotCursor) bool {
	for i := from.Index; i < uint32(len(n.changes)); i++ {
		if !w.item(snapshotCursor{Section: sectionChanges, Index: i}, func() any { return &n.changes[i] }) {
			return false
		}
	}
	return true
}

func (n *Snapshot) writeVersions(w *snapshotWriter, from snapshotCursor) bool {
	room := true
	n.store.VersionsFrom(from.Key, int(from.Index), func(key []byte, index int, v *mvcc.Version) bool {
		w.version = snapshotVersion{key, v.At.Op, v.At.Index, v.Time, v.Deleted, v.Value, v.StoredExpiry()}
		if !w.wholeVersion() {
			at := snapshotCursor{Section: sectionVersions, Key: key, Index: uint32(index)}
			room = w.item(at, func() any { return &w.version })
		}
		return room
	})
	return room
}

// writeSessions writes each session, followed by its records. Index 0 is the session.
func (n *Snapshot) writeSessions(w *snapshotWriter, from snapshotCursor) bool {
	first := int(from.Index)
	for s := range n.sessions.from(from.Client) {
		for i := first; i <= len(s.records); i++ {
			at := snapshotCursor{Section: sectionSessions, Client: s.client, Index: uint32(i)}
			item := func() any { return s.item() }
			if i > 0 {
				item = func() any { return s.records[i-1].item() }
			}
			if !w.item(at, item) {
				return false
			}
		}
		first = 0
	}
	return true
}

// snapshotWriter writes items until a piece is full.
type snapshotWriter struct {
	budget  int
	skip    int // bytes of the first item that earlier pieces contain
	data    []byte
	scratch []byte          // for one item
	version snapshotVersion // reused, because most items are versions
	next    snapshotCursor
	cut     *cutItems
}

// cutItem is the encoded item at a cursor.
type cutItem struct {
	at   snapshotCursor
	body []byte
}

// cutItems are the items in which the last pieces ended, the latest first. So a long item is not
// encoded for each of its pieces, also if several receivers take turns.
type cutItems [4]cutItem

func (c *cutItems) index(at *snapshotCursor) int {
	return slices.IndexFunc(c[:], func(k cutItem) bool {
		return k.at.Section == at.Section && k.at.Client == at.Client && k.at.Index == at.Index && bytes.Equal(k.at.Key, at.Key)
	})
}

// take removes the item at a cursor and returns it, or returns nil.
func (c *cutItems) take(at *snapshotCursor) (body []byte) {
	if i := c.index(at); i >= 0 {
		body = c[i].body
		_ = slices.Delete(c[:], i, i+1) // it clears the last one
	}
	return body
}

func (c *cutItems) put(item cutItem) {
	copy(c[1:], c[:])
	c[0] = item
}

// wholeVersion writes w.version if it certainly fits, and reports whether it did. It writes the
// same bytes as item, without the work for items that are cut.
func (w *snapshotWriter) wholeVersion() bool {
	const overhead = 64 // more than the length, the kind and the encoding take
	v := &w.version
	if w.skip > 0 || len(w.data)+len(v.Key)+len(v.Value)+overhead > w.budget {
		return false
	}
	w.scratch = v.fields(codec.To(append(w.scratch[:0], itemVersion)))
	w.data = append(binary.AppendUvarint(w.data, uint64(len(w.scratch))), w.scratch...)
	return true
}

// item writes the item at a cursor, or as much of it as fits. It reports whether there is room for
// more.
func (w *snapshotWriter) item(at snapshotCursor, encode func() any) bool {
	if len(w.data) >= w.budget {
		w.next = at
		return false
	}
	body := w.cut.take(&at)
	if body == nil || w.skip == 0 {
		body = appendItem(w.scratch[:0], encode())
		w.scratch = body
	}
	var length [binary.MaxVarintLen64]byte
	head := length[:binary.PutUvarint(length[:], uint64(len(body)))]
	size := len(head) + len(body)
	skip := min(w.skip, size)
	w.skip = 0
	end := min(size, skip+w.budget-len(w.data))
	w.data = appendPart(w.data, head, body, skip, end)
	if end < size {
		w.cut.put(cutItem{at, body})
		at.Skip = uint32(end)
		w.next = at
		return false
	}
	return true
}

// appendPart appends the bytes from start to end of head and body, one after the other.
func appendPart(dst, head, body []byte, start, end int) []byte {
	n := len(head)
	if start < n {
		dst = append(dst, head[start:min(end, n)]...)
	}
	if end > n {
		dst = append(dst, body[max(start-n, 0):end-n]...)
	}
	return dst
}

// SnapshotBytes returns about how long the stream of a snapshot of the present state is.
func (r *Reader) SnapshotBytes() int64 {
	const perVersion, perRecord = 32, 64 // for the position, the time and the encoding
	s := r.store.Stats()
	return s.Bytes + int64(s.Versions)*perVersion + int64(r.records)*perRecord +
		int64(r.locks.Size().Memory()) + r.history.Bytes()
}
