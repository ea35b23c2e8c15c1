package mvcc

import (
	"bytes"

	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/mvcc/slab"
	"github.com/tidwall/btree"
)

// expiry is a key whose newest version expires. The store only keeps these keys in order. They
// keep their values until somebody deletes them.
type expiry struct {
	time txn.Timestamp
	key  slab.Ref
}

const (
	// expiryBytes is what an item takes in a tree, without its key.
	expiryBytes = 36
	// soughtKey stands for the key of a search, which has no slot.
	soughtKey = ^slab.Ref(0)
)

// expiries has each key whose newest version expires, and no others, but see [hiding].
type expiries struct {
	// fixed has those that expire at a time of day, and steady those by the steady clock.
	fixed, steady *btree.BTreeG[expiry]
	// keys has a slot for each item. Readers get copies, so a slot can be used again at once.
	keys   slab.Heap
	sought []byte
}

func newExpiries() *expiries {
	x := new(expiries)
	x.fixed = btree.NewBTreeGOptions(x.before, btree.Options{NoLocks: true})
	x.steady = btree.NewBTreeGOptions(x.before, btree.Options{NoLocks: true})
	return x
}

func (x *expiries) len() int { return x.fixed.Len() + x.steady.Len() }

func (x *expiries) keyOf(e expiry) []byte {
	if e.key == soughtKey {
		return x.sought
	}
	return x.keys.Value(e.key)
}

func (x *expiries) before(a, b expiry) bool {
	return a.time < b.time || a.time == b.time && bytes.Compare(x.keyOf(a), x.keyOf(b)) < 0
}

// seek returns the tree for a version that expires, and an item to search for until the next call.
func (x *expiries) seek(r record) (*btree.BTreeG[expiry], expiry) {
	x.sought = r.key()
	if t := r.expires(); t < 0 {
		return x.steady, expiry{-t, soughtKey}
	}
	return x.fixed, expiry{r.expires(), soughtKey}
}

func (x *expiries) add(r record) {
	tree, e := x.seek(r)
	tree.Set(expiry{e.time, x.keys.Add(r.key())})
}

// remove removes the key of a version, if it is listed.
func (x *expiries) remove(r record) {
	tree, sought := x.seek(r)
	if e, ok := tree.Delete(sought); ok {
		x.keys.Free(e.key)
		x.keys.Recycle()
	}
}

// move gives the key of a version another slot, if its slab is being emptied.
func (x *expiries) move(r record) {
	tree, sought := x.seek(r)
	if e, ok := tree.Get(sought); ok && x.keys.Leaving(e.key) {
		tree.Set(expiry{e.time, x.keys.Add(r.key())})
		x.keys.Free(e.key)
	}
}
