package leader

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/fastpath"
)

const maxAhead, busyAhead, crowdAhead = fastpath.MaxAhead, fastpath.MaxAhead, fastpath.MaxAhead / 8

func TestAFullCoreWantsNoProposalsFromACrowd(t *testing.T) {
	for load, spare := range map[Load]bool{Idle: true, Busy: false} {
		o := newEarly(t)
		o.Load = load
		for n := uint64(1); n <= crowdAhead; n++ {
			o.send(wire.KindSubmit, submit(1+n, writes("k")))
			if o.logged(); o.wantsProposals() != (spare || n < crowdAhead) {
				t.Fatalf("with %d unapplied commands, and time to spare %v: %v", n, spare, o.wantsProposals())
			}
		}
	}
}
