package leader

import (
	"fmt"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/tapir"
	"github.com/anodekv/anode/txn/twopc"
)

// permissionScenarios are the rules about users, each with the mutants that it notices.
var permissionScenarios = []struct {
	name, mutants string
	play          func(*guarded)
}{
	{"two users at one address get their own replies", "watch-by-address reply-without-ticket", func(o *guarded) {
		o.as(everyKey, wire.KindWatch, o.watchOf("tax/"))
		o.as(billing, wire.KindWatch, o.watchOf("bill/"))
		o.log(participant.Encode(wire.KindSubmit, enc(o.submitOf(root, writes("tax/1")))))
		o.now = o.now.Add(wire.Millisecond)
		o.takeReady()
		o.expect("replies", len(o.replies), 1)
		o.expect("its ticket", o.replies[0].Ticket, callerOf(everyKey).Ticket)
	}},
	{"a kind without a case is denied", "unknown-kind-allowed", func(o *guarded) {
		_, why := (&read{readID: readID{kind: wire.KindStatus}}).denial(o.users.user(operator))
		o.expect("the denial", why, `user "operator" may not send a request of the kind Status`)
	}},
	{"a denial names user and key", "", func(o *guarded) {
		o.ask(billing, wire.KindRead, o.get("bill/1", "tax/1"))
		o.goOn()
		o.expect("the text", o.refusal(o.replies[0]).Detail, `user "billing" may not read "tax/1"`)
		o.as(billing, wire.KindSubmit, o.submitOf(billing, writes("price/1")))
		o.expect("events", o.events, []string{"billing Read tax/1", "billing Submit price/1"})
	}},
	{"a shared read skips what its user may not read", "shared-read-leaks", func(o *guarded) {
		o.as(root, wire.KindSubmit, o.submitOf(root, writes("bill/1", "tax/1")))
		m := o.get("bill/1", "tax/1")
		m.Shared = true
		o.ask(billing, wire.KindRead, m)
		o.goOn()
		var reply txn.ReadReply
		o.expect("the error", txn.ReadReplyBody.Decode(o.replies[0].Body, &reply), nil)
		o.expect("values", fmt.Sprintf("%s|%s|%b", reply.Values[0].Value, reply.Values[1].Value, reply.Skipped), "v||10")
	}},
	{"narrowed rights end what waits", "watch-outlives-right wait-outlives-right", func(o *guarded) {
		o.lock(root, "bill/1")
		past := o.get("bill/2")
		past.Time = o.s.Clock() + 1000
		o.as(billing, wire.KindWatch, o.watchOf("bill/"))
		o.as(billing, wire.KindRead, o.get("bill/1"))
		o.as(billing, wire.KindRead, past)
		o.as(billing, wire.KindSubmit, o.submitOf(billing, writes("bill/1")))
		o.as(everyKey, wire.KindRead, o.get("bill/1"))
		o.expect("waiting", o.waits()+o.Stats().Watches, 5)
		o.watches.LookAfter = o.now.Add(wire.Second) // as with many watches
		o.set(writer(billing, 2, "tax/"))
		o.flush()
		o.expect("at once", o.heard(), strings.Repeat(denied+", ", 3)+denied)
		o.expect("still waiting", o.waits()+o.Stats().Watches, 1)
	}},
	{"a revocation ends the wait for a turn", "turn-outlives-right denied-read-reserves denied-frees-key " +
		"shared-read-reserves unadmitted-frees-key", func(o *guarded) {
		outdated := o.saw("tax/1")
		o.as(root, wire.KindSubmit, o.submitOf(root, writes("tax/1")))
		o.as(root, wire.KindSubmit, o.submitOf(root, outdated, writes("tax/1")))
		turn := func(id wire.CredentialID) string {
			m := o.get("tax/1")
			m.ForUpdate = true
			return o.as(id, wire.KindRead, m)
		}
		o.expect("without the right", turn(billing), denied)
		shared := o.get("tax/1")
		shared.ForUpdate, shared.Shared = true, true
		o.expect("a shared read", o.as(billing, wire.KindRead, shared), "ReadReply")
		o.expect("the first", turn(root), "ReadReply")
		o.expect("the second", turn(everyKey), "")
		o.expect("a stranger's transaction", o.as(billing, wire.KindSubmit, o.submitOf(billing, o.saw("tax/1"), writes("tax/1"))), denied)
		late := o.submitOf(billing, o.saw("tax/1"))
		late.Session = o.sessions[root]
		o.expect("one without a session", o.as(billing, wire.KindSubmit, late), txn.StatusExpired)
		o.set(revoked(everyKey))
		o.expect("after the revocation", o.heard(), denied)
	}},
	{"a read is checked again before its answer", "checked-only-on-arrival watch-checked-once", func(o *guarded) {
		id := o.lock(root, "bill/1")
		o.as(billing, wire.KindRead, o.get("bill/1"))
		o.as(billing, wire.KindWatch, o.watchOf("bill/"))
		o.node.learn(revoked(billing))
		o.now = o.now.Add(wire.Millisecond)
		o.log(participant.Encode(wire.KindCommit, enc(&twopc.Commit{ID: id, Time: o.s.Clock(), Secret: ours.commit})))
		o.expect("both", o.heard(), denied+", "+denied)
	}},
	{"a deposed leader serves no user for long", "rights-never-doubted confirmed-from-arrival", func(o *guarded) {
		o.ask(billing, wire.KindRead, o.get("bill/1"))
		o.now = o.now.Add(perm.ConfirmedFor - 1)
		o.Tick(o.now)
		o.goOn()
		o.ask(billing, wire.KindRead, o.get("bill/1"))
		o.expect("while the round counts", o.heard(), "ReadReply, ReadReply")
		o.now++
		past := o.get("bill/1")
		past.Time = 1
		o.ask(billing, wire.KindRead, past)
		o.ask(billing, wire.KindRead, o.get("bill/1"))
		o.ask(billing, wire.KindScan, o.scanOf("bill/", "bill0"))
		o.ask(billing, wire.KindWatch, o.watchOf("bill/"))
		o.ask(root, wire.KindRead, o.get("bill/1"))
		o.expect("then only default", o.heard(), "ReadReply")
		o.Tick(o.now.Add(times.DefaultReadTimeout))
		o.takeReady()
		o.expect("the others", o.heard(), strings.Repeat(notReady+", ", 3)+notReady)
	}},
	{"heartbeats vouch for the rights on the short way", "short-read-trusts-rights followed-from-arrival", func(o *guarded) {
		sent, get := o.now+1, o.get("bill/1")
		get.Linearizable, get.Asks = true, true
		o.now = sent.Add(perm.ConfirmedFor - 1)
		o.Tick(o.now)
		o.Followed(terms, sent)
		o.ask(billing, wire.KindRead, get)
		o.expect("without a round", o.heard(), "ReadReply")
		o.now++
		o.ask(billing, wire.KindRead, get)
		o.expect("later", o.heard(), "")
	}},
	{"a deposed leader denies only the revoked", "denied-unconfirmed", func(o *guarded) {
		o.warm()
		o.set(revoked(everyKey))
		o.ask(everyKey, wire.KindRead, o.get("tax/1"))
		o.ask(billing, wire.KindRead, o.get("tax/1"))
		o.expect("without a round", o.heard(), denied)
		o.set(writer(billing, 2, "tax/"))
		o.goOn()
		o.expect("after the grant", o.heard(), "ReadReply")
	}},
	{"a denied transaction waits for no lock and claims none", "denied-waits denied-claims", func(o *guarded) {
		o.lock(root, "tax/1")
		o.expect("behind a lock", o.as(billing, wire.KindSubmit, o.submitOf(billing, writes("tax/1"))), denied)
		o.ask(billing, wire.KindPrepare, o.prepareOf(billing, writes("tax/2")))
		o.ask(root, wire.KindSubmit, o.submitOf(root, writes("tax/2")))
		o.expect("proposed", len(o.pending), 2)
	}},
	{"a commit never turns into a denial", "revoked-before-result ended-session-denied forwarded-refused", func(o *guarded) {
		m := o.submitOf(billing, writes("bill/1"))
		o.expect("the first copy", o.as(billing, wire.KindSubmit, m), committed)
		o.set(revoked(billing))
		o.expect("the second copy", o.as(billing, wire.KindSubmit, m), committed)
		o.ProposeFrom(o.now, wire.Caller{}, o.proposal(wire.KindSubmit, enc(o.submitOf(billing, writes("bill/2")))), tapir.Keys{})
		o.takeReady()
		o.expect("a follower's proposal is logged", len(o.pending), 1)
		o.as(billing, wire.KindEndSession, &txn.EndSession{Client: m.ID.Client, First: 1, Session: m.Session, LowWater: o.next(), Credential: billing})
		o.expect("after the session", o.as(billing, wire.KindSubmit, m) == denied, false)
	}},
	{"a borrowed credential learns no result", "result-before-ticket", func(o *guarded) {
		m := o.submitOf(everyKey, writes("tax/1"))
		o.as(everyKey, wire.KindSubmit, m)
		o.expect("another's command", o.as(billing, wire.KindSubmit, m), denied)
	}},
	{"another user does not speak for a coordinator", "other-user-vouches", func(o *guarded) {
		id := o.lock(everyKey, "tax/1")
		o.now = o.now.Add(wire.Millisecond)
		m := o.submitOf(billing, writes("bill/1"))
		m.ID.Client = id.Client
		o.as(billing, wire.KindSubmit, m)
		heard, recorded := o.recovery.LastHeard(id)
		o.expect("silent", recorded && heard != o.now, true)
	}},
	{"a shard that lacks a record is not ready, and logs it", "unknown-denied records-stay node-not-told", func(o *guarded) {
		o.expect("the node's table", o.node.table.Digest(), o.s.Users().Digest())
		open := &txn.OpenSession{Client: clientOf(stranger), First: 1, Credential: stranger, Salt: 9}
		o.expect("a read", o.as(stranger, wire.KindRead, o.get("x")), notReady)
		o.expect("a session", o.as(stranger, wire.KindOpenSession, open), notReady)
		o.node.learn(writer(stranger, 1, "x"), perm.Record{ID: 99, Name: "not a name"})
		o.Tick(o.now)
		o.goOn()
		o.expect("then", o.as(stranger, wire.KindOpenSession, open), "SessionReply")
		o.expect("events", len(o.events), 0)
	}},
	{"a revocation that the shard lacks holds", "node-revocation-ignored", func(o *guarded) {
		o.node.learn(revoked(billing))
		o.expect("a read", o.as(billing, wire.KindRead, o.get("bill/1")), denied)
		o.expect("a write", o.as(billing, wire.KindSubmit, o.submitOf(billing, writes("bill/1"))), notReady)
	}},
	{"a change of users is answered from disk, and audited", "users-not-held", func(o *guarded) {
		o.SetDiskOp(o.s.Applied())
		m := o.setUser(operator, revoked(billing), writer(everyKey, 1, ""))
		o.expect("before the disks", o.as(operator, wire.KindSetUser, m), "")
		_, urgent := o.AwaitedOps()
		o.expect("the urgent op", urgent, o.s.Applied())
		o.SetDiskOp(o.s.Applied())
		o.takeReady()
		o.expect("then", o.heard(), committed)
		o.expect("events", o.events, []string{"operator SetUser changed billing"})
	}},
	{"records never travel in clear", "records-in-clear", func(o *guarded) {
		o.send(wire.KindUsers, enc(&perm.UsersRequest{Nonce: 1}))
		o.send(wire.KindSetUser, enc(o.setUser(root, revoked(billing))))
		o.goOn()
		o.expect("both", o.heard(), malformed+", "+malformed)
	}},
	{"many records spread and are read in small pages", "", func(o *guarded) {
		for id := range wire.CredentialID(40) {
			o.node.learn(perm.Record{ID: 100 + id, Name: "u", Permissions: perm.Permissions{Read: []string{strings.Repeat("p", perm.MaxPrefixBytes)}}})
		}
		for range 4 {
			o.Tick(o.now)
			o.goOn()
		}
		var got perm.Table
		page := func(m perm.UsersRequest) (reply perm.UsersReply) {
			o.replies = nil
			o.ask(operator, wire.KindUsers, &m)
			o.goOn()
			o.expect("the error", perm.UsersReplyBody.Decode(o.replies[0].Body, &reply), nil)
			o.expect("it needs no stream", len(o.replies[0].Body) < 15<<10, true)
			return reply
		}
		for m, more := (perm.UsersRequest{}), true; more; m.Nonce++ {
			reply := page(m)
			for _, e := range reply.Records {
				got, m.After = got.Merge(e.Record()), e.ID
			}
			more = reply.More
		}
		o.expect("the digest", got.Digest(), o.node.table.Digest())
		o.expect("records of an unchanged table", len(page(perm.UsersRequest{Nonce: 99, Digest: got.Digest()}).Records), 0)
	}},
}

func TestPermissions(t *testing.T) {
	for _, s := range permissionScenarios {
		t.Run(s.name, func(t *testing.T) { s.play(newGuarded(t)) })
	}
}

func TestAUsersReadAllocatesNothing(t *testing.T) {
	o := newGuarded(t)
	o.warm()
	body := enc(o.get("bill/1"))
	allocs := testing.AllocsPerRun(100, func() {
		o.Tick(o.now)
		if o.RequestFrom(o.now, callerOf(billing), wire.KindRead, body); o.Ready().Replies[0].Kind != wire.KindReadReply {
			t.Fatal("no values")
		}
	})
	if allocs > 0 {
		t.Errorf("%v allocations", allocs)
	}
}
