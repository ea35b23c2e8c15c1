package recovery

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/duty"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// Signs of life. On a busy machine a transaction can take longer than RecoverAfter although its
// coordinator runs. Transaction recovery would abort it, and each participant would ask each other
// one, which makes the machine busier still. So a coordinator counts as silent only if none of its
// commands has arrived for RecoverAfter. One that has nothing to send repeats a question.
//
// A coordinator that runs may still be cut off from another participant, so its time is limited.

// SetStrain sets how much later than usual messages may come because the machines are busy. A
// coordinator may be silent for that much longer.
func (r *Recovery) SetStrain(d wire.Duration) { r.coordinators.strain = d }

// Silence returns after how long a coordinator counts as silent.
func (r *Recovery) Silence() wire.Duration { return r.cfg.RecoverAfter + r.coordinators.strain }

// waitsUntil returns until when a supervised transaction is left to its coordinator.
func (r *Recovery) waitsUntil(id txn.ID, heard wire.Time) wire.Time {
	all, locked := &r.coordinators, r.debts.holders[id].Since
	return min(heard, locked.Add(all.patience(locked)*r.Silence())).Add(r.Silence())
}

// coordinators records when the coordinators of supervised transactions were last heard.
type coordinators struct {
	byClient map[txn.ClientID]*coordinator
	// contended is when a request last waited for a lock.
	contended wire.Time
	strain    wire.Duration
}

type coordinator struct {
	supervised int       // its transactions
	addr       wire.Addr // of its last Prepare or Submit; invalid if there was none
	heard      wire.Time
	credential wire.CredentialID // of its session
}

// add counts a transaction that is supervised. from is its coordinator's address, if that is known.
func (all *coordinators) add(id txn.ID, credential wire.CredentialID, from wire.Addr) {
	c := all.byClient[id.Client]
	if c == nil {
		c = &coordinator{credential: credential}
		all.byClient[id.Client] = c
	}
	if c.supervised++; from.IsValid() {
		c.addr = from
	}
}

// remove undoes add.
func (all *coordinators) remove(id txn.ID) {
	c := all.byClient[id.Client]
	if c.supervised--; c.supervised == 0 {
		delete(all.byClient, id.Client)
	}
}

// LastHeard returns when the coordinator of a transaction was last heard, or 0. It returns false if
// none of its transactions is supervised.
func (r *Recovery) LastHeard(id txn.ID) (wire.Time, bool) {
	if c := r.coordinators.byClient[id.Client]; c != nil {
		return c.heard, true
	}
	return 0, false
}

// Contended records that a request waits for a lock, or has failed because of one.
func (r *Recovery) Contended(now wire.Time) { r.coordinators.contended = now }

// Hear takes a command that has arrived, from a client or from another replica.
func (r *Recovery) Hear(now wire.Time, from wire.Addr, isClient bool, kind wire.Kind, c participant.Command) duty.List {
	r.coordinators.hear(now, from, kind, c)
	if isClient {
		r.hearOutcome(now, from, kind, c.ID())
	}
	if leftToShards(r.shard.State, c) {
		return r.Start(now, c.ID())
	}
	return nil
}

// hear records a command about a transaction. Other clients and shards ask about it, too, so a
// question counts only if it comes from the coordinator's address.
func (all *coordinators) hear(now wire.Time, from wire.Addr, kind wire.Kind, command participant.Command) {
	c := all.byClient[command.ID().Client]
	if c != nil && c.credential != participant.CredentialOf(command) {
		return // another user names the client
	}
	switch {
	case c == nil:
	case kind == wire.KindPrepare, kind == wire.KindSubmit:
		c.addr, c.heard = from, now
	case from == c.addr:
		c.heard = now
	}
}

// leftToShards reports whether a command says that the coordinator of a prepared transaction waits
// for transaction recovery. If its questions only counted as signs of life, each side would wait
// for the other.
func leftToShards(state *participant.Reader, c participant.Command) bool {
	question, ok := c.(*participant.Resolve)
	if !ok {
		return false
	}
	m := &question.Message
	vote, found := state.Find(c.ID())
	withdrawsInVain := m.Withdraw != twopc.Secret{} && vote.Standing == twopc.Binding
	return (m.Undecidable || withdrawsInVain) && found && vote.Status == txn.StatusYes && vote.Credential == m.Credential
}

// harmed reports whether locks that were taken at a time may have delayed a request.
func (all *coordinators) harmed(since wire.Time) bool { return all.contended >= since }

// patience returns for how many times RecoverAfter locks that were taken at a time may be held.
func (all *coordinators) patience(since wire.Time) wire.Duration {
	if all.harmed(since) {
		return times.PatienceFactor
	}
	return times.CalmFactor
}
