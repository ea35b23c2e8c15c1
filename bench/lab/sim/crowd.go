package sim

import (
	"fmt"
	"math/rand"
	"slices"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/internal/paxos/seal"
	"github.com/anodekv/anode/internal/txn/share"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc/coordinator"
)

// In some runs the first client has a crowd of further callers. They run the same transactions as
// all others, in bursts, so that they share requests.

// Situations of callers that share requests.
const (
	sharedRead    = "read that shared a request"
	sharedSkipped = "shared read with a key that the leader skipped"
	sharedOverdue = "shared read that was given up"
	mergedCommit  = "commit merged with others"
	mergedAcross  = "commit over several shards merged with others"
	mergedSum     = "addition merged with others"
	mergedResent  = "merged commit sent again"
	mergedLeft    = "caller that left a merged commit"
	mergedAsked   = "outcome that a caller has asked for after it had left"
)

const (
	// firstOfCrowd is the number of the first caller of a crowd in the history.
	firstOfCrowd = 50_000
	// burstLength is the number of transactions of each caller in a burst, and burstPause the
	// longest time between two bursts.
	burstLength = 3
	burstPause  = 500 * wire.Millisecond
	// impatientShare is the share of a crowd's calls that are cancelled within impatience.
	impatientShare = 0.05
	impatience     = 3 * wire.Millisecond
)

// drawCrowd gives a third of the runs a crowd. The keys of a run are so few that a client would
// soon stop sharing, so most crowds go on whatever the conflicts.
func (p *Plan) drawCrowd(seed int64) {
	if r := rand.New(rand.NewSource(seed ^ 0x63726f7764)); r.Intn(3) == 0 {
		p.Crowd, p.Stubborn = 8+r.Intn(9), r.Intn(5) > 0
	}
}

// maxConflicts returns [share.Config.MaxConflicts].
func (p Plan) maxConflicts() float64 {
	if p.Stubborn {
		return txn.MaxParts
	}
	return 0
}

// startCrowd adds the callers of the crowd, if the run has one, and begins its bursts.
func (s *simulation) startCrowd() {
	if s.plan().Crowd == 0 {
		return
	}
	first := s.clients[0]
	for i := range s.plan().Crowd {
		first.callers = append(first.callers, &client{process: first.process, id: firstOfCrowd + i, inCrowd: true})
	}
	var again func()
	again = func() {
		s.burst()
		s.w.after(s.w.between(0, burstPause+4*s.lull), again)
	}
	s.w.after(s.w.between(0, burstPause), again)
}

// burst lets the idle callers of the crowd begin at once.
func (s *simulation) burst() {
	for _, c := range s.clients[0].callers[1:] {
		if c.left = burstLength; !c.busy {
			c.nextOfBurst()
		}
	}
}

// nextOfBurst starts the next transaction of a caller of the crowd. Most are of kinds that can be
// merged.
func (c *client) nextOfBurst() {
	if c.left == 0 || c.s.stopping || c.busy {
		return
	}
	c.left--
	r, registers := c.s.w.rand, c.s.plan().Registers
	switch r.Intn(9) {
	case 0:
		a := c.begin()
		a.put(register(r.Intn(registers)), c.unique())
		a.commit()
	case 1:
		c.transfer()
	case 2:
		c.view(account(r.Intn(c.s.plan().Accounts)), register(r.Intn(registers)))
	case 3, 4, 5:
		c.writeOwn()
	case 6:
		c.begin().addToSums()
	default:
		c.next()
	}
}

// writeOwn reads and writes two keys that no other caller uses. They are in the first and the last
// group, so that all such transactions have the same participants.
func (c *client) writeOwn() {
	var keys []string
	for i, groups := 0, []int{0, c.s.plan().Groups - 1}; len(keys) < len(groups); i++ {
		if key := fmt.Sprintf("o%d-%d", c.id, i); int(c.s.c.topology.Map.Of([]byte(key))) == groups[len(keys)] {
			keys = append(keys, key)
		}
	}
	a := c.begin()
	a.read(false, func() {
		for _, key := range keys {
			a.put(key, c.unique())
		}
		a.commit()
	}, keys...)
}

// checkConflict fails the run if a transaction has failed for another one.
func (a *attempt) checkConflict(done *coordinator.Completion) {
	is := func(key []byte) bool { return string(key) == string(done.Key) }
	if done.Result == coordinator.ResultConflict && len(done.Key) > 0 && len(a.scanned) == 0 &&
		!slices.ContainsFunc(a.reads, func(r txn.Read) bool { return is(r.Key) }) &&
		!slices.ContainsFunc(slices.Concat(a.write, a.entry.receipts()), func(w txn.Write) bool { return is(w.Key) }) {
		a.c.s.w.fail("client %d: a conflict on %q, which its transaction does not use", a.c.id, done.Key)
	}
}

// countMerged counts a committed transaction that has followed another one in a merged commit.
func (a *attempt) countMerged(done *coordinator.Completion) {
	keys := make([]string, len(a.write))
	for i := range keys {
		keys[i] = string(a.write[i].Key)
	}
	if done.Part > 0 && !a.c.sameShard(keys) {
		a.c.s.c.situations[mergedAcross]++
	}
	if done.Part > 0 && a.adds {
		a.c.s.c.situations[mergedSum]++
	}
}

// endUnknown ends a transaction whose outcome its caller did not get. A caller of the crowd asks
// for it, so that the checkers of the history judge the answer.
func (a *attempt) endUnknown(id txn.ID) {
	c := a.c
	if work := (txn.Work{Writes: a.write}); !c.inCrowd || work.HasOperations() {
		a.end(check.Unknown)
		return
	}
	c.coord.Outcome(c.now(), c.await(func(done coordinator.Completion) {
		switch done.Result {
		case coordinator.ResultCommitted:
			c.s.c.situations[mergedAsked]++
			a.end(check.Committed)
		case coordinator.ResultConflict, coordinator.ResultRejected:
			c.s.c.situations[mergedAsked]++
			a.end(check.Aborted)
		default:
			a.end(check.Unknown)
		}
	}), id)
	c.plan()
}

// countShared adds what the process has shared since the last call to the situations.
func (p *process) countShared() {
	now, was := p.coord.Shared(), p.shared
	if now == was {
		return
	}
	for name, n := range map[string]uint64{
		sharedRead: now.Reads - was.Reads, sharedSkipped: now.Skipped - was.Skipped, sharedOverdue: now.Overdue - was.Overdue,
		mergedCommit: now.Commits - was.Commits, mergedResent: now.Resent - was.Resent,
		mergedLeft: now.Left - was.Left,
	} {
		if n > 0 {
			p.s.c.situations[name] += int(n)
		}
	}
	p.shared = now
}

// newShared returns the coordinator of a process.
func (p *process) newShared(cfg coordinator.Config) *share.Coordinator {
	p.shared = share.Stats{}
	room := datagramBytes
	if p.s.plan().Access {
		room -= seal.ClientOverhead
	}
	if len(p.callers) == 1 { // the jitter of the network would mostly count as queues
		cfg.QueuedTrips = 40
	}
	return share.New(share.Config{Config: cfg, DatagramBytes: room, MaxConflicts: p.s.plan().maxConflicts()})
}

// calls are the operations that can share requests.
type calls interface {
	Read(now wire.Time, token uint64, keys [][]byte, linearizable bool)
	ReadForUpdate(now wire.Time, token uint64, keys [][]byte, age wire.Duration)
	Commit(now wire.Time, token uint64, work txn.Work)
}

// calls returns where the calls of a process go. Without a crowd they go straight to the
// coordinator, as those of older clients do.
func (p *process) calls() calls {
	if len(p.callers) == 1 {
		return p.coord.Coordinator
	}
	return p.coord
}

// working reports whether a caller of the process has a transaction in progress.
func (p *process) working() bool {
	return slices.ContainsFunc(p.callers, func(c *client) bool { return c.busy })
}
