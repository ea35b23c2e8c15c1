package replica_test

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
)

// sender is the engine of a leader that sends one entry.
type sender struct {
	follower
	entry []byte
}

func (s *sender) ArmConfig() (paxos.Arm, bool) { return paxos.Arm{Leader: 0}, true }

func (s *sender) Ready(replica.Instant) (r replica.Ready) {
	if s.entry != nil {
		accept := wire.Frame{Header: wire.Header{Kind: wire.KindAccept}, Body: s.entry}
		r.Send, s.entry = []paxos.Envelope{{To: paxos.Everyone, Frame: accept}}, nil
	}
	return r
}

// loopback is the offload of a leader on an interface with a large MTU.
type loopback struct{ kernel }

func (loopback) Lead(paxos.Arm, []wire.Op) error { return nil }
func (loopback) Broadcast(int) (wire.Addr, bool) { return at(0, 1), true }

// The kernel copies datagrams. It does not see frames that travel by TCP.
func TestOnlyDatagramsAreBroadcast(t *testing.T) {
	if wrong := broadcastSizes(t); wrong != "" {
		t.Error(wrong)
	}
}

func broadcastSizes(t *testing.T) string {
	cfg := replica.Config{Cluster: 7, Peers: []wire.Addr{at(0, 0), at(0, 1), at(0, 2)},
		Offloads: replica.AllOffloads, DatagramBytes: 1400}
	s := &sender{}
	r := replica.New(cfg, s, &replica.MemoryDisk{}, loopback{kernel{follower: &s.follower}})
	largest := transport.StreamedAbove(cfg.DatagramBytes)
	for size, want := range map[int]int{largest: 1, largest + 1: 2} {
		sent := 0
		s.entry = make([]byte, size-wire.HeaderSize)
		if err := r.Step(replica.Instant{}, nil, &busyConn{sent: func([]byte) { sent++ }}); err != nil {
			t.Fatal(err)
		}
		if sent != want {
			return fmt.Sprintf("a frame of %d bytes is sent %d times, want %d", size, sent, want)
		}
	}
	return ""
}

// The kernel would refuse it, and the node would warn of that.
func TestASingleReplicaArmsNothing(t *testing.T) {
	s := &sender{}
	cfg := replica.Config{Cluster: 7, Peers: []wire.Addr{at(0, 0)}, Offloads: replica.AllOffloads, DatagramBytes: 1400}
	r := replica.New(cfg, s, &replica.MemoryDisk{}, loopback{kernel{follower: &s.follower}})
	if err := r.Step(replica.Instant{}, nil, &post{}); err != nil || r.Offload().Arms != 0 {
		t.Errorf("the offload was armed %d times: %v", r.Offload().Arms, err)
	}
}
