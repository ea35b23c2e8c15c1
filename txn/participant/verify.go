package participant

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/anodekv/anode/txn/mvcc"
	"github.com/zeebo/xxh3"
)

// ErrDamaged means that the bytes of a state no longer have the hash that its writes gave it.
var ErrDamaged = errors.New("the data in memory is damaged")

// verifier reads the stream of a snapshot as its receiver would, and keeps no data.
type verifier struct {
	staging *Staging // nil before the beginning and after the end
	read    int      // bytes of the stream
	// offsets has the places of the cursors in the stream, because pieces can be repeated with
	// other sizes. A cursor has a key, which can be long, so it is known by its hash.
	// Invariant: none is beyond read.
	offsets map[xxh3.Uint128]int
}

// VerifiedPiece is like [Snapshot.Piece], but fails with [ErrDamaged] in place of the piece at
// which a receiver would reject a stream that was read from its beginning.
func (n *Snapshot) VerifiedPiece(cursor []byte, budget int) (data, next []byte, last bool, err error) {
	v := &n.verifier
	if v.staging == nil && len(cursor) == 0 {
		const historyBytes = 1 // it keeps one block
		state := State{newReader(NewDecoder(n.shard, n.keys), n.op.Generation(), historyBytes)}
		*v = verifier{staging: &Staging{state: state, discard: new(lastVersion)}, offsets: map[xxh3.Uint128]int{xxh3.Hash128(nil): 0}}
	}
	data, next, last, err = n.Piece(cursor, budget)
	offset, known := v.offsets[xxh3.Hash128(cursor)]
	if err != nil || !known {
		return data, next, last, err
	}
	err = v.staging.Add(data[min(v.read-offset, len(data)):])
	v.read, v.offsets[xxh3.Hash128(next)] = max(v.read, offset+len(data)), offset+len(data)
	if err == nil && last {
		err = v.staging.Complete()
	}
	if err != nil || last {
		*v = verifier{}
	}
	if err != nil {
		return nil, nil, false, fmt.Errorf("%w: %v", ErrDamaged, err)
	}
	return data, next, last, nil
}

// lastVersion is all that a verifier keeps of the versions.
type lastVersion struct {
	key     []byte
	version mvcc.Version // without its value
}

// load is like [mvcc.Store.Load], and changes only the hash of the store.
func (l *lastVersion) load(to *mvcc.Store, key []byte, v *mvcc.Version) error {
	if order := bytes.Compare(key, l.key); order < 0 || order == 0 && (v.At.Compare(l.version.At) <= 0 || v.Time < l.version.Time) {
		return mvcc.ErrOrder
	}
	l.key, l.version.At, l.version.Time = append(l.key[:0], key...), v.At, v.Time
	to.LoadDigest(key, v)
	return nil
}
