package client

import (
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/paxos/wire"
)

const (
	// pollTime is how long a single caller polls for its answer before it sleeps.
	pollTime = 300 * time.Microsecond
	// minPollPause and maxPollPause bound the number of waits without polling after a failure.
	minPollPause, maxPollPause = 8, 1024
	// A success shortens the pause by 1/pollRecovery.
	pollRecovery = 16
)

// directReceivers counts the single callers of all clients that wait for an answer.
var directReceivers atomic.Int32

// poller decides whether a single caller polls for its answer. It does so only if the cluster is on
// this machine. In that case, sleeping and being woken takes about as long as the answer.
//
// If the machine is busy, or the answers wait for a disk, polling only wastes time. So each failure
// doubles the number of waits without polling, and it takes about ten successes to undo that.
type poller struct {
	local bool
	pause int // length of the last pause; successes shorten it
	left  int // of the current pause
}

// onLoopback reports whether all addresses are on the loopback interface.
func onLoopback(addrs [][]wire.Addr) bool {
	return !slices.ContainsFunc(slices.Concat(addrs...), func(a wire.Addr) bool { return !a.Addr().IsLoopback() })
}

// due reports whether the next wait polls. Other goroutines must have a thread to run on meanwhile.
func (p *poller) due() bool {
	if p.left > 0 {
		p.left--
		return false
	}
	return canYield && p.local && runtime.GOMAXPROCS(0) > 1
}

// record records whether polling has found a datagram in time.
func (p *poller) record(found bool) {
	if found {
		p.pause = p.pause * (pollRecovery - 1) / pollRecovery
		return
	}
	p.pause = min(2*p.pause+minPollPause, maxPollPause)
	p.left = p.pause
}

// pollOrWait receives datagrams for a single caller. It polls only while no other one waits,
// because that one would need the thread. Meeting one counts as a failure.
func (l *loop) pollOrWait() (int, error) {
	directReceivers.Add(1)
	defer directReceivers.Add(-1)
	if l.poller.due() {
		began := time.Now()
		for inTime := true; inTime && directReceivers.Load() == 1; {
			yieldThread() // the leader may be waiting for this processor
			n, err := l.conn.Recv(l.in, 0)
			if inTime = time.Since(began) < pollTime; n > 0 {
				l.poller.record(inTime)
			}
			// Recv clears a pending Wake, so check the queue and closing here.
			if n > 0 || err != nil || l.queue.len() > 0 || l.closing.Load() {
				return n, err
			}
		}
		l.poller.record(false)
	}
	return l.conn.Recv(l.in, directWait)
}
