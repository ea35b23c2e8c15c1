package sim

import (
	"bytes"
	"slices"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/readcache"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/turn"
	"github.com/anodekv/anode/txn/twopc"
)

// The SDK does not say which path a call has taken. The simulator learns that from the frames of a
// process, and from the counts of its coordinator.

// Situations of commits.
const (
	turnUsed      = "commit in a turn"
	turnResent    = "commit sent again in a turn"
	commitDelayed = "Commit that waited for a later request"
)

// overheard is what the frames of a process have shown.
type overheard struct {
	// answers is the cipher of its latest login, or nil.
	answers *seal.Cipher
	// seq is the highest number of its transactions. merged has those with several parts.
	seq    uint64
	merged map[txn.ID]bool
	// reads has the nonces of its plain reads of one key.
	reads map[uint64]bool
}

// eachFrame calls fn with the frames of some kinds that it can read. It leaves data as it is.
func eachFrame(data []byte, cipher *seal.Cipher, fn func(*wire.Frame), kinds ...wire.Kind) {
	for len(data) > 0 {
		f, raw, rest, err := wire.Parse(data)
		if err != nil {
			return
		}
		data = rest
		switch {
		case !slices.Contains(kinds, f.Kind):
		case f.Flags&wire.FlagEncrypted == 0:
			fn(new(f))
		default:
			transport.EachWith(bytes.Clone(raw), wire.Keys{}, cipher, func(f wire.Frame) { fn(&f) })
		}
	}
}

// unwrap returns the request that a frame has, proposes, or has behind a head for the kernel.
func unwrap(kind wire.Kind, body []byte) (wire.Kind, []byte) {
	if _, read, ok := readcache.ParseHead(body); ok && kind == wire.KindCachedRead {
		return wire.KindRead, read
	}
	if p, ok := wire.ParseProposal(body); ok && kind == wire.KindPropose {
		return wire.Kind(p.Command[0]), p.Command[1:]
	}
	return kind, body
}

// requestCipher returns the cipher that reads the requests of all clients. Both may be nil.
func (a *access) requestCipher() *seal.Cipher {
	if a == nil {
		return nil
	}
	return a.requests
}

func (p *process) overhearRequests(data []byte) {
	cipher := p.program.s.c.access.requestCipher()
	eachFrame(data, cipher, p.overhearRequest, wire.KindSubmit, wire.KindPrepare, wire.KindPropose, wire.KindCommit, wire.KindAbort, wire.KindResolve)
	eachFrame(data, cipher, func(f *wire.Frame) {
		_, body := unwrap(f.Kind, f.Body)
		p.overhearRead(body)
	}, wire.KindRead, wire.KindCachedRead)
}

func (p *process) overhearRequest(f *wire.Frame) {
	s := p.program.s
	s.stranger.overhear(f)
	switch kind, body := unwrap(f.Kind, f.Body); kind {
	case wire.KindSubmit:
		if m := new(txn.Submit); txn.SubmitBody.Decode(body, m) == nil {
			p.noteCommit(m.ID, &m.Work, m.Turn, len(m.Parts) > 0)
		}
	case wire.KindPrepare:
		m := new(twopc.Prepare)
		if twopc.PrepareBody.Decode(body, m) != nil {
			return
		}
		if len(m.Parts) > 0 && !p.overheard.merged[m.ID] {
			s.c.situations[mergedAcross]++
			if slices.ContainsFunc(m.Work.Writes, func(w txn.Write) bool { return w.Adds() }) {
				s.c.situations[mergedSum]++
			}
		}
		p.noteCommit(m.ID, &m.Work, m.Turn, len(m.Parts) > 0)
	}
}

// noteCommit gives the ID of a commit to the attempts that it may belong to.
func (p *process) noteCommit(id txn.ID, work *txn.Work, rank uint64, merged bool) {
	p.overheard.seq = max(p.overheard.seq, id.Seq)
	if merged {
		p.overheard.merged[id] = true
		work.RestoreKeys()
	}
	for _, c := range p.program.callers {
		r := c.record
		if r == nil || r.ended || !r.sealed || id.Seq <= r.afterSeq || slices.Contains(r.ids, id) ||
			!slices.ContainsFunc(work.Writes, func(w txn.Write) bool { return slices.Contains(r.written, string(w.Key)) }) {
			continue
		}
		r.inTurn = rank != 0 && rank != turn.Urgent
		if r.inTurn {
			c.s.c.situations[turnUsed]++
			c.s.c.situations[turnResent] += min(1, len(r.ids))
		}
		r.ids = append(r.ids, id)
	}
}

func (p *process) overhearAnswers(data []byte) {
	eachFrame(data, p.overheard.answers, p.overhearRefusal, wire.KindRefusal)
	if p.credential != 0 && len(p.overheard.merged) > 0 {
		eachFrame(data, p.overheard.answers, p.overhearReply, wire.KindTxnReply)
	}
}

func (p *process) overhearRefusal(f *wire.Frame) {
	var m txn.Refusal
	switch count := p.program.s.c.situations; {
	case txn.RefusalBody.Decode(f.Body, &m) != nil:
	case m.Reason == txn.ReasonWrongShard:
		count[callMoved]++
	case m.Reason == txn.ReasonClock && m.Kind == wire.KindWatch:
		count[watchClock]++
	}
}

func (p *process) overhearReply(f *wire.Frame) {
	var m txn.TxnReply
	if txn.TxnReplyBody.Decode(f.Body, &m) == nil && m.Failure == txn.FailureDenied && p.overheard.merged[m.ID] {
		p.program.s.c.situations[deniedMerged]++
	}
}

// noteLayout gives a new layout to the transactions in progress.
func (p *process) noteLayout() {
	if p.coord == nil || !p.program.s.c.plan.Moves {
		return
	}
	for _, c := range p.program.callers {
		c.record.noteLayout(p.coord.Layout())
	}
}

// countCoordinator reads the counts of a process at its end.
func (p *process) countCoordinator() {
	if p.coord == nil {
		return
	}
	s := p.program.s
	s.checkEarly(p.coord.Coordinator)
	all, shared := p.coord.Stats(), p.coord.Shared()
	for name, n := range map[string]uint64{
		fastCommit: all.FastCommits, commitDelayed: all.Delayed, lastCommit: all.Last, withdrawnByClient: all.Withdrawn, plainHit: all.CachedReads,
		sharedRead: shared.Reads, sharedSkipped: shared.Skipped,
		mergedCommit: shared.Commits, mergedResent: shared.Resent, mergedLeft: shared.Left,
	} {
		if n > 0 {
			s.c.situations[name] += int(n)
		}
	}
}
