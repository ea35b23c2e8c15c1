package participant

import (
	"bytes"

	"github.com/anodekv/anode/txn"
)

// The times at which reads were true. docs/design/consistent-reads.md says what clients do with
// them.

// maxChangedKeys bounds the changed keys in ranges at which one [TrueUntil] looks, and so its time.
const maxChangedKeys = 1 << 15

// Traceless returns the time up to which a key may have been deleted without leaving a tombstone:
// old ones are collected, and a move carries none.
func Traceless(r *Reader) txn.Timestamp { return max(r.store.Horizon(), r.own.Changed) }

// Present is the newest committed value of a key, with its age.
type Present struct {
	txn.Value
	// Written is a commit timestamp after which the key has not changed.
	Written txn.Timestamp
}

// PresentOf returns what a key holds now.
func PresentOf(r *Reader, key []byte) Present {
	v, ok := r.store.Latest(key)
	p := Present{Value: r.valueOf(v, ok), Written: v.Time}
	if !p.Found {
		p.Written = max(p.Written, Traceless(r))
	}
	return p
}

// TrueUntil returns the latest time at which the reads of some work were still true, or 0 if the
// shard cannot tell. No transaction can commit a change of them at or before that time.
func TrueUntil(r *Reader, work *txn.Work) txn.Timestamp {
	s := untilSearch{r: r, until: r.clock, left: maxChangedKeys}
	for i := range work.Reads {
		s.addRead(&work.Reads[i])
	}
	for i := range work.Ranges {
		s.addRange(&work.Ranges[i])
	}
	if s.until < min(r.clock, r.store.Horizon()) { // an earlier change may have been collected
		return 0
	}
	return s.until
}

// untilSearch looks for the first change of some reads.
type untilSearch struct {
	r     *Reader
	until txn.Timestamp
	left  int // of maxChangedKeys
}

func (s *untilSearch) addRead(read *txn.Read) {
	store := s.r.Store()
	if read.Found {
		if v, ok := store.At(read.Key, read.At); !ok || v.At != read.At {
			s.until = 0
		}
	} else {
		s.needTombstonesSince(read.At)
	}
	s.addChange(read.Key, read.At)
	if writer, locked := s.r.Writer(read.Key); locked {
		s.addLock(writer)
	}
}

func (s *untilSearch) addRange(scanned *txn.Range) {
	s.needTombstonesSince(scanned.At)
	for _, writer := range s.r.Writes(scanned.Start, scanned.End, false) {
		s.addLock(writer)
	}
	for from := scanned.Start; s.until != 0 && (len(scanned.End) == 0 || bytes.Compare(from, scanned.End) < 0); {
		key, changed := s.r.store.ChangedIn(from, scanned.End, scanned.At)
		if !changed {
			return
		}
		s.addChange(key, scanned.At)
		from = txn.NextKey(key)
		if s.left--; s.left < 0 {
			s.until = 0
		}
	}
}

func (s *untilSearch) needTombstonesSince(at txn.Position) {
	if at.Compare(s.r.store.Floor()) < 0 {
		s.until = 0
	}
}

func (s *untilSearch) addChange(key []byte, since txn.Position) {
	if time, changed := s.r.store.FirstChange(key, since); changed {
		s.until = min(s.until, time-1)
	}
}

// addLock takes a prepared writer, which cannot commit before its vote.
func (s *untilSearch) addLock(writer txn.ID) {
	_, voted := Locks{s.r}.Vote(writer)
	s.until = min(s.until, voted-1)
}
