package client

// minEditableBytes is the size below which a copy of a value costs less than keeping track of it.
const minEditableBytes = 256

// editable has the written values that the Redis server may change in place, by their keys.
// Invariant: each is the write of its key, or is about to be, and no other write has its memory.
type editable map[string][]byte

func sameMemory(a, b []byte) bool { return len(a) > 0 && len(b) > 0 && &a[0] == &b[0] }

// Editable returns old, the value of a key, with zeros up to n bytes. The caller may change the
// result, and must then put it at the key or give up the transaction. If old was a result of
// Editable, too, the two may share memory. So nobody may use earlier values of the key afterwards.
func (t txnExtras) Editable(key string, old []byte, n int) []byte {
	value := t.bulk.editable[key]
	if sameMemory(value, old) {
		value = append(value[:len(old)], make([]byte, n-len(old))...)
	} else {
		value = make([]byte, n)
		copy(value, old)
	}
	// Most keys are written once, and need no place here.
	if e := t.find(key); e != nil && e.written && n >= minEditableBytes {
		if t.bulk.editable == nil {
			t.bulk.editable = editable{}
		}
		t.bulk.editable[key] = value
	}
	return value
}

// adopts reports whether a write keeps the memory of its caller. The Redis server counts that, and
// changes only editable values. While there are some, any other write may be a part of one.
func (b *bulk) adopts(key string, value []byte) bool {
	if sameMemory(b.editable[key], value) {
		return true
	}
	adopts := b.meter != nil && len(b.editable) == 0
	delete(b.editable, key)
	return adopts
}
