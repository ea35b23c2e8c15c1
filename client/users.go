package client

import (
	"context"
	"errors"

	"github.com/anodekv/anode/internal/access/rights"
	"github.com/anodekv/anode/internal/txn/slots"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc/coordinator"
)

// usersCall is a request for a page of records, or with records to store.
type usersCall struct {
	group wire.GroupID
	page  rights.UsersRequest
	reply rights.UsersReply
	set   []rights.Encoded
}

func (l *loop) startUsers(now wire.Time, token uint64, u *usersCall) {
	if u.set != nil {
		l.coord.SetUsers(now, token, u.group, u.set)
	} else {
		l.coord.Users(now, token, u.group, u.page, &u.reply)
	}
}

func (c linkedClient) Serving() (groups []wire.GroupID) {
	l := c.layout()
	for g := range wire.GroupID(l.Shards()) {
		if f := l.Fact(g); !f.Removed && (len(f.Slots) > 0 || f.Version != 0) {
			groups = append(groups, g)
		}
	}
	return groups
}

func (c linkedClient) ConfirmServing(ctx context.Context) ([]wire.GroupID, error) {
	const op = "write users"
	err := c.withLayout(ctx, op, func(l *slots.Layout) error {
		groups, err := l.OwnersSince(slots.All(), 1)
		if errors.Is(err, slots.ErrMoving) {
			return err
		}
		return c.touch(ctx, Op{Name: op}, l, true, groups...)
	})
	return c.Serving(), err
}

func (c linkedClient) Encrypts() error {
	c.loop.mu.Lock()
	defer c.loop.mu.Unlock()
	if c.loop.cipher != nil {
		return nil
	}
	return newError("users", "", ErrUnsupported, errors.New("users need encryption: give all nodes a key file, and set encryption to on or required"))
}

func (c linkedClient) Page(ctx context.Context, g wire.GroupID, page rights.UsersRequest) (rights.UsersReply, error) {
	u := &usersCall{group: g, page: page}
	err := c.call(ctx, "read users", u)
	return u.reply, err
}

func (c linkedClient) Set(ctx context.Context, g wire.GroupID, records []rights.Encoded) error {
	return c.call(ctx, "write users", &usersCall{group: g, set: records})
}

func (c linkedClient) call(ctx context.Context, op string, u *usersCall) error {
	k := c.pool.getCall(callUsers)
	k.users = u
	if err := c.do(ctx, k, op, ""); err != nil {
		if e, ok := errors.AsType[*Error](err); ok {
			e.Shard = int64(u.group)
		}
		return err
	}
	defer c.pool.putCall(k)
	done := &k.result
	if done.Result == coordinator.ResultValues || done.Result == coordinator.ResultCommitted {
		return nil
	}
	if done.Result == coordinator.ResultMoved { // the shard is removed: it has no records, and needs none
		return nil
	}
	e := failure(op, "", done, ctx.Err())
	if e.Shard = int64(u.group); done.Cause.Reason == txn.ReasonMalformed { // the caller has checked the records
		e.Kind = ErrUnsupported
	}
	return c.loop.explain(e)
}

// ClearNodes finds none if the client has a Conn of its own, which a monitor cannot share.
func (c linkedClient) ClearNodes(ctx context.Context) (names []string, err error) {
	if c.config.Conn != nil {
		return nil, nil
	}
	m, err := OpenMonitor(ctx, c.presentConfig())
	if err != nil {
		return nil, err
	}
	defer m.Close()
	all, err := m.Status(ctx)
	for _, n := range all.Nodes {
		if n.Node != nil && n.Encryption == wire.EncryptionOff.String() {
			names = append(names, n.Name)
		}
	}
	return names, err
}
