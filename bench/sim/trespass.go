package sim

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/anodekv/anode/bench/check/programs"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// Situations of a stranger with a credential of its own.
const (
	forgedName    = "transaction in the name of another user"
	forgedSession = "transaction in the session of another user"
)

// watchFor bounds the watch of a user.
const watchFor = 200 * time.Millisecond

// trespass tries what the user never may, or watches keys that it may lose.
func (c *caller) trespass(ctx context.Context) {
	allowed, forbidden := c.AnyRegister(), marked+c.Unique()
	switch c.Rand.IntN(8) {
	case 0:
		c.Get(ctx, forbidden)
	case 1:
		c.Update(ctx, func(ctx context.Context, t programs.Tx) error {
			_, err := t.Peek(ctx, allowed, forbidden)
			return err
		})
	case 2:
		c.Run(ctx, c.scanBeyond)
	case 3:
		c.promoteItself(ctx)
	case 4, 5:
		c.Run(ctx, c.watchBriefly)
	default:
		c.Update(ctx, func(ctx context.Context, t programs.Tx) error {
			t.Record.Used(programs.Use{Kind: programs.UseWrite, Keys: []string{forbidden}})
			return cmp.Or(t.Write(ctx, allowed, c.Unique()), t.Put(ctx, forbidden, []byte("x")))
		})
	}
}

// scanBeyond scans a range that begins within a prefix, and leaves it.
func (c *caller) scanBeyond(ctx context.Context, r programs.Record) error {
	end := []string{"", keyPrefix + "0\x00"}[c.Rand.IntN(2)]
	_, err := c.DB.Scan(ctx, client.ScanOptions{Start: c.Keys.Key(programs.Set), End: end, Limit: 1})
	r.Used(programs.Use{Kind: programs.UseScan, Answered: err == nil})
	return err
}

// promoteItself tries to make the user an admin. Whether a shard has obeyed shows in the end, when
// its records are compared with the operator's.
func (c *caller) promoteItself(ctx context.Context) {
	ctx, cancel := c.Env.WithTimeout(ctx, c.Timeout)
	defer cancel()
	own := *c.s.c.access.admin.wanted.Get(c.process.credential)
	own.Admin = true
	own.Version += 1000
	users := extra.Of(c.DB)
	shards, err := users.ConfirmServing(ctx)
	if err == nil {
		err = cmp.Or(users.CheckLogin(), users.SetUsers(ctx, shards[c.Rand.IntN(len(shards))], []perm.Encoded{own.Encoded()}))
	}
	if c.Expect(err) && errors.Is(err, client.ErrDenied) {
		c.s.c.situations[callSetUser+deniedCall]++
	}
}

func (c *caller) watchBriefly(ctx context.Context, r programs.Record) error {
	ctx, cancel := c.Env.WithTimeout(ctx, watchFor)
	defer cancel()
	prefix := []string{c.Keys.Key(programs.Set), c.Keys.Key(programs.List), ""}[c.Rand.IntN(3)]
	r.Used(programs.Use{Kind: programs.UseWatch, Prefix: prefix})
	for commit, err := range c.DB.Watch(ctx, client.WatchOptions{Prefix: prefix}) {
		if err != nil {
			return err
		}
		use := programs.Use{Kind: programs.UseWatch, Prefix: prefix, Answered: true}
		for _, change := range commit.Changes {
			use.Keys, use.Values = append(use.Keys, change.Key), append(use.Values, programs.ValueOf(change.Value))
		}
		r.Used(use)
	}
	return nil
}

// impersonate sends a transaction with the ID and the session of one that it has overheard, and a
// value that no history has. It names the credential of the owner, or its own. The stranger has the
// right to write the key.
func (x *stranger) impersonate(m *wire.Frame) {
	kind, body := unwrap(m.Kind, m.Body)
	var t txn.Submit
	if x.ticket.credential == 0 || kind != wire.KindSubmit || txn.SubmitBody.Decode(body, &t) != nil || len(t.Work.Writes) == 0 {
		return
	}
	t.Work, t.Parts = txn.Work{Writes: []txn.Write{{Key: t.Work.Writes[0].Key, Value: []byte("forged")}}}, nil
	situation := forgedName
	if t.ID.Seq += uint64(x.rand.Intn(2)); x.rand.Intn(2) == 0 {
		t.Credential, situation = x.ticket.credential, forgedSession
	}
	x.s.c.situations[situation]++
	body = txn.SubmitBody.Append(nil, &t)
	if m.Kind == wire.KindPropose {
		keys, command := x.ticket.proposalKeys(), append([]byte{byte(kind)}, body...)
		cells, _ := keys.Cells(t.ID, &t.Work)
		body = (&wire.Proposal{ProposalID: keys.Head(t.ID, command), Cells: cells, Command: command}).Append(nil)
	}
	x.send(m.Shard, m.Kind, body)
	x.send(m.Shard, wire.KindResolve, twopc.ResolveBody.Append(nil, &twopc.Resolve{ID: t.ID, Credential: x.ticket.credential}))
}

// checkReply fails the run if the stranger, which has no transactions, learns of a commit.
func (x *stranger) checkReply(f *wire.Frame) {
	var r txn.TxnReply
	if f.Ticket.Credential != 0 && f.Kind == wire.KindTxnReply && txn.TxnReplyBody.Decode(f.Body, &r) == nil &&
		(r.Status == txn.StatusCommitted || r.Status == txn.StatusYes || len(r.Key) > 0) {
		x.s.w.fail("the stranger learns about the transaction of another user: %+v", r)
	}
}
