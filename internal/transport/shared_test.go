package transport

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
	"github.com/anodekv/anode/internal/wire"
)

func shardFrame(kind wire.Kind, shard wire.ShardID, body int) []byte {
	data, _ := (&wire.Frame{Header: wire.Header{Kind: kind, Shard: shard}, Body: make([]byte, body)}).Append(nil)
	return data
}

// sorted returns what the shards get of a datagram from port 7003 at the port of shard 2.
func sorted(frames ...[]byte) (got []string) {
	Sort(Datagram{Addr: netip.MustParseAddrPort("10.0.0.1:7003"), Data: slices.Concat(frames...)}, 2, func(shard wire.ShardID, d Datagram) {
		got = append(got, fmt.Sprintf("shard %d: %d bytes from %d, detour %d", shard, len(d.Data), d.Addr.Port(), d.Detour))
	})
	return got
}

func demand(ok bool, format string, args ...any) {
	if !ok {
		panic(fmt.Sprintf(format, args...))
	}
}

func expectSorted(got []string, want ...string) {
	demand(slices.Equal(got, want), "%q, want %q", got, want)
}

var anyNode = netip.MustParseAddrPort("10.0.0.1:7001")

// carrierAt returns the carrier of anyNode, or -1.
func carrierAt(c *Carriers, now wire.Time, asks bool) int {
	if shard, ok := c.Find(now, anyNode, asks); ok {
		return int(shard)
	}
	return -1
}

// sharingRules have the names of the mutants that they find.
var sharingRules = map[string]func(){
	"detour-keeps-source": func() {
		expectSorted(sorted(shardFrame(wire.KindAccept, 0, 6), shardFrame(wire.KindHeartbeat, 0, 0), shardFrame(wire.KindEcho, 2, 0), shardFrame(wire.KindEcho, 5, 0)),
			"shard 0: 134 bytes from 7001, detour 2", "shard 2: 64 bytes from 7003, detour 0", "shard 5: 64 bytes from 7006, detour -3")
	},
	"detour-moves-client": func() {
		expectSorted(sorted(shardFrame(wire.KindRead, 1, 0), shardFrame(wire.KindEcho, 1, 0)),
			"shard 1: 64 bytes from 7003, detour 1", "shard 1: 64 bytes from 7002, detour 1")
	},
	"inquiry-returns-to-sender": func() {
		expectSorted(sorted(shardFrame(wire.KindInquiry, 1, 0)), "shard 2: 64 bytes from 7003, detour 0")
	},
	"silent-carrier-stays": func() {
		c := NewCarriers(20)
		c.Offer(anyNode, 3)
		demand(carrierAt(c, 1000, false) == 3 && carrierAt(c, 2000, true) == 3 && carrierAt(c, 2019, true) == 3, "it is given up too early")
		c.Answered(anyNode, 3)
		demand(carrierAt(c, 3000, true) == 3, "its answer does not count")
		demand(carrierAt(c, 3020, true) == -1, "it stays after its time")
	},
	"any-answer-keeps-carrier": func() {
		c := NewCarriers(20)
		c.Offer(anyNode, 3)
		carrierAt(c, 1000, true)
		c.Answered(anyNode, 4)
		demand(carrierAt(c, 1020, true) == -1, "the answer of another port counts")
	},
	"carrier-changes": func() {
		c := NewCarriers(20)
		c.Offer(anyNode, 3)
		c.Offer(anyNode, 4)
		demand(carrierAt(c, 1000, true) == 3, "frames could overtake those in the old port")
	},
}

func TestSharingRules(t *testing.T) {
	for name, rule := range sharingRules {
		if wrong := mutant.Complaint(rule); wrong != "" {
			t.Errorf("%s: %s", name, wrong)
		}
	}
}

// Whatever arrives, each byte is delivered once and in order. The port's shard gets the rubbish.
func FuzzSort(f *testing.F) {
	f.Add([]byte{})
	f.Add(slices.Concat(shardFrame(wire.KindRead, 1, 3), shardFrame(wire.KindAccept, 7, 100)[:120]))
	f.Add(slices.Concat(shardFrame(wire.KindEcho, 1<<32-1, 0), []byte("rubbish")))
	f.Fuzz(func(t *testing.T, data []byte) {
		var all []byte
		Sort(Datagram{Addr: anyNode, Data: data}, 2, func(shard wire.ShardID, d Datagram) {
			if _, named, size := wire.Peek(d.Data); shard != 2 && (size == 0 || named != shard) {
				t.Errorf("shard %d gets %x", shard, d.Data)
			}
			all = append(all, d.Data...)
		})
		if !slices.Equal(all, data) {
			t.Errorf("%x is delivered as %x", data, all)
		}
	})
}

// gsoSink is a sender whose GSO batches reach everybody. It records the sizes of datagrams.
type gsoSink struct{ sizes []int }

func (*gsoSink) GSOBatches(wire.Addr) bool { return true }

func (s *gsoSink) Send(batch []Datagram) error {
	for _, d := range batch {
		s.sizes = append(s.sizes, len(d.Data))
	}
	return nil
}

func TestPackedEntriesFillGSOBatches(t *testing.T) {
	out, sink := NewOutbox(0), &gsoSink{}
	for _, want := range [][]int{
		{200, 5000, 5000, 5000, 5000, 20000, 100}, // it has not seen the sender yet
		{15200, 5000, 20000, 100},
	} {
		sink.sizes = nil
		for _, size := range []int{100, 100, 5000, 5000, 5000, 5000, 20000, 100} {
			f := wire.Frame{Header: wire.Header{Kind: wire.KindAccept}, Body: make([]byte, size-wire.HeaderSize)}
			if err := out.Pack(anyNode, &f, wire.Key{}); err != nil {
				t.Fatal(err)
			}
		}
		if err := out.Flush(sink); err != nil || !slices.Equal(sink.sizes, want) {
			t.Errorf("datagrams of %d bytes, want %d: %v", sink.sizes, want, err)
		}
	}
}
