package client

import (
	"context"
	"errors"

	"github.com/anodekv/anode/client/internal/conn"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/slots"
)

// These methods reach the user records of single shards, for package users.

// Serving returns the shards that answer clients, as far as is known: those that have slots, or
// have had some.
func (c clientExtras) Serving() (shards []wire.ShardID) {
	l := c.conn.Layout()
	for shard := range wire.ShardID(l.Shards()) {
		if f := l.Entry(shard); !f.Removed && (len(f.Slots) > 0 || f.Version != 0) {
			shards = append(shards, shard)
		}
	}
	return shards
}

// ConfirmServing is Serving as of a moment during the call. It needs the owners of all slots.
func (c clientExtras) ConfirmServing(ctx context.Context) ([]wire.ShardID, error) {
	const op = "write users"
	err := c.withLayout(ctx, op, func(l *slots.Layout) error {
		shards, err := l.OwnersSince(slots.All(), 1)
		if errors.Is(err, slots.ErrMoving) {
			return err
		}
		return c.touch(ctx, Op{Name: op}, l, true, shards...)
	})
	return c.Serving(), err
}

// CheckLogin returns an error unless the client has logged in, and so encrypts.
func (c clientExtras) CheckLogin() error {
	if c.conn.Encryption().LoggedIn {
		return nil
	}
	return newError("users", "", ErrUnsupported, errors.New("users need encryption: give all nodes a key file, and set encryption to on or required"))
}

// UsersPage reads one page of the user records of a shard.
func (c clientExtras) UsersPage(ctx context.Context, shard wire.ShardID, page perm.UsersRequest) (perm.UsersReply, error) {
	u := &conn.UsersCall{Shard: shard, Page: page}
	err := c.callUsers(ctx, "read users", u)
	return u.Reply, err
}

// SetUsers stores user records at a shard. It returns when they are on its disks.
func (c clientExtras) SetUsers(ctx context.Context, shard wire.ShardID, records []perm.Encoded) error {
	return c.callUsers(ctx, "write users", &conn.UsersCall{Shard: shard, Set: records})
}

// callUsers makes a call for user records. Its errors name the shard.
func (c clientExtras) callUsers(ctx context.Context, op string, u *conn.UsersCall) error {
	k := c.conn.NewCall(conn.Users)
	k.Users = u
	if err := c.doOnce(ctx, k, op, ""); err != nil {
		if e, ok := errors.AsType[*Error](err); ok {
			e.Shard = int64(u.Shard)
		}
		return err
	}
	defer c.conn.Release(k)
	done := &k.Done
	if done.Result == coordinator.ResultValues || done.Result == coordinator.ResultCommitted {
		return nil
	}
	if done.Result == coordinator.ResultMoved { // the shard is removed: it has no records, and needs none
		return nil
	}
	e := failure(op, "", done, ctx.Err())
	e.Shard = int64(u.Shard)
	if done.Cause.Reason == txn.ReasonMalformed { // the caller has checked the records
		e.Kind = ErrUnsupported
	}
	return c.explain(e)
}

// PlaintextNodes returns the names of the nodes that say that their encryption is off. It finds
// none if the client has a Conn of its own, which a monitor cannot share.
func (c clientExtras) PlaintextNodes(ctx context.Context) (names []string, err error) {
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
