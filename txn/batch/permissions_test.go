package batch

import (
	"fmt"
	"slices"
	"strings"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/participant"
)

// billing may write the keys that newClient does, and those that begin with "bill".
var billing = perm.Record{ID: 1 << 63, Name: "billing", Permissions: perm.Permissions{Write: []string{"first", "bill"}}}

func asUser(r perm.Record) func(*Config) { return func(cfg *Config) { cfg.Credential = r.ID } }

// setUser stores a record at some shards.
func (c *cluster) setUser(r perm.Record, shards ...wire.ShardID) {
	body := perm.SetUserBody.Append(nil, &perm.SetUser{Records: []perm.Encoded{r.Encoded()}})
	commands := [][]byte{participant.Encode(wire.KindSetUser, body)}
	for _, g := range shards {
		s := c.shards[g]
		s.Applied(s.state.Apply(s.state.Applied()+1, txn.Timestamp(c.now), commands, s.Decoded(commands)))
	}
}

func (c *cluster) revoke(r perm.Record, shards ...wire.ShardID) {
	r.Revoked = true
	c.setUser(r, shards...)
}

// startLimited is start for a client of billing.
func startLimited() (*cluster, *client) {
	c := newCluster()
	c.setUser(billing, 0, 1, 2)
	return c, c.newClient(asUser(billing))
}

func (p *client) expectDenied(token uint64, text string) {
	done := p.done[token]
	expect(done.Result == coordinator.ResultRejected && done.Cause.Reason == txn.ReasonDenied && strings.Contains(done.Cause.Detail, text),
		"call %d ends with %v, %v; want a denial with %s", token, done.Result, done.Cause, text)
}

// expectSettled ends the scenario if a transaction is left anywhere.
func (p *client) expectSettled() {
	for g, s := range p.cluster.shards {
		expect(len(s.state.Prepared()) == 0 && p.Unfinished() == 0, "a transaction is left at the client or at shard %d", g)
	}
}

// A merged transaction is denied as a whole. Its parts then go alone.
func denialsGoToTheirCallers() {
	for _, shards := range []int{1, 2} {
		c, p := startLimited()
		keys := c.pair("bill/b")[:shards]
		keys[shards-1] = c.key(shards-1, "tax")
		first, bad, last := p.put("v", c.pair("bill/a")[:shards]...), p.put("v", keys...), p.put("v", c.pair("bill/c")[:shards]...)
		p.settle()
		p.expect(coordinator.ResultCommitted, first, last)
		p.expectDenied(bad, fmt.Sprintf(`user "billing" may not write %q`, keys[shards-1]))
		expect(p.Shared().Resent == 3 && c.value(keys[0]) == "", "they were not merged, or a part of the denied one is applied")
		p.expectSettled()
	}
}

func deniedReadsFailAlone() {
	c, p := startLimited()
	good, bad := p.read(true, c.key(0, "bill")), p.read(true, c.key(0, "tax"))
	p.settle()
	p.expect(coordinator.ResultValues, good)
	p.expectDenied(bad, `"tax`)
}

// The first copy has committed and its answer is lost. The next one comes after the revocation.
func aCommitIsNeverDenied() {
	c, p := startLimited()
	key := c.key(0, "bill")
	token := p.put("v", key)
	p.iterate()
	c.shards[0].RequestFrom(c.now, p.caller(), wire.KindSubmit, p.flying[0].Body)
	commands := slices.Clone(c.shards[0].Ready().Propose)
	s := c.shards[0]
	s.Applied(s.state.Apply(s.state.Applied()+1, txn.Timestamp(c.now), commands, s.Decoded(commands)))
	s.Ready()
	c.revoke(billing, 0)

	// Even a refusal is only believed when the log has confirmed it.
	var m txn.Submit
	expect(txn.SubmitBody.Decode(p.flying[0].Body, &m) == nil, "this is not a Submit")
	refusal := txn.Refusal{Kind: wire.KindSubmit, ID: m.ID, Reason: txn.ReasonDenied}
	p.Step(c.now, coordinator.Target{}, wire.KindRefusal, txn.RefusalBody.Append(nil, &refusal))
	p.iterate()
	p.expect(0, token)
	p.settle()
	p.expect(coordinator.ResultCommitted, token)
}

// The revocation comes after one vote or after both. The client ends its transaction, or has died.
func preparedTransactionsEndWhole() {
	for _, votes := range []int{1, 2} {
		for _, dies := range []bool{false, true} {
			c, p := startLimited()
			keys := c.pair("bill")
			token := p.put("v", keys...)
			p.iterate()
			for range votes {
				p.arrive(0)
			}
			c.revoke(billing, 0, 1, 2)
			if dies {
				c.recoverTransactions()
				expect(len(c.shards[0].state.Prepared())+len(c.shards[1].state.Prepared()) == 0, "the participants do not settle it")
			} else if p.settle(); votes == 1 {
				p.expectDenied(token, "revoked")
				p.expectSettled()
			} else {
				p.expect(coordinator.ResultCommitted, token)
				p.expectSettled()
			}
			got := c.value(keys[0]) + c.value(keys[1])
			expect(got == []string{1: "", 2: "vv"}[votes], "after %d votes, with a dead client %v, the values are %q", votes, dies, got)
		}
	}
}

// A client without a session is denied before it has sent a transaction.
func revokedClientsOpenNoSession() {
	c, p := startLimited()
	p.End(c.now)
	p.settle()
	expect(c.shards[0].state.Stats().Sessions == 0, "the session has not ended")
	c.revoke(billing, 0)
	tokens := []uint64{p.put("v", c.key(0, "bill/a")), p.put("v", c.key(0, "bill/b"))}
	p.settle()
	for _, token := range tokens {
		p.expectDenied(token, "revoked")
	}
	expect(p.Ending() == 0, "the client still asks for a session")
}

func strangersLearnNoOutcome() {
	c, p := startLimited()
	other := perm.Record{ID: 2, Name: "other", Permissions: billing.Permissions}
	c.setUser(other, 0, 1, 2)
	token := p.put("v", c.key(0, "bill"))
	p.settle()
	id, q := p.done[token].ID, c.newClient(asUser(other))
	expect(q.outcome(id) == coordinator.ResultUnknown && q.done[q.tokens].Cause.Reason == txn.ReasonDenied, "a stranger learns %+v", q.done[q.tokens])
	expect(c.newClient(asUser(billing)).outcome(id) == coordinator.ResultCommitted, "the same user does not learn the outcome")
}
