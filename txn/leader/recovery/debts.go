package recovery

import (
	"fmt"
	"maps"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/participant"
)

// Abandoned locks. If a coordinator falls silent, its transactions keep their locks until
// transaction recovery settles them, after a quarter of a second. A client could abandon one such
// transaction after the other, each with a lock on everything, and so stop all other clients.
//
// Therefore each host has a debt: the time for which its abandoned transactions held locks while
// requests waited at the shard. A small debt is allowed, because clients crash. A host with a
// larger debt can prepare nothing until enough of the debt has expired.
//
// Lost packets and overload look like that, too, and one host may be many programs. So the debt
// does not bar a client that has ended a transaction since it last abandoned one. A barred client
// does that by giving up the refused transaction, and then sends it again. A client that has done
// neither may be an old one under a new ID. It is barred only from the keys for which others wait.

const (
	// debtDivisor is the divisor of the passing time by which a debt shrinks. In the long run a
	// host locks out others for no larger part of the time.
	debtDivisor = 20
	// maxDebtors bounds the hosts with a recorded debt.
	maxDebtors = 4096
	// maxExempt bounds the clients that are recorded.
	maxExempt = 1 << 16
)

// debts records which hosts hold locks, and what hosts owe.
type debts struct {
	holders map[txn.ID]Holder // of the transactions that were prepared in this term
	byHost  map[wire.Host]*debt
	// exempt is true for a client that has last ended a transaction, and false if it has abandoned
	// it.
	exempt map[txn.ClientID]bool
}

func newDebts() debts {
	return debts{holders: map[txn.ID]Holder{}, byHost: map[wire.Host]*debt{}, exempt: map[txn.ClientID]bool{}}
}

// Holder is the client's host that prepared a transaction, and when.
type Holder struct {
	Host  wire.Host // invalid if the transaction was prepared before this term
	Since wire.Time
	// Coordinator is who sent it, until it is told that a request waits.
	Coordinator wire.Caller
	// Op has the vote. Provisional means that the coordinator takes provisional votes.
	Op          wire.Op
	Provisional bool
	// awaited means that a request has waited for one of its writes.
	awaited bool
	// Level is the feature level at Op. A later one may not be on disk when the vote is.
	Level wire.Level
	// withdrawnAt is an op at which the vote was withdrawn, or 0.
	withdrawnAt wire.Op
}

// Holder returns who has prepared a transaction. It is zero if the transaction is not prepared.
func (r *Recovery) Holder(id txn.ID) Holder { return r.debts.holders[id] }

// Prepared records who has sent the Prepare that has just got a yes.
func (r *Recovery) Prepared(now wire.Time, id txn.ID, from wire.Caller, provisional bool) {
	r.debts.holders[id] = Holder{wire.HostOf(from.Addr), now, from, r.shard.State.Applied(), provisional, false, r.shard.State.Level(), 0}
}

// Awaited records that a request waits for a prepared transaction, and whether its coordinator is
// told so.
func (r *Recovery) Awaited(id txn.ID, told bool) {
	h := r.debts.holders[id]
	if h.awaited = true; told {
		h.Coordinator = wire.Caller{}
	}
	r.debts.holders[id] = h
}

// VoteHeld reports whether the yes-vote for a transaction waits for the disks.
func (r *Recovery) VoteHeld(id txn.ID) bool { return !r.shard.Disk.Covers(r.debts.holders[id].Op) }

// debt is what one host owes.
type debt struct {
	owed wire.Duration
	at   wire.Time // owed includes all locks until then
}

// left returns what is left of the debt.
func (d *debt) left(now wire.Time) wire.Duration { return max(0, d.owed-now.Sub(d.at)/debtDivisor) }

// updateDebts raises the debt of a host if one of its transactions had to be settled.
func (r *Recovery) updateDebts(now wire.Time, result *participant.Result) {
	if result.Released == nil {
		return
	}
	h := r.debts.holders[result.ID]
	delete(r.debts.holders, result.ID)
	if h.withdrawnAt != 0 { // its coordinator has ended it
		return
	}
	if result.Kind == wire.KindSettle && h.Host.IsValid() {
		r.lateness.settled(result.ID, h.Since)
	}
	inquiry := r.byID[result.ID]
	silent := result.Kind == wire.KindSettle && now.Sub(h.Since) >= r.cfg.RecoverAfter
	if !h.Host.IsValid() || !silent || inquiry == nil || inquiry.late || now.Sub(inquiry.begun) > times.PromptRecovery {
		return
	}
	// No coordinator can delay the inquiry for longer while others wait. Beyond it, an outage is to
	// blame.
	if r.coordinators.harmed(h.Since) && now.Sub(h.Since) <= (times.PatienceFactor+2)*r.Silence()+times.PromptRecovery {
		r.debts.judge(result.ID.Client, false)
		r.debts.add(now, h, float64(r.cfg.RecoverAfter)/float64(r.Silence()))
	}
}

// add adds a share of the time for which a host has held locks. The rest is what a busy shard has
// waited longer than usual. Locks that the host held at the same time count once.
func (d *debts) add(now wire.Time, h Holder, share float64) {
	of := d.byHost[h.Host]
	if of == nil {
		if !d.makeRoom(now) {
			return
		}
		of = &debt{at: h.Since}
		d.byHost[h.Host] = of
	}
	held := wire.Duration(share * float64(now.Sub(max(h.Since, of.at))))
	of.owed, of.at = of.left(now)+max(0, held), now
}

// ends records that a client ends a transaction, or tries to.
func (d *debts) ends(from wire.Addr, client txn.ClientID) {
	if len(d.byHost) > 0 && d.byHost[wire.HostOf(from)] != nil {
		d.judge(client, true)
	}
}

func (d *debts) judge(client txn.ClientID, exempt bool) {
	if len(d.exempt) == maxExempt {
		clear(d.exempt)
	}
	d.exempt[client] = exempt
}

// makeRoom removes hosts without debt if there are many hosts. It reports whether there is room for
// another one.
func (d *debts) makeRoom(now wire.Time) bool {
	if len(d.byHost) >= maxDebtors {
		maps.DeleteFunc(d.byHost, func(_ wire.Host, of *debt) bool { return of.left(now) == 0 })
	}
	return len(d.byHost) < maxDebtors
}

// Debt returns what the host of an address owes.
func (r *Recovery) Debt(now wire.Time, from wire.Addr) wire.Duration {
	if of := r.debts.byHost[wire.HostOf(from)]; of != nil {
		return of.left(now)
	}
	return 0
}

// Bars returns why a host can prepare nothing now. It returns "" if it can. wanted reports whether
// others wait for the keys of some work.
func (r *Recovery) Bars(now wire.Time, from wire.Addr, p *participant.Prepare, wanted func(wire.Time, *txn.Work) bool) string {
	d := &r.debts
	if len(d.byHost) == 0 || p.Work().Empty() {
		return ""
	}
	owed := r.Debt(now, from)
	if owed <= times.MaxDebt {
		return ""
	}
	if exempt, judged := d.exempt[p.ID().Client]; exempt || !judged && !wanted(now, p.Work()) {
		return ""
	}
	wait := (owed - times.MaxDebt) * debtDivisor / wire.Millisecond
	return fmt.Sprintf("clients of this address left transactions unfinished, and their locks delayed others: transactions over several shards from this address are refused for the next %d ms", wait)
}
