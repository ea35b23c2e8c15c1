package leader

import (
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/concurrency"
	"github.com/anodekv/anode/txn/leader/duty"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/participant"
)

// User records. Every replica gives the records of its shard to its node. A leader logs those that
// its node has and its shard lacks. So a record spreads even if its sender has reached only one
// shard, and returns to a shard that has lost its data.

// users knows the records of the shard and of its node, and decides what a user may do.
type users struct {
	state    *participant.Reader
	inFlight *inFlight
	report   func(perm.Event) // or nil
	node     perm.Shared      // or nil
	// seen is the shard's table at the last Ready.
	seen perm.Table
	// confirmedUntil is when the last read-index round of this term no longer vouches for
	// permissions.
	confirmedUntil wire.Time
	spreadAt       wire.Time
	spreading      []byte // the last SetUser of this leader, as a command
}

func (u *users) ofNode() perm.Table {
	if u.node == nil {
		return perm.Table{}
	}
	return u.node.Table()
}

// followUsers acts on a change of the shard's records, by an entry or by a snapshot.
func (l *Leader) followUsers() {
	u, own := &l.users, l.state.Users()
	if own.Digest() == u.seen.Digest() {
		return
	}
	if u.seen, u.spreadAt = own, 0; u.node != nil {
		u.node.Union(own)
	}
	l.endForbidden()
}

// spread proposes records that the node has and the shard lacks.
func (u *users) spread(now wire.Time) (duties duty.List) {
	all, own := u.ofNode(), u.state.Users()
	if all.Digest() == own.Digest() || now < u.spreadAt || u.inFlight.has(u.spreading) {
		return nil
	}
	u.spreadAt = now.Add(times.SpreadInterval)
	page, _ := perm.Page(func(yield func(*perm.Record) bool) {
		for r := range all.All() {
			if own.Lacks(r) && own.Room(r) == nil && r.Check() == nil && !yield(r) {
				return
			}
		}
	})
	if len(page) > 0 {
		body := perm.SetUserBody.Append(nil, &perm.SetUser{Records: page})
		u.spreading = participant.Encode(wire.KindSetUser, body)
		duties.Propose(wire.KindSetUser, body)
	}
	return duties
}

// auditChanges reports the records that a client's SetUser has stored.
func (u *users) auditChanges(r *request) {
	var m perm.SetUser
	_ = perm.SetUserBody.Decode(r.bytes[1:], &m) // it was decoded before
	for i := range m.Records {
		if record := m.Records[i].Record(); u.seen.Lacks(&record) && !u.state.Users().Lacks(&record) {
			e := r.event()
			e.Changed = &record
			u.audit(e)
		}
	}
}

// requireEncryption returns why nobody may read or write records in this way, or nil.
func requireEncryption(from wire.Caller) *txn.Refusal {
	if from.Ticket.Plaintext() {
		return participant.Malformed("user records have secrets, and never travel as plaintext: set encryption to on or required on all nodes")
	}
	return nil
}

// usersQuery asks for a page of user records.
type usersQuery struct{ perm.UsersRequest }

func (l *Leader) readUsers(from wire.Caller, body []byte) {
	q := new(usersQuery)
	err := perm.UsersRequestBody.Decode(body, &q.UsersRequest)
	r := l.newRead(readID{wire.KindUsers, from, q.Nonce}, q)
	if err != nil {
		l.refuseRead(r, participant.Malformed("%v", err))
		return
	}
	l.admitRead(r, requireEncryption(from), true)
}

func (*usersQuery) denial(_ *read, user *perm.Record) (key []byte, why string) {
	if !user.IsAdmin() {
		return nil, user.Denial("read the records of users")
	}
	return nil, ""
}

func (*usersQuery) showsKeys(*read) bool                      { return false }
func (*usersQuery) checkSlots(*Leader, *read) *txn.Refusal    { return nil }
func (*usersQuery) awaits(*concurrency.Manager, *read) uint64 { return 0 }
func (*usersQuery) size(*read) txn.Size                       { return txn.Size{} }

func (q *usersQuery) answer(l *Leader, r *read, w *waiter) {
	table := l.state.Users()
	reply := perm.UsersReply{Nonce: r.nonce, Digest: table.Digest()}
	if reply.Digest != q.Digest {
		reply.Records, reply.More = perm.Page(table.After(q.After))
	}
	if body := perm.UsersReplyBody.Append(nil, &reply); l.admitAnswer(r, w, len(body)) {
		l.traffic.countAnswer(r.kind, l.now.Sub(r.since))
		l.reply(r.from, wire.KindUsersReply, body)
	}
}
