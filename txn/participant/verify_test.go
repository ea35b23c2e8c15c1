package participant

import (
	"errors"
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

func TestASourceFindsDamageBeforeItsReceiver(t *testing.T) {
	if wrong := missedDamage(t); wrong != "" {
		t.Error(wrong)
	}
}

// missedDamage flips bits in a snapshot that was read once, and reads it again.
func missedDamage(t *testing.T) string {
	flipKey := func(bit byte) func(*Snapshot) {
		return func(n *Snapshot) {
			for key := range n.store.Chains() {
				key[0] ^= bit
				return
			}
		}
	}
	for what, flip := range map[string]func(*Snapshot){
		"a value": func(n *Snapshot) { v, _ := n.store.Latest([]byte("b")); v.Value[0] ^= 1 },
		"a key":   flipKey(1), "the order of keys": flipKey(16),
		"a session": func(n *Snapshot) { n.sessions.tree.Items()[0].lastUsed ^= 1 },
		"a record":  func(n *Snapshot) { n.sessions.tree.Items()[0].records[0].hash ^= 1 },
	} {
		o := newOne(t)
		o.do(wire.KindSubmit, submit(1, writes("a", "b")))
		o.do(wire.KindPrepare, prepare(2, writes("c")))
		n := o.Snapshot()
		for budget := 1; budget < 200; budget += 13 {
			if err := copyVerified(n, budget); err != nil {
				return fmt.Sprintf("good data in pieces of %d: %v", budget, err)
			}
		}
		flip(n)
		if err := copyVerified(n, 200); !errors.Is(err, ErrDamaged) {
			return fmt.Sprintf("damage to %s: %v", what, err)
		}
	}
	return ""
}

// copyVerified copies a snapshot. Before each piece, a shorter and a longer one are lost.
func copyVerified(n *Snapshot, budget int) (err error) {
	to := newState().Stage()
	var data, cursor, next []byte
	for last := false; !last; cursor = next {
		for _, size := range []int{budget/2 + 1, budget + 5, budget} {
			if data, next, last, err = n.VerifiedPiece(cursor, size); err != nil {
				return err
			}
		}
		if err := to.Add(data); err != nil {
			return err
		}
	}
	return to.Complete()
}
