package pathmtu

import "github.com/anodekv/anode/paxos/wire"

// A train is the pieces of one datagram, sent in one call. The system or the NIC cuts it into
// packets (UDP_SEGMENT). Some devices refuse that, and some lose trains silently. So each check of
// a path ends with a train of two probes, and pieces are sent one by one unless its last probe is
// answered.

// MaxTrain is the size of the largest datagram that is sent as a train. The kernel programs store
// no larger entry.
const MaxTrain = 16 << 10

// trains is what a path does with trains.
type trains struct {
	arrive bool
	// unanswered is the number of the last probe, or 0 after its answer.
	unanswered wire.Op
}

// probeTrains sends a train of probes on a path whose size is known.
func (ps *Paths) probeTrains(p *path) {
	t := &p.trains
	if ps.cfg.SendTrain == nil || !p.Settled || p.Bytes < Safe || p.Bytes >= MaxTrain {
		*t = trains{}
		return
	}
	lost := t.unanswered != 0
	t.unanswered, ps.scratch = wire.Op(ps.cfg.Random()|1), ps.scratch[:0]
	for _, number := range [...]wire.Op{0, t.unanswered} {
		ps.scratch = appendPadded(ps.scratch, wire.Header{Kind: wire.KindPathProbe, Op: number}, p.Bytes)
	}
	if sent := ps.cfg.SendTrain(p.to, ps.scratch, p.Bytes); lost || !sent {
		t.arrive = false
	}
}

// answered takes the answer to any probe.
func (t *trains) answered(number wire.Op) {
	if number != 0 && number == t.unanswered {
		*t = trains{arrive: true}
	}
}

// Trains reports whether trains reach a peer. It sends no probe.
func (ps *Paths) Trains(now wire.Time, to wire.Addr) bool {
	p := ps.find(to)
	return p != nil && p.trains.arrive && p.Settled && !p.mayBeOld(now)
}
