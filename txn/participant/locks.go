package participant

import "github.com/anodekv/anode/txn"

// Locks is a state with the further questions by which a leader orders its requests.
type Locks struct{ *Reader }

// BlockerAfter is [Reader.Blocker] after the end of some transactions.
func (r Locks) BlockerAfter(ending []txn.ID, id txn.ID, work *txn.Work) (key []byte, blocked bool) {
	return r.locks.BlockerAfter(ending, id, work)
}

// Vote returns the locks of a prepared transaction and the time of its vote, or nil.
func (r Locks) Vote(id txn.ID) (locks *txn.Work, time txn.Timestamp) {
	if locks = r.locks.Work(id); locks != nil {
		time = r.find(id).time
	}
	return locks, time
}

// Holders is [Reader.Holder] for all readers of a key.
func (r Locks) Holders(key []byte) []txn.ID { return r.locks.Holders(key) }
