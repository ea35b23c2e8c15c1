package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/topology"
)

// Bits can flip in memory. A replica verifies its bytes when it writes a checkpoint, sends a
// snapshot, or differs from the majority. If they are damaged, the keeper ends the replica and
// starts it again. To the protocol that is a restart: the replica loads its journal, or recovers.

// damagePause is the least time between two restarts of a damaged replica, and between two of its
// leadership transfers.
const damagePause = 10 * time.Second

// noteDamage takes any error from reading a snapshot, and reports whether the replica is damaged.
func (s *hosted) noteDamage(err error) bool {
	if errors.Is(err, participant.ErrDamaged) {
		s.damage.CompareAndSwap(nil, &err)
		wait.Wake(s.wakeKeeper)
	}
	return s.damage.Load() != nil
}

// verify reads all data of a replica, unless that ends meanwhile.
func (s *hosted) verify() {
	ctx := context.Background()
	state, err := ask(ctx, s, func(r *replica.Replica) *participant.Snapshot { return engineOf(r).Snapshot() })
	var cursor []byte
	for last := false; err == nil && !last; {
		if _, cursor, last, err = state.VerifiedPiece(cursor, checkpointPiece); err == nil {
			err = s.do(ctx, func(*replica.Replica) { state.Passed(cursor) })
		}
	}
	s.noteDamage(err)
	_ = s.do(ctx, func(*replica.Replica) { state.Release() })
}

// copyRejected logs and reports a snapshot that a replica has rejected. nil ends the problem.
func (n *Node) copyRejected(id topology.ID, source string, err error) {
	p := admin.Problem{Cause: admin.CauseBadCopy, Severity: admin.Failure, Shard: &id, Logged: true}
	if err == nil {
		n.Solved(p)
		return
	}
	if !slices.Contains(n.members(id), n.cfg.Name) {
		p.Severity = admin.Warning // the other shards need the node
	}
	p.Text = fmt.Sprintf("the copy of the shard from %s is damaged, and is fetched again after a pause: "+
		"if that lasts, restart %[1]s, and test the memory of both machines", source)
	n.Report(p)
	n.cfg.Log.Error(p.Text, "shard", uint32(id), "cause", p.Cause, "error", err) // which can quote keys
}

// repair is the state of the repairs of one shard's replica.
type repair struct {
	text    string    // of the last report
	endedAt time.Time // when the replica was last ended
	// The replica transfers the leadership of view to successor, and has begun to at handedAt.
	view      wire.View
	successor string
	handedAt  time.Time
}

// repairs has the shards whose replica is damaged, or was lately. Only the keeper uses it.
type repairs map[topology.ID]repair

// step ends the damaged replicas that may end, and returns their shards. waits: others are left.
func (all repairs) step(run context.Context, n *Node) (ended []topology.ID, waits bool) {
	for _, s := range n.hosted.all() {
		r, known := all[s.Shard]
		switch {
		case s.damage.Load() != nil:
			r.report(n, s, admin.Failure, "the replica's data in memory is damaged, and is loaded again from the disk or from the other members. "+
				"If this lasts, no good copy is in reach: start the other members, or save the data with `anode dump`")
			if !r.stepAside(run, s, stopTurn(n.view(), n.cfg.Name)) {
				waits = true
				break
			}
			n.hosted.end(s, &n.problems)
			if err := s.odd.retract(); err != nil {
				n.cfg.Log.Error("the node cannot note that its data no longer differs", "shard", uint32(s.Shard), "error", err)
			}
			ended, r.endedAt, r.successor = append(ended, s.Shard), time.Now(), ""
		case known:
			r.report(n, s, admin.Warning, "the replica's data in memory was damaged, and the node has replaced it. "+
				"Clients may have read wrong values before: test the memory of this machine")
		default:
			continue
		}
		if all[s.Shard] = r; s.damage.Load() == nil && time.Since(r.endedAt) > repairedFor {
			delete(all, s.Shard)
			n.Solved(admin.Problem{Cause: admin.CauseDamaged, Shard: new(s.Shard)})
		}
	}
	return ended, waits
}

// report reports the problem, and logs each change of it.
func (r *repair) report(n *Node, s *hosted, severity admin.Severity, text string) {
	n.Report(admin.Problem{Cause: admin.CauseDamaged, Severity: severity, Shard: new(s.Shard), Text: text, Logged: true})
	log := n.cfg.Log.With("shard", uint32(s.Shard), "cause", admin.CauseDamaged)
	switch err := s.damage.Load(); {
	case r.text == text:
	case err != nil:
		log.Error(text, "error", *err)
	default:
		log.Warn(text)
	}
	r.text = text
}

// stepAside reports whether a damaged replica may end now. One without a copy on its disk waits
// until the shard can do without its log, as before an orderly stop. Meanwhile it transfers
// leadership, so that clients and recovering members get good data.
func (r *repair) stepAside(run context.Context, s *hosted, turn uint32) bool {
	rested := time.Since(r.endedAt) >= damagePause
	if rested && (s.journal != nil && !s.needsRepair() || s.odd.set.Load()) {
		return true
	}
	type answer struct {
		spare   bool
		view    wire.View
		present []string // the followers of a leader
	}
	ctx, cancel := context.WithTimeout(run, dutiesEvery)
	defer cancel()
	a, _ := ask(ctx, s, func(r *replica.Replica) (a answer) {
		e := engineOf(r)
		m, state, seen := e.Membership(), e.State(), e.Presence()
		alone := len(m.Names) == 1 && m.Self != paxos.Guest
		a.spare, a.view = rested && !alone && !r.Left() && e.Stop(replica.SystemClock{}.Now().Now, turn, true) == nil, state.Promised
		for i, name := range m.Names {
			if state.Role.Serving && i != int(m.Self) && seen.Members[i].State == paxos.MemberPresent {
				a.present = append(a.present, name)
			}
		}
		return a
	})
	if len(a.present) > 0 && time.Since(r.handedAt) >= damagePause {
		r.view, r.successor, r.handedAt = a.view, a.present[drawNumber()%uint64(len(a.present))], time.Now()
	} else if a.view != r.view {
		r.successor = ""
	}
	return a.spare
}
