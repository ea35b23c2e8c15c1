package coordinator

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
	"github.com/anodekv/anode/txn/fastpath"
)

// Reads on the fast path, see package fastpath. Only the first copy of a request takes it. So
// whatever goes wrong, the next copy lets the leader ask its followers.
//
// Reads that need not be linearizable take it, too. Their transaction may then need no validation.
// That is of no use to a client whose transactions all write.

// onlyWriters is after how many such commits in a row those reads stop asking.
const onlyWriters = 32

// maxFastBytes bounds the keys of a request on the fast path, because a second copy is encoded
// anew.
const maxFastBytes = 64 << 10

// confirming is the fast path of reads at one shard.
type confirming struct {
	followers fastpath.Followers
	terms     fastpath.LastTerms
	saves     wire.Duration // by the leader's last answer; 0 if that had no offer
	// The reads before one Ready share a question, because it leaves after all of them have begun.
	// ready is the number of that Ready, and question is 0 if they take the slow path.
	ready, question uint64
	held            []*request // whose answers wait for followers
}

// fastRead is the fast path of one request.
type fastRead struct {
	// present means that it reads the present, and linearizable that its answer must be confirmed.
	present, linearizable bool
	question              uint64 // 0 on the slow path
	// answer is the body of an answer that is held, with its kind, sender and members.
	answer  []byte
	kind    wire.Kind
	from    Target
	members fastpath.Members
}

// asks reports whether a request for the present takes the fast path. It then sends the question.
func (c *Coordinator) asks(now wire.Time, req *request, linearizable bool, keyBytes int) bool {
	s, reads := &req.fast, &req.shard.confirming
	s.present, s.linearizable = true, linearizable
	if linearizable {
		c.paths.writers = 0
	} else if c.paths.writers >= onlyWriters {
		return false
	}
	if reads.saves == 0 || keyBytes > maxFastBytes || !c.cfg.takesFastPath(&c.paths.reads) {
		return false
	}
	if reads.ready != c.stats.Readies+1 {
		reads.ready, reads.question = c.stats.Readies+1, 0
		if reads.followers.Tag == 0 {
			reads.followers.Tag = c.cfg.Rand.Uint64() | 1
		}
		var buffer [wire.MaxReplicas]wire.ReplicaID
		q, to, enough := reads.followers.Ask(now, c.paths.reads.Within(&req.shard.unqueued.reads, reads.saves), buffer[:0])
		if enough {
			reads.question = q.Number
		}
		c.sender.TellSome(req.Shard, to, wire.KindConfirm, q.Append(req.questionBody[:0]))
	}
	s.question = reads.question
	return s.question != 0
}

// onSlowPath returns the body of a request that lets the leader ask its followers.
func onSlowPath(kind wire.Kind, body []byte) []byte {
	switch kind {
	case wire.KindScan:
		return revised(txn.ScanRequestBody, body, func(r *txn.ScanRequest) { r.Asks = false })
	case wire.KindValidate:
		return revised(txn.ValidateRequestBody, body, func(r *txn.ValidateRequest) { r.Asks = false })
	default:
		return revised(txn.ReadRequestBody, body, func(r *txn.ReadRequest) { r.Asks, r.Cache = false, min(r.Cache, fastpath.Wanted) })
	}
}

// revised returns a changed copy of the body of a request.
func revised[T any](codec wire.Codec[T], body []byte, change func(*T)) []byte {
	var r T
	if err := codec.Decode(body, &r); err != nil {
		panic("coordinator: cannot decode its own request: " + err.Error())
	}
	change(&r)
	return codec.Append(make([]byte, 0, newBody), &r)
}

// accepts reports whether an answer may be used now, and whether followers have confirmed it, to
// the leader or to this client. If it has to wait for them, it is handled again later. With
// the option ConfirmLater it counts as confirmed, with a doubt.
func (c *Coordinator) accepts(now wire.Time, req *request, from Target, kind wire.Kind, body, terms []byte) (ok, confirmed bool) {
	s, reads := &req.fast, &req.shard.confirming
	t, ok := reads.terms.Parse(terms)
	if !ok || t.Unconfirmed && s.question == 0 {
		c.ignore(IgnoredMalformed)
		return false, false
	}
	if !s.present {
		return true, false
	}
	reads.saves = t.Saves
	reads.followers.SetMembers(&t.Members)
	if t.Unconfirmed && !reads.followers.Confirm(s.question, &t.Members) {
		patience := t.Saves + times.FollowerPatience
		rd := req.read
		if !rd.confirmLater {
			if len(s.answer) == 0 {
				reads.held = append(reads.held, req)
				req.Answered(now, from.Replica)
				c.sender.Postpone(now, &req.Request, patience)
			}
			s.answer, s.kind, s.from, s.members = append(s.answer[:0], body...), kind, from, t.Members
			return false, false
		}
		rd.Doubt = rd.Doubt.And(c.cfg.Doubts.Add(from.Shard, &reads.followers, s.question, &t.Members, now.Add(patience)))
	}
	switch took := now.Sub(req.Begun()); {
	case t.Saves == 0:
	case req.cached.staysFast:
		c.paths.reads.TookCached(now, &req.shard.unqueued.reads, took, t.Saves)
	default:
		c.paths.reads.TookAt(now, &req.shard.unqueued.reads, took, t.Saves)
	}
	if t.Unconfirmed {
		c.stats.FastReads += req.calls()
	} else {
		c.stats.SlowReads += req.calls()
	}
	return true, t.Unconfirmed || s.linearizable
}

// calls returns for how many reads a request counts. Each key of a shared one may be another's.
func (req *request) calls() uint64 {
	if req.read.shared {
		return uint64(len(req.slots))
	}
	return 1
}

// onConfirmed handles the answer of a follower.
func (c *Coordinator) onConfirmed(now wire.Time, from Target, body []byte) {
	a, ok := wire.ParseConfirmation(body)
	shard := c.shards[from.Shard]
	if !ok || shard == nil {
		c.ignore(IgnoredMalformed)
		return
	}
	reads := &shard.confirming
	if !reads.followers.Answered(now, from.Replica, &a) {
		c.ignore(IgnoredLate)
		return
	}
	for i := len(reads.held) - 1; i >= 0; i = min(i, len(reads.held)) - 1 { // an answer can release several
		if s := &reads.held[i].fast; reads.followers.Confirm(s.question, &s.members) {
			c.Step(now, s.from, s.kind, s.answer)
		}
	}
	c.sender.Follows(now, shard.route, a.View)
}

// drop forgets the held answer of a request that has ended.
func (s *confirming) drop(req *request) {
	s.held = slices.DeleteFunc(s.held, func(other *request) bool { return other == req })
}
