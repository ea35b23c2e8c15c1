package sim

import (
	"math/rand"

	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/coordinator"
)

// Situations of fast-path commits.
const (
	fastCommit  = "commit decided early"
	earlyMerged = "recorded proposals merged by a new leader"
)

// drawEarly lets leaders reply early in two thirds of the runs, as they do by default.
func (p *Plan) drawEarly(seed int64) {
	r := rand.New(rand.NewSource(seed ^ 0x6561726c79))
	p.Early = r.Intn(2) == 0 || r.Intn(3) == 0
}

// earlyFaults are injected in these runs, too.
var earlyFaults = []fault{{"mute", (*nemesis).mute}, {"commit: log", (*nemesis).commitByLog}}

// commitByLog changes the configuration of a host: its leaders do not reply early for some time.
func (n *nemesis) commitByLog() func() {
	h := n.c.anyHost()
	h.commitsByLog = true
	return func() { h.commitsByLog = false }
}

// mute drops what a host sends to other servers, but not what it sends to clients. If it leads a
// shard, clients get its early replies, and followers do not get its entries.
func (n *nemesis) mute() func() {
	n.c.net.isolate(map[int]bool{n.c.anyHost().id: true}, len(n.c.hosts), false, true)
	return n.c.net.heal
}

// countEarly counts the situations of fast-path commits that one iteration of a replica shows.
func (c *cluster) countEarly(s *hosted, now *replica.State) {
	if n := now.Merged - s.seen.Merged; n != 0 {
		c.situations[earlyMerged] += int(n)
	}
}

// checkEarly fails the run if a log has contradicted what the client has reported. After a loss of
// data, a log may do so: the last transactions are gone, whether they were decided on the fast path
// or not. The checkers of histories find out whether older ones are, too.
func (s *simulation) checkEarly(coord *coordinator.Coordinator) {
	if n := coord.Stats().Ignored[coordinator.IgnoredContradiction]; n > 0 && !s.memory.void {
		s.w.fail("%d answers contradict the outcomes that a client has reported", n)
	}
}
