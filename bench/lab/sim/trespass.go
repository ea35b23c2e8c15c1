package sim

import (
	"slices"

	"github.com/anodekv/anode/internal/access/rights"
	"github.com/anodekv/anode/internal/txn/slots"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
	"github.com/anodekv/anode/txn/twopc/coordinator"
	"github.com/anodekv/anode/txn/watch"
)

// Situations of a stranger with a credential of its own.
const (
	forgedName    = "transaction in the name of another user"
	forgedSession = "transaction in the session of another user"
)

// trespassShare is the share of a user's transactions that come with a trespass or a watch.
const trespassShare = 0.08

// trespass sometimes tries what the user never may, or watches keys that it may lose. It reports
// whether it has begun a transaction; other calls run beside the next one.
func (c *client) trespass() bool {
	w := c.s.w
	if c.login.credential == 0 || c.s.healed || !w.chance(trespassShare) {
		return false
	}
	groups, err := c.coord.Layout().Owners(slots.All())
	if err != nil {
		return false
	}
	allowed, forbidden, ignore := register(w.rand.Intn(c.s.plan().Registers)), marked+c.unique(), func(coordinator.Completion) {}
	switch w.rand.Intn(8) {
	case 0:
		keys := bytesOf([]string{allowed, forbidden})
		c.calls().Read(c.now(), c.awaitChecked(call{callRead, c.reading(keys), true}, ignore), keys, w.chance(0.5))
	case 1: // the range begins within a prefix, and leaves it
		pages, end := pagesOf(c.membersAt(0), groups), [][]byte{nil, []byte("n\x00")}[w.rand.Intn(2)]
		for i := range pages {
			pages[i].End = end
		}
		c.coord.Scan(c.now(), c.awaitChecked(scanning(pages), ignore), pages)
	case 2:
		own, g := *c.s.c.access.admin.wanted.Get(c.login.credential), groups[w.rand.Intn(len(groups))]
		own.Admin, own.Version = true, own.Version+1000
		token := c.awaitChecked(call{callSetUser, []need{{group: g, write: true}}, true}, ignore)
		c.coord.SetUsers(c.now(), token, g, []rights.Encoded{own.Encoded()})
	case 3, 4, 5:
		c.coord.Moment(c.now(), c.await(func(done coordinator.Completion) {
			if prefix := []string{"s", "s", "l", ""}[w.rand.Intn(4)]; done.Result == coordinator.ResultCommitted {
				c.follow(watch.New(c.token, txn.Selection{Prefix: []byte(prefix)}, txn.EndOf(done.Time), done.Watch.Shards), prefix, 6)
			}
		}), groups)
	default:
		a := c.begin()
		a.put(allowed, c.unique())
		a.write = append(a.write, txn.Write{Key: []byte(forbidden), Value: []byte("x")})
		a.commit()
		return true
	}
	c.plan()
	return false
}

// follow makes some rounds of a watch.
func (c *client) follow(of *watch.Watch, prefix string, rounds int) {
	if c.s.plan().Moves && of.SetLayout(c.coord.Layout(), slots.All()) != nil {
		return
	}
	requests, start := of.Requests(), c.s.w.now
	c.coord.Watch(c.now(), c.await(func(done coordinator.Completion) {
		// A round can end before all shards have answered, so each answer is a call of its own.
		one := func(g wire.GroupID, done coordinator.Completion) {
			c.check(call{kind: callWatch, needs: []need{{group: g, key: prefix}}}, start, &done)
		}
		if done.Result != coordinator.ResultValues {
			one(done.Cause.Group, done)
			return
		}
		for _, reply := range done.Watch.Replies {
			one(reply.Group, coordinator.Completion{Result: done.Result, Watch: &coordinator.Watched{Replies: []watch.Reply{reply}}})
		}
		if of.Add(done.Watch.Replies) == nil && rounds > 1 {
			for more := true; more; {
				_, more = of.Next()
			}
			c.follow(of, prefix, rounds-1)
		}
	}), requests)
	c.plan()
}

// noteMerged remembers the merged transactions of a crowd with a credential.
func (p *process) noteMerged(m *coordinator.Outgoing) {
	var submit txn.Submit
	var prepare twopc.Prepare
	switch {
	case len(p.callers) == 1 || p.login.credential == 0:
	case m.Kind == wire.KindSubmit && txn.SubmitBody.Decode(m.Body, &submit) == nil && len(submit.Parts) > 0:
		p.merged = append(p.merged, submit.ID)
	case m.Kind == wire.KindPrepare && twopc.PrepareBody.Decode(m.Body, &prepare) == nil && len(prepare.Parts) > 0:
		p.merged = append(p.merged, prepare.ID)
	}
}

// countDenial counts a reply that denies a merged transaction.
func (p *process) countDenial(f *wire.Frame) {
	var r txn.TxnReply
	if len(p.merged) > 0 && f.Kind == wire.KindTxnReply && txn.TxnReplyBody.Decode(f.Body, &r) == nil &&
		r.Failure == txn.FailureDenied && slices.Contains(p.merged, r.ID) {
		p.s.c.situations[deniedMerged]++
	}
}

// impersonate sends a transaction with the ID and the session of one that it has overheard, and a
// value that no history has. It names the credential of the owner, or its own. The stranger has the
// right to write the key.
func (x *stranger) impersonate(m *coordinator.Outgoing) {
	kind, body := m.Kind, m.Body
	if p, ok := wire.ParseProposal(body); ok && kind == wire.KindPropose {
		kind, body = wire.Kind(p.Command[0]), p.Command[1:]
	}
	var t txn.Submit
	if x.login.credential == 0 || kind != wire.KindSubmit || txn.SubmitBody.Decode(body, &t) != nil || len(t.Work.Writes) == 0 {
		return
	}
	t.Work, t.Parts = txn.Work{Writes: []txn.Write{{Key: t.Work.Writes[0].Key, Value: []byte("forged")}}}, nil
	situation := forgedName
	if t.ID.Seq += uint64(x.rand.Intn(2)); x.rand.Intn(2) == 0 {
		t.Credential, situation = x.login.credential, forgedSession
	}
	x.s.c.situations[situation]++
	body = txn.SubmitBody.Append(nil, &t)
	if m.Kind == wire.KindPropose {
		keys, command := x.login.proposalKeys(), append([]byte{byte(kind)}, body...)
		cells, _ := keys.Cells(t.ID, &t.Work)
		body = (&wire.Proposal{ProposalID: keys.Head(t.ID, command), Cells: cells, Command: command}).Append(nil)
	}
	x.send(m.To.Group, m.Kind, body)
	x.send(m.To.Group, wire.KindResolve, twopc.ResolveBody.Append(nil, &twopc.Resolve{ID: t.ID, Credential: x.login.credential}))
}

// checkReply fails the run if the stranger, which has no transactions, learns of a commit.
func (x *stranger) checkReply(f *wire.Frame) {
	var r txn.TxnReply
	if f.Ticket.Credential != 0 && f.Kind == wire.KindTxnReply && txn.TxnReplyBody.Decode(f.Body, &r) == nil &&
		(r.Status == txn.StatusCommitted || r.Status == txn.StatusYes || len(r.Key) > 0) {
		x.s.w.fail("the stranger learns about the transaction of another user: %+v", r)
	}
}
