package command

import (
	"context"
	"errors"
	"slices"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/redis/internal/acl"
	"github.com/anodekv/anode/redis/internal/encoding"
	"github.com/anodekv/anode/redis/internal/resp"
	"github.com/anodekv/anode/txn"
)

const (
	// MaxSteps bounds the commands of a transaction that leaves keys unread. With maxDelta and
	// maxSum, it ensures that no sum between two of them overflows.
	MaxSteps = 1 << 10
	maxDelta = 1 << 48
	maxSum   = 1 << 62
	// maxSuffix bounds what one step appends, so that their copies need no budget.
	maxSuffix = 4 << 10
)

// Step is a command that a shard can execute, and whose reply rises by a known amount: INCR and its
// variants, or APPEND.
type Step struct {
	Appends bool
	delta   int64
	suffix  []byte
}

// StepOf returns the step of a command, and false if it is none, or may fail for its arguments.
func (c *Command) StepOf(u *acl.User, args [][]byte) (s Step, ok bool) {
	if !c.Accepts(len(args)) {
		return s, false
	}
	switch c.Name {
	case "incr", "decr":
		s.delta, ok = 1, true
	case "incrby", "decrby":
		s.delta, ok = ParseInt(args[2])
	case "append":
		s = Step{Appends: true, delta: int64(len(args[2])), suffix: args[2]}
		ok = s.delta <= maxSuffix
	}
	if !ok || s.delta < -maxDelta || s.delta > maxDelta {
		return s, false
	}
	if c.Name == "decr" || c.Name == "decrby" {
		s.delta = -s.delta
	}
	return s, u.May(acl.Read, string(args[1])) && u.May(acl.Write, string(args[1]))
}

// Unread has the steps of one attempt of a transaction at keys that it does not read. So it waits
// for no other server that writes them. Their replies follow from the sums of the commit.
type Unread struct {
	totals  map[string]*Step
	replies []laterReply
}

type laterReply struct {
	key string
	// soFar is the total of the key up to this step.
	soFar int64
	w     *resp.Writer
	at    int
}

var errUsedOtherwise = errors.New("a command has used a key that it does not name")

// Add takes a step in place of [Store.Run]. Those at one key must all add, or all append.
func (u *Unread) Add(key string, s Step, w *resp.Writer) {
	if u.totals == nil {
		u.totals = map[string]*Step{}
	}
	total := u.totals[key]
	if total == nil {
		total = &Step{Appends: s.Appends}
		u.totals[key] = total
	}
	total.delta += s.delta
	total.suffix = append(total.suffix, s.suffix...)
	u.replies = append(u.replies, laterReply{key, total.delta, w, len(w.Buf)})
}

// Write adds the steps to the transaction, after all other commands. If that or the commit fails,
// the commands must be retried with reads, which find the right error for each.
func (u *Unread) Write(ctx context.Context, tx *client.Txn) error {
	for key, total := range u.totals {
		if extra.Of(tx).Known(key) {
			return errUsedOtherwise
		}
		if err := extra.Of(tx).Operate(ctx, key, total.write()); err != nil {
			return err
		}
	}
	return nil
}

func (s *Step) write() txn.Write {
	if s.Appends {
		return txn.Write{Op: txn.OpAppendStrict, Value: s.suffix, Old: encoding.Magic()}
	}
	w := txn.AddWithin(s.delta, -maxSum, maxSum)
	w.Op = txn.OpAddStrict
	return w
}

// Reply inserts the replies among those of the other commands, after the commit.
func (u *Unread) Reply(tx *client.Txn) {
	for _, r := range slices.Backward(u.replies) {
		var reply resp.Writer
		reply.Int(tx.Sum(r.key) - u.totals[r.key].delta + r.soFar)
		r.w.Buf = slices.Insert(r.w.Buf, r.at, reply.Buf...)
	}
}
