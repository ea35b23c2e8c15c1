package replica_test

import (
	"bytes"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
)

// reusing is an engine that sends three of the largest entries in one iteration, from the same
// memory. Together they exceed the limit of an outbox.
type reusing struct {
	listener
	entry []byte
	sent  byte
}

func (e *reusing) Ready(replica.Instant) replica.Ready {
	e.sent++
	e.entry = append(e.entry[:0], bytes.Repeat([]byte{e.sent}, 8<<20)...)
	accept := wire.Frame{Header: wire.Header{Kind: wire.KindAccept}, Body: e.entry}
	return replica.Ready{Send: []paxos.Envelope{{To: 1, Frame: accept}}, More: e.sent < 3}
}

func TestLargeEntriesLeaveBeforeTheNextReady(t *testing.T) {
	cfg := replica.Config{Cluster: 7, Peers: []wire.Addr{at(0, 0), at(0, 1), at(0, 2)}, DatagramBytes: 1400}
	conn := &post{}
	r := replica.New(cfg, &reusing{}, &replica.MemoryDisk{}, replica.UserSpace{})
	if err := r.Step(replica.Instant{}, nil, conn); err != nil || len(conn.sent) != 3 {
		t.Fatalf("%d datagrams, %v", len(conn.sent), err)
	}
	for i, d := range conn.sent {
		if !bytes.Equal(d.Data[wire.HeaderSize:], bytes.Repeat([]byte{byte(i + 1)}, 8<<20)) {
			t.Error("an entry was overwritten before it was sent")
		}
	}
}
