package pathmtu

import "github.com/anodekv/anode/internal/wire"

// A GSO batch is the pieces of one datagram, sent in one call. The system or the NIC cuts it into
// packets (UDP_SEGMENT). Some devices refuse that, and some lose GSO batches silently. So each
// check of a path ends with a GSO batch of two probes, and pieces are sent one by one unless its
// last probe is answered.

// MaxGSOBatch is the size of the largest datagram that is sent as a GSO batch. The kernel programs
// store no larger entry.
const MaxGSOBatch = 16 << 10

// gsoBatches is what a path does with GSO batches.
type gsoBatches struct {
	arrive bool
	// unanswered is the number of the last probe, or 0 after its answer.
	unanswered wire.Op
}

// probeGSOBatches sends a GSO batch of probes on a path whose size is known.
func (ps *Paths) probeGSOBatches(p *path) {
	t := &p.gsoBatches
	if ps.cfg.SendGSOBatch == nil || !p.Settled || p.Bytes < Safe || p.Bytes >= MaxGSOBatch {
		*t = gsoBatches{}
		return
	}
	lost := t.unanswered != 0
	t.unanswered, ps.scratch = wire.Op(ps.cfg.Random()|1), ps.scratch[:0]
	for _, number := range [...]wire.Op{0, t.unanswered} {
		ps.scratch = appendPadded(ps.scratch, wire.Header{Kind: wire.KindPathProbe, Op: number}, p.Bytes)
	}
	if sent := ps.cfg.SendGSOBatch(p.to, ps.scratch, p.Bytes); lost || !sent {
		t.arrive = false
	}
}

// answered takes the answer to any probe.
func (t *gsoBatches) answered(number wire.Op) {
	if number != 0 && number == t.unanswered {
		*t = gsoBatches{arrive: true}
	}
}

// GSOBatches reports whether GSO batches reach a peer. It sends no probe.
func (ps *Paths) GSOBatches(now wire.Time, to wire.Addr) bool {
	p := ps.find(to)
	return p != nil && p.gsoBatches.arrive && p.Settled && !p.longSilent(now)
}
