package participant

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

const (
	// benchKeys is more than the processor's caches hold, as in a server with several shards.
	benchKeys = 400_000
	// benchWrites is the number of keys that an entry prepares. benchLag is the number of entries
	// until their commit, and benchKept that for which old versions stay.
	benchWrites, benchLag, benchKept = 32, 8, 1000
	// benchStep is the time between two entries.
	benchStep = 1000
)

// busyLog makes the entries of a shard whose transactions read and write keys at several shards.
type busyLog struct {
	rand    *rand.Rand
	parts   int // of a transaction; each has one key here
	op      wire.Op
	seq     uint64
	order   []int // of the keys, so that no two prepared transactions have a common one
	written []txn.Position
	waiting []busyTxn
}

type busyTxn struct {
	seq  uint64
	keys []int
	time txn.Timestamp
}

func benchKey(i int) []byte { return fmt.Appendf(nil, "key-%012d", i) }

func (l *busyLog) next() (entry [][]byte) {
	l.op++
	now, each, value := txn.Timestamp(l.op)*benchStep, benchWrites/l.parts, make([]byte, 100)
	for len(l.waiting) > (benchLag-1)*each {
		t := l.waiting[0]
		l.waiting = l.waiting[1:]
		for _, k := range t.keys {
			l.written[k] = txn.Position{Op: l.op, Index: uint32(len(entry))}
		}
		entry = append(entry, Encode(wire.KindCommit, enc(&twopc.Commit{ID: tid(t.seq), Time: t.time, Secret: ours.commit})))
	}
	for range each {
		l.seq++
		from := int(l.seq) * l.parts % benchKeys
		// The other shard votes a little later, so the commit times are out of order.
		t := busyTxn{l.seq, l.order[from : from+l.parts], now + txn.Timestamp(l.rand.IntN(benchLag*benchStep))}
		l.waiting = append(l.waiting, t)
		p := twopc.Prepare{ID: tid(t.seq), LowWater: max(l.waiting[0].seq, 1), Members: []twopc.Member{{Session: 1}, {Shard: 5}}, Secrets: hashes}
		for _, k := range t.keys {
			p.Work.Reads = append(p.Work.Reads, txn.Read{Key: benchKey(k), Found: true, At: l.written[k]})
			p.Work.Writes = append(p.Work.Writes, txn.Write{Key: benchKey(k), Value: value})
		}
		entry = append(entry, Encode(wire.KindPrepare, enc(&p)))
	}
	if l.op%8 == 0 {
		entry = append(entry, Encode(wire.KindCollect, enc(&twopc.Collect{Below: now - benchKept*benchStep})))
	}
	return entry
}

// BenchmarkApplyAcrossShards measures what a follower spends on an entry.
func BenchmarkApplyAcrossShards(b *testing.B) {
	for _, parts := range []int{1, 8} {
		b.Run(fmt.Sprint("parts=", parts), func(b *testing.B) {
			o, r := newestOne(b), rand.New(rand.NewPCG(1, 2))
			log := busyLog{rand: r, parts: parts, op: o.applied, order: r.Perm(benchKeys), written: make([]txn.Position, benchKeys)}
			for k := range benchKeys {
				log.written[k] = txn.Position{Op: 1}
				o.store.Put(benchKey(k), make([]byte, 100), log.written[k], 1)
			}
			apply := func(entry [][]byte) {
				for _, r := range o.Apply(o.applied+1, txn.Timestamp(o.applied+1)*benchStep, entry, nil) {
					if r.Kind == wire.KindPrepare && r.Status != txn.StatusYes {
						b.Fatalf("%+v", r)
					}
				}
			}
			for range 2 * benchKept {
				apply(log.next())
			}
			var entries [][][]byte
			b.ReportAllocs()
			for b.Loop() {
				if len(entries) == 0 {
					b.StopTimer()
					for range 100 {
						entries = append(entries, log.next())
					}
					b.StartTimer()
				}
				apply(entries[0])
				entries = entries[1:]
			}
		})
	}
}
