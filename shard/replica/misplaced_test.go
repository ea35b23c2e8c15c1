package replica_test

import (
	"testing"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/replica"
)

// A frame with a valid MAC from an unexpected address is rejected and counted. It is reported at
// most once a minute.
func TestFramesFromElsewhereAreTold(t *testing.T) {
	keys := wire.Keys{Replica: wire.NewKey([16]byte{1}), Client: wire.NewKey([16]byte{2})}
	var reported []wire.Addr
	e := &listener{}
	r := replica.New(replica.Config{
		Cluster: 7, Peers: []wire.Addr{at(0, 0), at(0, 1), at(0, 2)}, Keys: keys, DatagramBytes: 1400,
		Misplaced: func(who wire.ReplicaID, from wire.Addr) {
			if who != 1 {
				t.Errorf("replica %d", who)
			}
			reported = append(reported, from)
		},
	}, e, &replica.MemoryDisk{}, replica.UserSpace{})
	f := wire.Frame{Header: wire.Header{Kind: wire.KindHeartbeat, Cluster: 7, Sender: 1}}
	for i, c := range []struct {
		from     wire.Addr
		now      wire.Time
		reported int
	}{
		{at(0, 1), 0, 0}, {at(0, 9), 0, 1}, {at(0, 9), wire.Time(59 * wire.Second), 1}, {at(0, 8), wire.Time(61 * wire.Second), 2},
	} {
		p := &post{}
		out := transport.NewOutbox(1400)
		if err := out.Put(c.from, &f, keys.Replica); err != nil {
			t.Fatal(err)
		}
		if err := out.Flush(p); err != nil {
			t.Fatal(err)
		}
		if err := r.Step(replica.Instant{Now: c.now}, p.sent, p); err != nil {
			t.Fatal(err)
		}
		if len(reported) != c.reported {
			t.Errorf("step %d: reported %v", i, reported)
		}
	}
	if n := r.Counters().WrongSource; n != 3 || len(e.heard) != 1 || reported[1] != at(0, 8) {
		t.Errorf("%d counted, %d heard, reported %v", n, len(e.heard), reported)
	}
}
