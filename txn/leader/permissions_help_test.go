package leader

import (
	"fmt"
	"strings"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// Credentials of these tests. The shard has no record of stranger.
const (
	root     wire.CredentialID = iota // "default", with a login
	billing                           // writes bill/, reads price/
	everyKey                          // writes all keys, and is no admin
	operator                          // an admin
	stranger
)

// nodeUsers is the table of a node.
type nodeUsers struct{ table perm.Table }

func (n *nodeUsers) Table() perm.Table  { return n.table }
func (n *nodeUsers) Union(t perm.Table) { n.table = n.table.Union(t) }

func (n *nodeUsers) learn(records ...perm.Record) { n.table = n.table.Merge(records...) }

// guarded is a shard with users. All of them send from one address.
type guarded struct {
	*one
	node     nodeUsers
	events   []string
	sessions map[wire.CredentialID]wire.Op
	number   uint64 // the last nonce or sequence number
}

func userOf(id wire.CredentialID, version uint64, r perm.Permissions) perm.Record {
	return perm.Record{ID: id, Name: [...]string{"", "billing", "all", "operator", "stranger"}[id], Permissions: r, Version: version}
}

func writer(id wire.CredentialID, version uint64, prefixes ...string) perm.Record {
	return userOf(id, version, perm.Permissions{Write: prefixes})
}

func revoked(id wire.CredentialID) perm.Record {
	r := writer(id, 1, "")
	r.Revoked = true
	return r
}

// newUnguarded returns a leader without users.
func newUnguarded(t failer, level wire.Level) *guarded {
	o := &guarded{sessions: map[wire.CredentialID]wire.Op{}, number: 100}
	o.one = newShardAt(t, Config{Users: &o.node, Audit: func(e perm.Event) {
		what := string(e.Key)
		if e.Changed != nil {
			what = "changed " + e.Changed.Name
		}
		o.events = append(o.events, fmt.Sprint(e.User, " ", e.Request, " ", what))
	}}, 1, level)
	o.SetHasCopy(true)
	o.Lead(0, 3)
	return o
}

func newGuarded(t failer) *guarded { return newGuardedAt(t, feature.Newest) }

func newGuardedAt(t failer, level wire.Level) *guarded {
	o := newUnguarded(t, level)
	o.set(userOf(billing, 1, perm.Permissions{Write: []string{"bill/"}, Read: []string{"price/"}}), writer(everyKey, 1, ""), userOf(operator, 1, perm.All))
	for _, id := range []wire.CredentialID{root, billing, everyKey, operator} {
		o.expect("a session", o.as(id, wire.KindOpenSession, &txn.OpenSession{Client: clientOf(id), First: 1, Credential: id, Salt: 9}), "SessionReply")
		o.sessions[id] = o.s.Applied()
	}
	return o
}

func clientOf(id wire.CredentialID) txn.ClientID { return txn.ClientOf(id, 9) }

func callerOf(id wire.CredentialID) wire.Caller {
	return wire.Caller{Addr: alice, Ticket: wire.Ticket{Credential: id, Random: 1}}
}

func (o *guarded) next() uint64 { o.number++; return o.number }

func (o *guarded) setUser(by wire.CredentialID, records ...perm.Record) *perm.SetUser {
	m := &perm.SetUser{Nonce: o.next(), Credential: by}
	for _, r := range records {
		m.Records = append(m.Records, r.Encoded())
	}
	return m
}

// set applies an entry with records.
func (o *guarded) set(records ...perm.Record) {
	o.log(participant.Encode(wire.KindSetUser, enc(o.setUser(root, records...))))
}

// ask sends a request. Neither the log nor a read-index round goes on.
func (o *guarded) ask(id wire.CredentialID, kind wire.Kind, m any) {
	o.RequestFrom(o.now, callerOf(id), kind, enc(m))
	o.takeReady()
}

// goOn finishes the read-index rounds, and applies what is proposed.
func (o *guarded) goOn() {
	for _, ticket := range o.tickets {
		o.Confirmed(ticket)
	}
	o.tickets = nil
	o.takeReady()
	o.flush()
}

// as sends a request, lets the shard go on, and returns what the leader has said.
func (o *guarded) as(id wire.CredentialID, kind wire.Kind, m any) string {
	o.ask(id, kind, m)
	o.goOn()
	return o.heard()
}

// heard describes the replies since the last call.
func (o *guarded) heard() string {
	var all []string
	for _, r := range o.replies {
		text := r.Kind.String()
		switch r.Kind {
		case wire.KindRefusal:
			text = o.refusal(r).Reason.String()
		case wire.KindTxnReply:
			m := o.txnReply(r)
			if text = m.Status.String(); m.Failure == txn.FailureDenied {
				text = denied
			}
		}
		all = append(all, text)
	}
	o.replies = nil
	return strings.Join(all, ", ")
}

var (
	denied    = txn.ReasonDenied.String()
	notReady  = txn.ReasonNotReady.String()
	malformed = txn.ReasonMalformed.String()
	committed = txn.StatusCommitted.String()
	votedYes  = txn.StatusYes.String()
)

func (o *guarded) expect(what string, got, want any) {
	o.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		o.t.Fatalf("%s: %q, want %q", what, fmt.Sprint(got), fmt.Sprint(want))
	}
}

func (o *guarded) get(keys ...string) *txn.ReadRequest {
	m := &txn.ReadRequest{Nonce: o.next()}
	for _, key := range keys {
		m.Keys = append(m.Keys, []byte(key))
	}
	return m
}

func (o *guarded) scanOf(start, end string) *txn.ScanRequest {
	return &txn.ScanRequest{Nonce: o.next(), Start: []byte(start), End: []byte(end)}
}

func (o *guarded) watchOf(prefix string) *txn.WatchRequest {
	return &txn.WatchRequest{Nonce: o.next(), Watch: 1, Select: txn.Selection{Prefix: []byte(prefix)}, After: txn.EndOf(o.s.Clock())}
}

func (o *guarded) submitOf(id wire.CredentialID, work ...txn.Work) *txn.Submit {
	return &txn.Submit{ID: txn.ID{Client: clientOf(id), Seq: o.next()}, Session: o.sessions[id], LowWater: 1, Work: join(work...), Credential: id}
}

func (o *guarded) prepareOf(id wire.CredentialID, work ...txn.Work) *twopc.Prepare {
	members := []twopc.Member{{Shard: 0, Session: o.sessions[id]}, {Shard: 5, Session: 9}}
	return &twopc.Prepare{ID: txn.ID{Client: clientOf(id), Seq: o.next()}, LowWater: 1, Members: members, Work: join(work...), Secrets: hashes, Credential: id}
}

// lock prepares a transaction that writes a key.
func (o *guarded) lock(id wire.CredentialID, key string) txn.ID {
	p := o.prepareOf(id, writes(key))
	o.expect("a vote", o.as(id, wire.KindPrepare, p), votedYes)
	return p.ID
}

// warm makes a read-index round, so that the next reads need none.
func (o *guarded) warm() {
	o.expect("a read", o.as(billing, wire.KindRead, o.get("bill/warm")), "ReadReply")
}
