package replica

import (
	"testing"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
)

// Messages of replicas overtake a backlog of requests. Those keep their order, and none is lost.
func TestBacklog(t *testing.T) {
	t.Run("packets", func(t *testing.T) { overtake(t, recvBatch, 2<<10) })
	t.Run("trains", func(t *testing.T) { overtake(t, 5, 8<<10) })
}

func overtake(t *testing.T, batch, size int) {
	var b backlog
	var arrived intake
	var sent, taken wire.Op
	iteration := func(in []transport.Datagram) (requests, others int) {
		arrived.add(in)
		for _, d := range b.next(in, arrived.allow(1)) {
			if f, _, _, _ := wire.Parse(d.Data); f.Kind == wire.KindAccepted {
				others++
			} else if requests, taken = requests+1, taken+1; f.Op != taken {
				t.Fatalf("request %d in place of %d", f.Op, taken)
			}
		}
		return requests, others
	}
	in, body := make([]transport.Datagram, batch), make([]byte, size-wire.HeaderSize)
	for round := range 80 {
		for i := range in {
			f := wire.Frame{Header: wire.Header{Kind: wire.KindAccepted}}
			if i < len(in)-1 {
				sent++
				f.Kind, f.Op, f.Body = wire.KindSubmit, sent, body
			}
			in[i].Data, _ = f.Append(in[i].Data[:0]) // the transport reuses its buffers, too
		}
		requests, others := iteration(in)
		if others != 1 || round == fullIterations && requests != shortIterationBytes/size || b.bytes > maxBacklogBytes {
			t.Fatalf("turn %d has %d requests and %d other messages; %d bytes wait", round, requests, others, b.bytes)
		}
	}
	for b.bytes > 0 {
		iteration(nil)
	}
	if taken != sent {
		t.Errorf("%d of %d requests were processed", taken, sent)
	}
}
