package occ_test

import (
	"math/rand/v2"
	"testing"

	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/occ"
)

func TestBlockerAfterForeseesUnlock(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	key := func() []byte { return []byte{byte('a' + r.IntN(6))} }
	draw := func() *txn.Work {
		k := key()
		return &txn.Work{
			Reads: []txn.Read{{Key: key()}}[:r.IntN(2)], Writes: []txn.Write{{Key: key()}}[:r.IntN(2)],
			Ranges: []txn.Range{{Start: k, End: []byte{k[0] + 2}}}[:r.IntN(2)],
		}
	}
	for round := range 3000 {
		s, ending := occ.NewSet(), []txn.ID{}
		for seq := range uint64(6) {
			id, work := txn.ID{Seq: seq + 1}, draw()
			if _, blocked := s.Blocker(id, work); blocked {
				continue
			}
			if s.Lock(id, work); r.IntN(2) == 0 {
				ending = append(ending, id)
			}
		}
		work := draw()
		got, _ := s.BlockerAfter(ending, txn.ID{}, work)
		for _, id := range ending {
			s.Unlock(id)
		}
		if want, _ := s.Blocker(txn.ID{}, work); string(got) != string(want) {
			t.Fatalf("round %d: %q, want %q", round, got, want)
		}
	}
}
