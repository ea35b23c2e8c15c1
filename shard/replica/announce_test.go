package replica_test

import (
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/replica"
)

// announcer records how many frames its replica had read at each Ready.
type announcer struct {
	listener
	r      *replica.Replica
	frames []uint64
}

func (*announcer) Expect(replica.Instant, int) bool { return true }

func (e *announcer) Ready(replica.Instant) replica.Ready {
	e.frames = append(e.frames, e.r.Counters().FramesIn)
	return replica.Ready{}
}

func TestTheEngineHasAnIterationBeforeALargeRequest(t *testing.T) {
	for _, kind := range []wire.Kind{wire.KindSubmit, wire.KindLoad} {
		e := &announcer{}
		e.r = replica.New(replica.Config{DatagramBytes: 1400}, e, &replica.MemoryDisk{}, replica.UserSpace{})
		f := wire.Frame{Header: wire.Header{Kind: kind, Cluster: 1}, Body: make([]byte, 2<<20)}
		data, err := f.Append(nil)
		if err == nil {
			err = e.r.Step(replica.Instant{Now: 1}, []transport.Datagram{{Data: data}}, &post{})
		}
		if err != nil || !slices.Equal(e.frames, []uint64{0, 1}) {
			t.Errorf("%v: turns after %v frames: %v", kind, e.frames, err)
		}
	}
}
