package participant

import (
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/changelog"
	"github.com/anodekv/anode/txn/mvcc"
)

// write applies the writes of a commit to the store, and adds them to the history. vote is the time
// of this shard's vote. expired means that they delete keys whose time has come. parts are the
// result of [Reader.partsOf].
func (s *State) write(writes []txn.Write, parts txn.Parts, at txn.Position, vote txn.Timestamp, stamp txn.Stamp, expired bool) {
	s.store.Retain(min(s.history.FirstShared(), at.Op)) // an empty history is about to share values
	for i := range writes {
		w := &writes[i]
		c := txn.Change{Stamp: stamp, Key: w.Key, Deleted: w.Delete, Expired: expired}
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

// Resolved returns the resolved timestamp: the time up to which all changes of the shard are
// applied. Later commands get times after the clock, and a prepared transaction cannot commit
// before its vote. It looks at all prepared transactions.
func (r *Reader) Resolved() txn.Timestamp {
	resolved := r.clock
	for id, work := range r.locks.All() {
		if len(work.Writes) > 0 {
			resolved = min(resolved, r.find(id).time-1)
		}
	}
	return resolved
}

// SetHistoryBytes replaces [Config.HistoryBytes] by a positive number.
func (s *State) SetHistoryBytes(limit int64) { s.history.SetLimit(limit) }

// History returns the latest changes. The caller must only read it.
func (r *Reader) History() *changelog.History { return r.history }
