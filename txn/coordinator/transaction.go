package coordinator

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/tapir"
	"github.com/anodekv/anode/txn/twopc"
)

// stage is the state of a transaction.
//
//	new ──> voting ──┬───────────────────┬──> committing ──┐
//	 │        │      └──> uncertain or ──┤                 ├──> finished
//	 │        │           withdrawing    └──> aborting ────┤
//	 └────────┴───────────────┴────────────────────────────┘
type stage uint8

const (
	// stageNew means that nothing was sent. The transaction waits for sessions and has no ID.
	stageNew stage = iota
	// stageVoting means that it was sent and that no outcome is known.
	stageVoting
	// stageUncertain means that a participant has no record of it. The coordinator asks the others
	// for the outcome.
	stageUncertain
	// stageWithdrawing means that the participants are asked to give their votes back. From then on
	// a yes proves nothing.
	stageWithdrawing
	// stageCommitting means that it is committed, and that participants still have to learn this.
	stageCommitting
	// stageAborting means that it is aborted, and that participants still have to learn this.
	stageAborting
	// stageFinished means that no participant needs another message.
	stageFinished
)

var stageNames = [...]string{"new", "voting", "uncertain", "withdrawing", "committing", "aborting", "finished"}

func (s stage) String() string { return stageNames[s] }

var nextStages = [...][]stage{
	stageNew:         {stageVoting, stageFinished},
	stageVoting:      {stageUncertain, stageWithdrawing, stageCommitting, stageAborting, stageFinished},
	stageWithdrawing: {stageCommitting, stageAborting, stageFinished},
	stageUncertain:   {stageCommitting, stageAborting, stageFinished},
	stageCommitting:  {stageFinished},
	stageAborting:    {stageFinished},
	stageFinished:    {},
}

// vote is what a participant has reported.
type vote uint8

const (
	voteNone vote = iota // no vote yet
	voteYes
	// The remaining ones are final: the participant needs no further message.
	voteCommitted // it has applied the commit
	voteAborted   // it voted no, refused, or applied the abort
	voteNoRecord  // it has no record of the transaction and never will
)

func (v vote) final() bool { return v >= voteCommitted }

// participant is a shard that takes part in a transaction.
type participant struct {
	transaction *transaction
	shard       *shard
	session     wire.Op
	version     wire.Op   // of its ownership, in the layout by which the work was split
	work        txn.Work  // until it is sent
	parts       txn.Parts // of the work
	vote        vote
	additions   int      // in the work
	sums        []int64  // their results, see [txn.TxnReply]
	request     *request // the unanswered one, if any
	deferred    *request // a Prepare that waits for the votes of others
	hot         keyHash  // of a key in its work that was hot when it was sent, or 0
	// provisional means that it has voted yes at voteTime, and that a power loss may take the vote.
	provisional bool
	voteTime    txn.Timestamp
	// written has the keys that it writes, and awaited means that a request waits for them.
	written keyFilter
	awaited bool
	// keeps means that the low-water mark may pass the transaction here, see aside.go.
	keeps bool
	// scansFromStart means that the work has a range without a start.
	scansFromStart bool
	// tally counts the early replies about the request with this hash. It is nil if the request was
	// sent to the leader alone.
	tally *tapir.Tally
	hash  uint64
	cells [wire.ProposalCells]wire.Cell // of the work, if it was proposed
	// logged means that its log has answered the proposal.
	logged bool
	// late means that the transaction was withdrawn because of it, and that it has not answered
	// since.
	late bool
}

// transaction is a transaction with writes. It lives from the caller's Commit until no participant
// needs another message, and until the low-water mark has passed it.
type transaction struct {
	token        uint64
	seq          uint64 // 0 until it is sent
	participants []participant
	single       [1]participant // memory of participants if there is one
	stage        stage
	begun        wire.Time     // when it was sent
	took         wire.Duration // until its caller had the answer, or 0
	logged       int           // participants, see there
	reported     Result        // what was reported before the logs had answered, or 0
	yes          int           // participants that have voted yes; each counts once
	time         txn.Timestamp // the largest of their timestamps, then that of the commit
	// secrets prove the outcome to the participants. Each is sent only after the logs have decided
	// for its outcome.
	secrets secrets
	// abortedBy is a participant whose no, refusal or missing record prevents the commit.
	abortedBy wire.ShardID
	// lostState means that this participant has lost its state. That does not prove anything.
	lostState bool
	// neverVoted means that its session had expired before the Prepare came. That proves the abort.
	neverVoted  bool
	deletesOnly bool // it may use the reserve for deletes
	// stamped means that the caller wants the stamp. Wrong clocks never fail one without work.
	stamped bool
	// rank is that of its turn, or 0.
	rank uint64
	// last is the participant that votes after all others, or nil. See last.go.
	last *participant
	// probe is the unanswered question whether the last participant serves, or nil.
	probe *request
	// withdrawal is what withdraw.go knows about the transaction.
	withdrawal withdrawal
	// hurried means that a request waits for its locks at some participant. urgent means that
	// the leaders expect that.
	hurried, urgent bool
	// resubmitted means that its first session had expired, and that it is retried in a new one.
	resubmitted bool
	// cancelled means that the caller is gone. No further participant prepares it.
	cancelled bool
	// passed means that the low-water mark has passed it unfinished. aside means that its
	// participants must keep it nevertheless, see aside.go.
	passed, aside bool
	// merged means that it has the parts of several callers, and left that one of them is gone.
	merged, left bool
	// rejected is the final refusal of a request, after which a participant was asked to abort.
	rejected   Cause
	cause      Cause
	waitingFor *shard     // for its session
	outcome    Completion // zero until the outcome is known
	askers     []uint64   // tokens of the calls of Outcome that wait for it
}

func newTransaction(token uint64, participants int) *transaction {
	t := &transaction{token: token}
	if participants == 1 {
		t.participants = t.single[:]
	} else {
		t.participants = make([]participant, participants)
	}
	return t
}

func (t *transaction) enter(next stage) {
	if !slices.Contains(nextStages[t.stage], next) {
		panic(fmt.Sprintf("coordinator: a transaction cannot change from %v to %v", t.stage, next))
	}
	t.stage = next
}

func (t *transaction) participant(shard wire.ShardID) *participant {
	for i := range t.participants {
		if t.participants[i].shard.id == shard {
			return &t.participants[i]
		}
	}
	return nil
}

// sums returns the results of all additions. It returns false if a participant has not reported its
// part. That can happen if transaction recovery has committed the transaction.
func (t *transaction) sums() (all []int64, ok bool) {
	for i := range t.participants {
		p := &t.participants[i]
		if len(p.sums) != p.additions {
			return nil, false
		}
		all = append(all, p.sums...)
	}
	return all, true
}

// lastCause returns the last obstacle that the transaction met.
func (t *transaction) lastCause() Cause {
	if t.waitingFor != nil {
		return firstCause([]*request{t.waitingFor.opening})
	}
	var requests []*request
	if t.probe != nil {
		requests = append(requests, t.probe)
	}
	for i := range t.participants {
		if req := t.participants[i].request; req != nil {
			requests = append(requests, req)
		}
	}
	if t.withdrawal.cause != (Cause{}) {
		return t.withdrawal.cause
	}
	if len(requests) > 0 {
		return firstCause(requests)
	}
	return t.cause
}

// ask sends a participant a request, in place of the one that it has not answered.
func (c *Coordinator) ask(now wire.Time, p *participant, req *request) {
	c.dropRequest(p)
	req.Shard, req.participant = p.shard.route, p
	p.request = req
	c.sender.Send(now, &req.Request)
}

func (c *Coordinator) dropRequest(p *participant) {
	p.deferred = nil
	if p.request != nil {
		c.release(p.request)
		p.request = nil
	}
}

// askOutcome sends a participant a Commit or an Abort, or asks for the outcome with a Resolve.
func (c *Coordinator) askOutcome(now wire.Time, p *participant, kind wire.Kind) {
	t, id := p.transaction, c.id(p.transaction)
	req := c.pool.getRequest()
	req.Kind, req.Held = kind, true
	switch kind {
	case wire.KindCommit:
		req.Body = twopc.CommitBody.Append(req.Body, &twopc.Commit{ID: id, Time: t.time, Secret: t.secrets.commit, Credential: c.cfg.Credential})
	case wire.KindAbort:
		req.Body = twopc.AbortBody.Append(req.Body, &twopc.Abort{ID: id, Because: t.abortedBy, Secret: t.secrets.abort, Credential: c.cfg.Credential})
	case wire.KindResolve:
		req.Body = c.appendResolve(req.Body, p)
	default:
		panic(fmt.Sprintf("coordinator: %v is not about an outcome", kind))
	}
	c.ask(now, p, req)
}

// appendResolve appends the question about a transaction of this client.
func (c *Coordinator) appendResolve(dst []byte, p *participant) []byte {
	t := p.transaction
	m := twopc.Resolve{ID: c.id(t), Session: p.session, Credential: c.cfg.Credential, Undecidable: t.lostState || t.withdrawal.stranded}
	if t.stage == stageWithdrawing {
		m.Withdraw = t.secrets.withdraw
	}
	return twopc.ResolveBody.Append(dst, &m)
}

// secrets are the secrets of one transaction.
type secrets struct{ commit, abort, withdraw twopc.Secret }

func (s *secrets) hashes() twopc.SecretHashes {
	return twopc.SecretHashes{Commit: s.commit.Hash(), Abort: s.abort.Hash()}
}

func newSecrets(random *rand.ChaCha8) (s secrets) {
	_, _ = random.Read(s.commit[:]) // it never fails
	_, _ = random.Read(s.abort[:])
	_, _ = random.Read(s.withdraw[:])
	return s
}
