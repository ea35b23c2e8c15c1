package leader

import (
	"fmt"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/concurrency"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// Commands that have scanned a whole shard wait for a lock. They do not stop the shard when the
// lock goes away and comes back, because they are not validated each time that they wake.
func TestWaitingScansDoNotStopAShard(t *testing.T) {
	took := time.Hour
	for range 10 { // the machine may be busy with something else
		if took = min(took, wakeScans(t)); took <= 50*time.Millisecond {
			return
		}
	}
	t.Errorf("a commit that wakes many scans takes %v", took)
}

// wakeScans returns how long a commit takes that wakes many scans. All of them wait on.
func wakeScans(t *testing.T) (took time.Duration) {
	o := newOne(t)
	var batch [][]byte
	for i := range uint64(4000) {
		batch = append(batch, participant.Encode(wire.KindSubmit, submit(10+i, writes(fmt.Sprint("key", i)))))
	}
	o.log(batch...)
	o.do(wire.KindPrepare, prepare(1, writes("x")))
	const waiting = 2000
	for i := range uint64(waiting) {
		o.sendFrom(alice, wire.KindSubmit, enc(&txn.Submit{ID: txn.ID{Client: me, Seq: 100_000 + i}, Session: 1,
			Work: join(o.scanned("", ""), writes("x"))}))
	}
	if n := o.waits(); n != waiting {
		t.Fatalf("%d wait", n)
	}
	next := concurrency.Command{ID: txn.ID{Client: 9, Seq: 9}, Work: new(writes("x"))}
	next.Kind = wire.KindPrepare
	o.order.Logged(o.now, &next, true) // the next one holds the key already
	began := time.Now()
	o.log(participant.Encode(wire.KindCommit, enc(&twopc.Commit{ID: tid(1), Time: 1})))
	took = time.Since(began)
	if n := o.waits(); n != waiting {
		t.Errorf("%d wait on", n)
	}
	return took
}
