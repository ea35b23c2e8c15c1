package participant

import (
	"iter"

	"github.com/anodekv/anode/txn"
	"github.com/tidwall/btree"
)

// sessionOrder has the sessions of a state by ascending client. So they can be read in steps, and a
// snapshot shares them at no cost.
type sessionOrder struct{ tree *btree.BTreeG[*session] }

func newSessionOrder() sessionOrder {
	byClient := func(a, b *session) bool { return a.client < b.client }
	return sessionOrder{btree.NewBTreeGOptions(byClient, btree.Options{NoLocks: true})}
}

// snapshot returns a copy that another goroutine may read.
func (o sessionOrder) snapshot() sessionOrder { return sessionOrder{o.tree.Copy()} }

// from iterates over the sessions from a client on.
func (o sessionOrder) from(first txn.ClientID) iter.Seq[*session] {
	return func(yield func(*session) bool) { o.tree.Ascend(&session{client: first}, yield) }
}

// setSession adds a session, or replaces that of its client.
func (s *State) setSession(of *session) {
	s.sessions[of.client] = of
	s.sessionOrder.tree.Set(of)
}

func (s *State) deleteSession(of *session) {
	delete(s.sessions, of.client)
	s.sessionOrder.tree.Delete(of)
}
