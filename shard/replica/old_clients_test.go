package replica_test

import (
	"testing"

	"github.com/anodekv/anode/paxos/transport"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard/replica"
)

func TestOldClientsAreReportedOnceASecond(t *testing.T) {
	key, reported := wire.NewKey([16]byte{3}), 0
	r := replica.New(replica.Config{Cluster: 7, Peers: []wire.Addr{at(0, 0)}, ProofKey: key, DatagramBytes: 1400, OldClient: func(wire.Addr) { reported++ }},
		&listener{}, &replica.MemoryDisk{}, replica.UserSpace{})
	proofs := wire.NewAddressProofs(key)
	for i, c := range []struct {
		from     wire.Addr
		mark     wire.Incarnation
		now      wire.Time
		reported int
	}{
		{at(0, 7), wire.FollowsSlots, 0, 0}, {at(0, 8), 0, 0, 1}, {at(0, 9), 0, 1, 2}, {at(0, 9), 0, 2, 2}, {at(0, 9), 0, wire.Time(2 * wire.Second), 3},
	} {
		f := wire.Frame{Header: wire.Header{Kind: wire.KindRead, Cluster: 7, Sender: wire.ClientSender, Incarnation: c.mark, Chosen: proofs.For(c.from, 0)}}
		p, out := &post{}, transport.NewOutbox(1400)
		if out.Put(c.from, &f, wire.Key{}) != nil || out.Flush(p) != nil || r.Step(replica.Instant{Now: c.now}, p.sent, p) != nil || reported != c.reported {
			t.Errorf("step %d: %d reports", i, reported)
		}
	}
}
