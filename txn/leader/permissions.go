package leader

import (
	"fmt"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/watches"
	"github.com/anodekv/anode/txn/participant"
)

// Permissions. The log checks transactions, see package participant. The leader checks who sends a
// command, and everything that is not logged.
//
// A deposed leader has old permissions, and may not know. So a user's read waits for a read-index
// round if the last one is older than [perm.ConfirmedFor], or if the read would be denied: clients
// do not retry a denied request.

// user returns the newest record of a credential that the shard or its node has, or nil.
func (u *users) user(id wire.CredentialID) *perm.Record {
	own := u.state.Users()
	user := own.Get(id)
	if id == 0 {
		return user
	}
	if all := u.ofNode(); all.Digest() != own.Digest() {
		if newer := all.Get(id); newer != nil && newer.Supersedes(user) {
			return newer
		}
	}
	return user
}

// denial returns why a user may not make a read, or "", and the key that it may not read. It is the
// only check of permissions for reads. A read without a query is denied.
func (r *read) denial(user *perm.Record) (key []byte, why string) {
	if r.query == nil {
		return nil, user.Denial("send a request of the kind %v", r.kind)
	}
	if key, why := r.query.denial(r, user); why != "" {
		return key, why
	}
	if !user.Valid() {
		return nil, user.Denial("read")
	}
	return nil, ""
}

// doubtsPermissions reports whether a read that has just arrived needs a read-index round because
// of its user.
func (u *users) doubtsPermissions(now wire.Time, r *read) bool {
	id := r.from.Ticket.Credential
	if id == 0 {
		return false
	}
	user := u.user(id)
	if user != nil && user.Revoked {
		return false // it is final
	}
	_, why := r.denial(user)
	return why != "" || now >= u.confirmedUntil
}

// forbids reports whether the present permissions keep a read from being answered.
func (u *users) forbids(r *read) bool {
	id := r.from.Ticket.Credential
	if id == 0 {
		return false
	}
	_, why := r.denial(u.user(id))
	return why != ""
}

// refuseForbidden refuses a read if the present permissions forbid it, and reports whether they do.
func (l *Leader) refuseForbidden(r *read) bool {
	if !l.users.forbids(r) {
		return false
	}
	id := r.from.Ticket.Credential
	user := l.users.user(id)
	if user == nil {
		l.refuseRead(r, lacksRecord(id))
		return true
	}
	key, why := r.denial(user)
	l.users.audit(perm.Event{ID: id, From: r.from.Addr, Request: r.kind, Key: key})
	l.refuseRead(r, &txn.Refusal{Reason: txn.ReasonDenied, Detail: why})
	return true
}

func lacksRecord(id wire.CredentialID) *txn.Refusal {
	return &txn.Refusal{Reason: txn.ReasonNotReady, Detail: fmt.Sprintf("the shard does not have the present record of credential %v yet", id)}
}

// endForbidden ends the waits that the present permissions forbid. Reads that wait for a read-index
// round are checked after it.
func (l *Leader) endForbidden() {
	l.watches.DeleteFunc(func(w *watches.Watch) bool {
		r := asRead(w)
		return l.refuseForbidden(&r)
	})
	for _, p := range l.order.Turns() {
		if r := p.Request.(*read); p.Queued() && l.refuseForbidden(r) || l.users.forbids(r) {
			l.order.Remove(p)
		}
	}
	for _, w := range l.order.All() {
		switch r := w.Request.(type) {
		case *read:
			if w.Waits() && l.refuseForbidden(r) {
				l.order.Cancel(w)
			}
		case *request:
			if l.willBeDenied(r) {
				l.order.Cancel(w)
				l.propose(r)
			}
		}
	}
}

// willBeDenied reports whether the command is a transaction that the shard's present permissions
// forbid. It then waits for no lock and claims none, so it learns nothing about others and delays
// nobody.
func (l *Leader) willBeDenied(r *request) bool {
	t, ok := r.command.(participant.Transaction)
	return ok && participant.CredentialOf(t) != 0 && l.state.Denies(t)
}

// isClient reports whether a command comes straight from a client. Other replicas have compared the
// credential with the ticket, and only an entry in the log ends their questions and proposals.
func (s sender) isClient() bool { return s.Addr.IsValid() && !s.replica }

// checkSender returns why the sender of a command may not even learn its result, or nil.
func (u *users) checkSender(from sender, r *request) *txn.Refusal {
	id := from.Ticket.Credential
	switch named := participant.CredentialOf(r.command); {
	case !from.isClient():
	case named != id:
		return &txn.Refusal{Reason: txn.ReasonDenied, Detail: u.user(id).Denial("send a command of credential %v", named)}
	case r.kind == wire.KindSetUser:
		return requireEncryption(from.Caller)
	}
	return nil
}

// checkCredential returns why a command without a known result is not logged, or nil.
func (u *users) checkCredential(from sender, r *request) *txn.Refusal {
	id := from.Ticket.Credential
	if id == 0 || !from.isClient() {
		return nil
	}
	if own := u.state.Users().Get(id); own.Valid() && u.user(id).Revoked {
		return lacksRecord(id) // an earlier copy may still commit, so this is no denial
	}
	bad := u.state.Refuses(r.command)
	if t, ok := r.command.(participant.Transaction); ok && bad != nil && bad.Reason == txn.ReasonDenied && !u.state.Awaits(t) {
		return nil // an earlier copy may have committed in a session that has ended
	}
	return bad
}

// auditRefusal reports a command that is refused because of its credential.
func (u *users) auditRefusal(from sender, r *request, why *txn.Refusal) {
	if why.Reason != txn.ReasonDenied {
		return
	}
	e := perm.Event{ID: from.Ticket.Credential, From: from.Addr, Request: r.kind}
	if work := r.work(); work != nil && len(work.Writes) > 0 {
		e.Key = work.Writes[0].Key
	}
	u.audit(e)
}

// event returns the event for a command that was applied.
func (r *request) event() perm.Event {
	return perm.Event{ID: participant.CredentialOf(r.command), From: r.senders[0].Addr, Request: r.kind}
}

// auditResult reports a command that the log has denied, or that has changed users.
func (u *users) auditResult(r *request, result *participant.Result) {
	switch {
	case len(r.senders) == 0: // the leader's own
	case result.Denial != "":
		e := r.event()
		e.Key = result.Key
		u.audit(e)
	case r.kind == wire.KindSetUser:
		u.auditChanges(r)
	}
}

func (u *users) audit(e perm.Event) {
	if u.report == nil {
		return
	}
	if user := u.user(e.ID); user != nil {
		e.User = user.Name
	}
	u.report(e)
}
