package leader

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
)

// BenchmarkReadsOfManyKeys reads from more keys than the processor's caches hold.
func BenchmarkReadsOfManyKeys(b *testing.B) {
	const stored, perSubmit = 400_000, 1000
	key := func(to []byte, i int) []byte { return fmt.Appendf(to[:0], "key-%012d", i) }
	o := newOne(b)
	for seq := range stored / perSubmit {
		var w txn.Work
		for i := range perSubmit {
			w.Writes = append(w.Writes, txn.Write{Key: key(nil, seq*perSubmit+i), Value: make([]byte, 100)})
		}
		o.log(participant.Encode(wire.KindSubmit, submit(uint64(seq+1), w)))
	}
	for _, keys := range []int{2, 16} {
		b.Run(fmt.Sprint("keys=", keys), func(b *testing.B) {
			request, body := txn.ReadRequest{Keys: make([][]byte, keys)}, []byte(nil)
			b.ReportAllocs()
			for b.Loop() {
				for i := range request.Keys {
					request.Keys[i] = key(request.Keys[i], rand.IntN(stored))
				}
				request.Nonce++
				body = txn.ReadRequestBody.Append(body[:0], &request)
				o.answerPostponed() // resets the limit on answers, as a tick does
				o.Request(0, alice, wire.KindRead, body)
				if r := o.Ready(); len(r.Replies) != 1 || r.Replies[0].Kind != wire.KindReadReply {
					b.Fatalf("answered with %v", r.Replies)
				}
			}
		})
	}
}
