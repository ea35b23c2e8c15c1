package replica_test

import (
	"net/netip"
	"testing"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/replica"
)

// listener is an engine that records its input and returns prepared duties.
type listener struct {
	replica.NoopEngine
	heard []wire.Frame
	say   []replica.CrossShardMessage
}

func (e *listener) Step(_ replica.Instant, _ wire.Addr, _ string, f wire.Frame) {
	e.heard = append(e.heard, f)
}

func (e *listener) Ready(replica.Instant) replica.Ready {
	r := replica.Ready{CrossShard: e.say}
	e.say = nil
	return r
}

// post is a sender that records the datagrams.
type post struct{ sent []transport.Datagram }

func (p *post) Send(batch []transport.Datagram) error {
	for _, d := range batch {
		p.sent = append(p.sent, transport.Datagram{Addr: d.Addr, Data: append([]byte(nil), d.Data...)})
	}
	return nil
}

func at(shard, index int) wire.Addr {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(shard), byte(index)}), 7000)
}

// Frames of other shards decide transactions. A replica accepts them only from the address of their
// sender and with the replica key.
func TestFramesFromOtherShards(t *testing.T) {
	keys := wire.Keys{Replica: wire.NewKey([16]byte{1}), Client: wire.NewKey([16]byte{2})}
	shards := [][]wire.Addr{{at(0, 0), at(0, 1), at(0, 2)}, {at(1, 0), at(1, 1), at(1, 2)}}
	for name, c := range map[string]struct {
		from   wire.Addr
		shard  wire.ShardID
		sender wire.ReplicaID
		key    wire.Key
		taken  bool
	}{
		"the replica that it names":     {at(1, 2), 1, 2, keys.Replica, true},
		"another replica of its group":  {at(1, 1), 1, 2, keys.Replica, false},
		"a client's key":                {at(1, 2), 1, 2, keys.Client, false},
		"an unknown address":            {at(9, 9), 1, 2, keys.Replica, false},
		"a group that there is not":     {at(1, 2), 7, 2, keys.Replica, false},
		"a replica that there is not":   {at(1, 2), 1, 3, keys.Replica, false},
		"a client":                      {at(1, 2), 1, wire.ClientSender, keys.Replica, false},
		"its own group":                 {at(0, 1), 0, 1, keys.Replica, false},
		"another group's replica as it": {at(1, 1), 0, 1, keys.Replica, false},
	} {
		for _, kind := range []wire.Kind{wire.KindInquiry, wire.KindInquiryReply} {
			e := &listener{}
			r := replica.New(replica.Config{Cluster: 7, Shard: 0, Self: 0, Peers: shards[0], Shards: shards, Keys: keys, DatagramBytes: 1400},
				e, &replica.MemoryDisk{}, replica.UserSpace{})
			f := wire.Frame{Header: wire.Header{Kind: kind, Cluster: 7, Shard: c.shard, Sender: c.sender}, Body: []byte("word")}
			data, err := f.Append(nil)
			if err != nil {
				t.Fatal(err)
			}
			c.key.Seal(data)
			if err := r.Step(replica.Instant{Now: 1}, []transport.Datagram{{Addr: c.from, Data: data}}, &post{}); err != nil {
				t.Fatal(err)
			}
			if (len(e.heard) == 1) != c.taken {
				t.Errorf("%v of %s: taken %v, want %v", kind, name, len(e.heard) == 1, c.taken)
			}
			if n := r.Counters(); !c.taken && n.WrongSource+n.BadFrames[transport.RejectMAC] != 1 {
				t.Errorf("%v of %s: not counted: %+v", kind, name, n)
			}
		}
	}
}

// Frames for another shard are signed with the replica key and name their sender and its shard.
func TestFramesToOtherShards(t *testing.T) {
	keys := wire.Keys{Replica: wire.NewKey([16]byte{1}), Client: wire.NewKey([16]byte{2})}
	shards := [][]wire.Addr{{at(0, 0), at(0, 1), at(0, 2)}, {at(1, 0), at(1, 1), at(1, 2)}}
	e := &listener{say: []replica.CrossShardMessage{{1, 2, wire.KindInquiry, []byte("question")}, {5, 0, wire.KindInquiry, nil}}}
	r := replica.New(replica.Config{Cluster: 7, Shard: 0, Self: 1, Peers: shards[0], Shards: shards, Keys: keys, DatagramBytes: 1400},
		e, &replica.MemoryDisk{}, replica.UserSpace{})
	out := &post{}
	if err := r.Step(replica.Instant{Now: 1}, nil, out); err != nil {
		t.Fatal(err)
	}
	if len(out.sent) != 1 || out.sent[0].Addr != at(1, 2) || r.Counters().NoAddress != 1 {
		t.Fatalf("sent %v, counted %+v", out.sent, r.Counters())
	}
	f, raw, _, err := wire.Parse(out.sent[0].Data)
	if err != nil || !keys.Replica.Verify(raw) || f.Shard != 0 || f.Sender != 1 || f.Kind != wire.KindInquiry || string(f.Body) != "question" {
		t.Errorf("%+v, %v", f.Header, err)
	}
}
