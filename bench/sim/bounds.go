package sim

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/leader/times"
)

// How a run follows the timeouts that its seed has drawn. No check of safety depends on them.

// What the cluster may have to wait for, one after the other, when all faults are repaired.
const (
	// boundElections is the share of election timeouts in [settleBound] with the defaults. A
	// replica waits for up to ten after long silences, and a view change or a recovery takes some
	// more. It covers the heartbeats, of which at least two fit into an election timeout.
	boundElections = 50
	// boundTransactions is the same for transaction timeouts. A client that is heard may hold its
	// locks for 17 of them.
	boundTransactions = 20
)

// allow returns a bound of liveness for the settings of the run, from that for the defaults. Longer
// timeouts add to it. Shorter ones take nothing, because much of it is for times that are fixed.
func (p Plan) allow(d wire.Duration) wire.Duration {
	return d + boundElections*max(0, p.Settings.Election-paxos.DefaultTiming().Election) +
		boundTransactions*max(0, p.Settings.TransactionTimeout-times.DefaultRecoverAfter)
}

// healing is [healing] for the settings of the run.
func (s *simulation) healing() wire.Duration { return s.plan().allow(healing) }

// shorten fits a delay of the network to an election timeout below the default. No leader can stay
// if a round trip takes longer than that, so an operator chooses it only for a faster network.
func (p Plan) shorten(d wire.Duration) wire.Duration {
	if usual, election := paxos.DefaultTiming().Election, p.timing().Election; election < usual {
		return d * election / usual
	}
	return d
}

// thinAfter is longer than most runs with the default timeouts.
const thinAfter = 15 * wire.Second

// thinning returns what is added to the pauses between transactions, and between faults. A run that
// waits for long timeouts takes minutes. A full load would cost too much processor time, and
// several faults a second would let no election end.
func (p Plan) thinning(now wire.Time) wire.Duration {
	if p.allow(0) == 0 {
		return 0
	}
	return max(0, wire.Duration(now)-thinAfter) / 5
}

// pauses returns what is added to the longest pause of a client.
func (s *simulation) pauses() wire.Duration {
	if hurries := s.ledger != nil && s.lull == 0; hurries || s.healed {
		return s.lull
	}
	return s.lull + s.plan().thinning(s.w.now)
}

// steadyOffloads returns the offloads that must do most of their work under a light load. A kernel
// acknowledges for one loss window after an iteration of its replica. If no heartbeat causes an
// iteration in time, the first entry after each pause goes to user space.
func (p Plan) steadyOffloads() replica.Offloads {
	if p.Shared && p.AwaitSync && p.mostShards() > 1 { // entries and acknowledgements share datagrams
		return p.Kernel.Offloads &^ (replica.OffloadBroadcast | replica.OffloadQuorum)
	}
	if p.async() && p.timing().Heartbeat > p.lossWindow() {
		return p.Kernel.Offloads &^ replica.OffloadAck
	}
	return p.Kernel.Offloads
}
