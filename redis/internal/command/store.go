package command

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/redis/internal/acl"
	"github.com/anodekv/anode/redis/internal/budget"
	"github.com/anodekv/anode/redis/internal/encoding"
	"github.com/anodekv/anode/redis/internal/resp"
)

// Store runs the commands of one server. It is safe for concurrent use.
type Store struct {
	// Budget bounds what commands hold while they run, unless it is nil. Set it before the first.
	Budget *budget.Budget
	// Replies answer commands whose collection has not changed, unless it is nil. Set it before the
	// first.
	Replies *Replies

	db      *client.Client
	cursors *cursors
	recent  recentLists
	shape   indexShape // defaultShape, except in tests
	// nextRandom is the key at which the next RANDOMKEY of each database begins to look.
	nextRandom [encoding.Databases]atomic.Value
	// Hits and Misses count the keys that commands without writes have found and missed.
	Hits, Misses atomic.Int64
}

// New returns a store. The client must have been opened with ReservedKeys.
func New(db *client.Client) *Store {
	return &Store{db: db, cursors: newCursors(), shape: defaultShape}
}

// Wait says that a blocking command has found nothing. The command has written the reply that it
// gives inside MULTI. To block, take that reply back, and call [Store.Resume] whenever one of its
// keys has changed. Every change of a collection writes its key. The reply at the timeout is a null
// array.
type Wait struct {
	// Timeout is zero if there is no limit.
	Timeout time.Duration
	// Args, if set, replace the arguments from now on, provided that the transaction commits.
	Args [][]byte
}

// Run runs a command inside a transaction and appends one reply. The reply counts only if the
// transaction commits, even if it is an error. After a conflict, take it back and retry the
// command. The arguments must not change until the transaction ends.
//
// A command that replies with an error has written nothing, and the transaction can go on. Errors
// of the SDK and a [LimitError] are returned instead, without a reply. The transaction must not
// commit then.
func (s *Store) Run(ctx context.Context, tx *client.Txn, u *acl.User, db encoding.DB, cmd *Command, args [][]byte, w *resp.Writer) (*Wait, error) {
	c := call{ctx: ctx, store: s, tx: tx, user: u, db: db, name: cmd.Name, args: args, w: w}
	err := c.execute(cmd)
	return c.wait, err
}

// RunInScript is [Store.Run] for a command of a script. g may be nil.
func (s *Store) RunInScript(ctx context.Context, tx *client.Txn, g *Guesses, u *acl.User, db encoding.DB, cmd *Command, args [][]byte, w *resp.Writer) error {
	g.beginCommand(cmd.Name)
	c := call{ctx: ctx, store: s, tx: tx, user: u, db: db, name: cmd.Name, args: args, w: w, guesses: g, inScript: true}
	return c.execute(cmd)
}

// Resume is [Store.Run] for a command that has waited. It goes on waiting if one of its keys has
// got a value of another type.
func (s *Store) Resume(ctx context.Context, tx *client.Txn, u *acl.User, db encoding.DB, cmd *Command, args [][]byte, w *resp.Writer) (*Wait, error) {
	c := call{ctx: ctx, store: s, tx: tx, user: u, db: db, name: cmd.Name, args: args, w: w, resumed: true}
	err := c.execute(cmd)
	return c.wait, err
}

// RunAlone runs a command with the flag [Alone] outside a transaction, so that it meets neither
// conflicts nor size limits. If it returns an error, FLUSHALL may have deleted some of the keys.
func (s *Store) RunAlone(ctx context.Context, u *acl.User, db encoding.DB, cmd *Command, args [][]byte, w *resp.Writer) error {
	c := call{ctx: ctx, store: s, user: u, db: db, name: cmd.Name, args: args, w: w}
	return c.execute(cmd)
}
