package leader

import (
	"fmt"
	"maps"

	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc/participant"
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
	// maxDebt is the debt that a host may have: the locks of four clients that crash one after the
	// other.
	maxDebt = wire.Second
	// debtDivisor is the divisor of the passing time by which a debt shrinks. In the long run a
	// host locks out others for no larger part of the time.
	debtDivisor = 20
	// promptRecovery is the time in which transaction recovery settles a transaction if it reaches
	// all participants. If it takes longer, the client is not to blame.
	promptRecovery = 100 * wire.Millisecond
	// maxDebtors bounds the hosts with a recorded debt.
	maxDebtors = 4096
	// maxExempt bounds the clients that are recorded.
	maxExempt = 1 << 16
)

// debts records which hosts hold locks, and what hosts owe.
type debts struct {
	holders map[txn.ID]lockHolder // of the transactions that were prepared in this term
	byHost  map[wire.Host]*debt
	// exempt is true for a client that has last ended a transaction, and false if it has abandoned
	// it.
	exempt map[txn.ClientID]bool
}

func newDebts() debts {
	return debts{holders: map[txn.ID]lockHolder{}, byHost: map[wire.Host]*debt{}, exempt: map[txn.ClientID]bool{}}
}

// lockHolder is the client's host that prepared a transaction, and when.
type lockHolder struct {
	host  wire.Host // invalid if the transaction was prepared before this term
	since wire.Time
	// coordinator is who sent it, until it is told that a request waits. See reportAwaited.
	coordinator wire.Caller
	// op has the vote. provisional means that the coordinator takes provisional votes.
	op          wire.Op
	provisional bool
	// awaited means that a request has waited for one of its writes.
	awaited bool
	// level is the feature level at op. A later one may not be on disk when the vote is.
	level wire.Level
}

// debt is what one host owes.
type debt struct {
	owed wire.Duration
	at   wire.Time // owed includes all locks until then
}

// left returns what is left of the debt.
func (d *debt) left(now wire.Time) wire.Duration { return max(0, d.owed-now.Sub(d.at)/debtDivisor) }

// updateDebts records who holds locks. It raises the debt of a host if one of its transactions had
// to be settled.
func (l *Leader) updateDebts(r *request, result *participant.Result) {
	if result.Voted && result.Status == txn.StatusYes && r != nil && len(r.senders) > 0 {
		l.debts.holders[result.ID] = lockHolder{wire.HostOf(r.senders[0].Addr), l.now, r.senders[0].Caller, l.state.Applied(), r.takesProvisional(), false, l.state.Level()}
	}
	if result.Released == nil {
		return
	}
	h := l.debts.holders[result.ID]
	delete(l.debts.holders, result.ID)
	if result.Kind == wire.KindSettle && h.host.IsValid() {
		l.recovery.lateness.settled(result.ID, h.since)
	}
	inquiry := l.recovery.byID[result.ID]
	silent := result.Kind == wire.KindSettle && l.now.Sub(h.since) >= l.cfg.RecoverAfter
	if !h.host.IsValid() || !silent || inquiry == nil || inquiry.late || l.now.Sub(inquiry.begun) > promptRecovery {
		return
	}
	// No coordinator can delay the inquiry for longer while others wait. Beyond it, an outage is to
	// blame.
	if l.recovery.coordinators.harmed(h.since) && l.now.Sub(h.since) <= (patienceFactor+2)*l.silence()+promptRecovery {
		l.debts.judge(result.ID.Client, false)
		l.debts.add(l.now, h, float64(l.cfg.RecoverAfter)/float64(l.silence()))
	}
}

// add adds a share of the time for which a host has held locks. The rest is what a busy shard has
// waited longer than usual. Locks that the host held at the same time count once.
func (d *debts) add(now wire.Time, h lockHolder, share float64) {
	of := d.byHost[h.host]
	if of == nil {
		if !d.makeRoom(now) {
			return
		}
		of = &debt{at: h.since}
		d.byHost[h.host] = of
	}
	held := wire.Duration(share * float64(now.Sub(max(h.since, of.at))))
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

// exceeded returns why a host can prepare nothing now. It returns "" if it can.
func (d *debts) exceeded(now wire.Time, from sender, p *participant.Prepare, wanted *contended) string {
	if len(d.byHost) == 0 || p.Work().Empty() {
		return ""
	}
	of := d.byHost[wire.HostOf(from.Addr)]
	if of == nil || of.left(now) <= maxDebt {
		return ""
	}
	if exempt, judged := d.exempt[p.ID().Client]; exempt || !judged && !wanted.usedBy(now, p.Work()) {
		return ""
	}
	wait := (of.left(now) - maxDebt) * debtDivisor / wire.Millisecond
	return fmt.Sprintf("clients of this address left transactions unfinished, and their locks delayed others: transactions over several shards from this address are refused for the next %d ms", wait)
}
