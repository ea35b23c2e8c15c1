package participant

import (
	"bytes"

	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/changelog"
	"github.com/anodekv/anode/txn/mvcc"
	"github.com/anodekv/anode/txn/topology"
)

// write applies the writes of a commit to the store, and adds them to the history. vote is the time
// of this shard's vote. expired means that they delete keys whose time has come. parts are the
// result of [Reader.partsOf], and sums is the number of the additions that the writes came from.
func (s *State) write(writes []txn.Write, parts txn.Parts, sums int, at txn.Position, vote txn.Timestamp, stamp txn.Stamp, expired bool) {
	s.store.Retain(min(s.history.FirstShared(), at.Op)) // an empty history is about to share values
	last := lastWrites(writes, parts, sums)
	for i := range writes {
		w := &writes[i]
		c := txn.Change{Stamp: stamp, Key: w.Key, Deleted: w.Delete, Expired: expired}
		c.Versioned = !w.Delete && (last == nil || last[string(w.Key)] == i)
		if len(parts) > 0 {
			c.Stamp = stamp.OfPart(parts[i])
		}
		switch {
		case w.Delete:
			s.store.Delete(w.Key, at, stamp.Time)
		case w.Expiry == 0:
			s.store.Put(w.Key, w.Value, at, stamp.Time)
			c.Value = w.Value
		default:
			c.Value, c.Expires = w.Value, s.putExpiring(w, at, vote, stamp.Time)
		}
		if len(c.Value) >= mvcc.RetainedBytes { // the history shares the store's copy
			stored, _ := s.store.Latest(w.Key)
			c.Value = stored.Value
		}
		s.history.Add(at.Op, &c)
	}
	s.store.Retain(s.history.FirstShared())
	if s.own.Out.Number != 0 {
		s.own.noteWrites(at.Op, writes)
	}
}

// partsOf returns the parts of a command if they count, and otherwise nil. Leaders refuse the other
// ones, but a new leader logs recorded proposals unchecked. The level at the vote decides, because
// a replica of an older version has not kept the parts for the commit.
func (r *Reader) partsOf(parts txn.Parts, writes []txn.Write) txn.Parts {
	if len(parts) == 0 || meaning(r.level).ignoresParts() || !parts.Fit(len(writes)) {
		return nil
	}
	return parts
}

// follow moves the clock past a time that a client has seen, and returns the clock. It ignores a
// time that is too far ahead, see [Reader.Reach].
func (s *State) follow(seen txn.Timestamp) txn.Timestamp {
	if seen >= s.clock && !meaning(s.level).lacksExpiry() && seen < s.Reach(s.proposed) {
		s.clock = seen + 1
	}
	return s.clock
}

// Resolution is the resolved timestamp of some keys: the time up to which all of their changes are
// applied. Later commands get times after the clock, and a prepared transaction cannot commit
// before its vote.
type Resolution struct {
	Time txn.Timestamp
	// Locked is a key whose writer keeps Time before the clock, or nil. It is valid until the next
	// op.
	Locked []byte
}

// keepBefore takes a prepared write into account. The order of the calls does not matter.
func (x *Resolution) keepBefore(vote txn.Timestamp, key []byte) {
	if vote-1 < x.Time || vote-1 == x.Time && bytes.Compare(key, x.Locked) < 0 {
		x.Time, x.Locked = vote-1, key
	}
}

// Resolve returns the resolution of all keys. It looks at all prepared transactions.
func (r *Reader) Resolve() Resolution {
	x := Resolution{Time: r.clock}
	for id, work := range r.locks.All() {
		if len(work.Writes) > 0 {
			x.keepBefore(r.find(id).time, work.Writes[0].Key)
		}
	}
	return x
}

// ResolveIn returns the resolution of selected keys. It looks only at their locks.
func (r Locks) ResolveIn(s *txn.Selection) Resolution {
	x := Resolution{Time: r.clock}
	if s.Exact {
		if id, locked := r.locks.Writer(s.Prefix); locked && s.Covers(s.Prefix) {
			x.keepBefore(r.find(id).time, s.Prefix)
		}
		return x
	}
	start := s.Prefix
	if firstOpen := []byte{topology.ReservedByte + 1}; !s.Reserved && bytes.Compare(start, firstOpen) < 0 {
		start = firstOpen
	}
	for key, id := range r.locks.Writes(start, nil, false) {
		if !s.Covers(key) {
			break
		}
		x.keepBefore(r.find(id).time, key)
	}
	return x
}

// SetHistoryBytes replaces [Config.HistoryBytes] by a positive number.
func (s *State) SetHistoryBytes(limit int64) { s.history.SetLimit(limit) }

// History returns the latest changes. The caller must only read it.
func (r *Reader) History() *changelog.History { return r.history }
