package server

import (
	"sync"
	"time"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/internal/health"
	"github.com/anodekv/anode/shard/replica"
)

// lossRecord is what a node has seen of the losses of data in one of its shards. A cold start needs
// no operator and can be over in a moment, so only the log and the metrics tell that it happened.
type lossRecord struct {
	mu sync.Mutex
	// epoch began after the last loss that is known, if known is set. A new disk learns of earlier
	// losses when it joins, and these are no news.
	epoch wire.Epoch
	known bool
	times admin.LossTimes
}

// begin takes what the disk knew when the node started.
func (l *lossRecord) begin(f *paxos.Formation) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.epoch, l.known = f.LossEpoch, f.Stage == paxos.Served
	if !l.known && f.LossEpoch > 0 { // the node has ended while the shard began again
		l.epoch, l.known = 0, true
	}
}

// observe takes the state of the replica, and reports whether the shard has gone on after a loss
// since the last call.
func (l *lossRecord) observe(now time.Time, s *replica.State) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case !l.known:
		l.epoch, l.known = s.LossEpoch, s.Lost || s.Stage == paxos.Served
	case s.Stage == paxos.Served && s.LossEpoch > l.epoch:
		l.epoch, l.times.Last = s.LossEpoch, now
		return true
	}
	return false
}

// maySplit records that an operator has accepted a loss that can have split transactions.
func (l *lossRecord) maySplit(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.times.MaySplit = now
}

func (l *lossRecord) describe() admin.LossTimes {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.times
}

// logLosses logs the shards that have gone on after a loss of data. The answers are those of all
// replicas.
func (n *Node) logLosses(replicas []health.Replica) {
	for i := range replicas {
		r := &replicas[i]
		if s := n.hosted.find(r.Group); s != nil && r.Err == nil && s.losses.observe(time.Now(), &r.State) {
			n.cfg.Log.Error(n.lostWritesText(), "shard", uint32(s.Group), "generation", r.Epoch.Generation())
		}
	}
}

func (n *Node) lostWritesText() string {
	text := "data loss: the shard goes on in a new generation, without the writes that none of its members had any more"
	if n.cfg.Durability == Async {
		text += ". After a power cut these are at most those of the last " + n.cfg.LossWindow.String() + " before it"
	}
	return text
}
