package command

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/redis/internal/encoding"
)

var (
	// restoredKey gets a new value whenever `anode restore` writes owner keys.
	restoredKey = encoding.Reserved('l', "clean-up") + "restored"
	// repairedKey has the [cleaner.history] for which the owner keys are right.
	repairedKey = encoding.Reserved('l', "clean-up") + "repaired"
)

// repairs is what a cleaner knows about the truth of the owner keys.
//
// A root and its owner key change together, but can be on different shards. After a loss of data or
// a restore, one can be older than the other. So the owner keys count only after a repair has
// compared them with all roots.
type repairs struct {
	// generations returns a text that changes when a shard has lost data.
	generations func(context.Context) (string, error)
	// history is that of the last repair.
	history string
	// disputed has the generations of the roots that the last repair has found and has not made
	// owners. Usually two roots have the same elements.
	disputed map[uint64]bool
}

// shardGenerations returns the generations of all shards. They are the last part of a stamp.
func (s *Store) shardGenerations(ctx context.Context) (string, error) {
	stamp, err := s.db.Stamp(ctx)
	text := stamp.String()
	// A stamp leaves out a shard that has lost data and has then given all its slots away. The
	// version of such a shard has its generation.
	layout := extra.Of(s.db).Layout()
	for g := range wire.ShardID(layout.Shards()) {
		if f := layout.Entry(g); len(f.Slots) == 0 && f.Version.Generation() > 0 {
			text += fmt.Sprintf(",%d:%d", uint32(g), uint32(f.Version.Generation()))
		}
	}
	return text[strings.LastIndexByte(text, '-')+1:], err
}

// history returns a text that changes with each loss of data and each restore, and whether the
// owner keys were repaired since the last one.
func (cl *cleaner) history(ctx context.Context) (history string, repaired bool, err error) {
	values, err := cl.db.GetMulti(ctx, restoredKey, repairedKey)
	if err != nil {
		return "", false, err
	}
	generations, err := cl.repairs.generations(ctx)
	history = generations + " " + string(values[0])
	return history, history == cl.repairs.history || history == string(values[1]), err
}

// repair reads all keys, and lets each owner key name a root that exists, if there is one.
func (cl *cleaner) repair(ctx context.Context, history string) error {
	disputed := map[uint64]bool{}
	for start := encoding.Keys; ; {
		reached, err := cl.repairFrom(ctx, start, disputed)
		if err == nil {
			break
		}
		if !errors.Is(err, client.ErrTooOld) || reached == start {
			return err
		}
		start = reached
	}
	cl.repairs.history, cl.repairs.disputed = history, disputed
	if len(disputed) > 0 { // the next cleaner has to find them, too
		return nil
	}
	if err := cl.db.Put(ctx, repairedKey, []byte(history)); !errors.Is(err, client.ErrOverloaded) {
		return err
	}
	return nil
}

// foundRoot is a root that a repair has come across.
type foundRoot struct {
	key string
	id  encoding.ID
}

// repairFrom repairs the owner keys of the roots from a key on, as far as one snapshot read lasts.
func (cl *cleaner) repairFrom(ctx context.Context, start string, disputed map[uint64]bool) (reached string, err error) {
	snapshot, err := extra.Of(cl.db).BriefSnapshot(ctx)
	if err != nil {
		return start, err
	}
	var roots []foundRoot
	n := 0
	for pair, err := range snapshot.Scan(ctx, client.ScanOptions{Start: start}) {
		if n++; err == nil && n%pageKeys == 0 {
			if err = errors.Join(cl.settle(ctx, snapshot, roots, disputed), cl.elect(ctx)); err == nil {
				start, roots = pair.Key, nil
			}
		}
		if err != nil {
			return start, err
		}
		if root, ok := encoding.DecodeRoot(pair.Value); ok && len(root.Owner()) <= encoding.MaxKeyBytes {
			roots = append(roots, foundRoot{pair.Key, root.ID})
		}
	}
	return start, cl.settle(ctx, snapshot, roots, disputed)
}

// settle compares roots with their owner keys. It creates no owner key: without one the clean-up
// deletes nothing, and a restore knows that the elements are lost.
func (cl *cleaner) settle(ctx context.Context, snapshot *client.Snapshot, roots []foundRoot, disputed map[uint64]bool) error {
	owners := make([]string, len(roots))
	for i := range roots {
		owners[i] = roots[i].id.Owner()
	}
	values, err := snapshot.GetAll(ctx, owners...)
	for i, named := range values {
		if c := roots[i]; len(named) > 0 && string(named) != c.key && cl.adopt(ctx, c, string(named)) != nil {
			disputed[c.id.Generation] = true
		}
	}
	return err
}

var errDisputed = errors.New("another key has or had the elements")

// adopt lets an owner key name a root, in place of a key that does not hold it.
func (cl *cleaner) adopt(ctx context.Context, c foundRoot, named string) error {
	return cl.db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		values, err := tx.GetAll(ctx, c.id.Owner(), named, c.key)
		if err != nil {
			return err
		}
		if string(values[0]) != named || isRootOf(values[1], c.id) || !isRootOf(values[2], c.id) {
			return errDisputed
		}
		return tx.Put(ctx, c.id.Owner(), []byte(c.key))
	})
}

func isRootOf(value []byte, id encoding.ID) bool {
	root, ok := encoding.DecodeRoot(value)
	return ok && root.Elements() == id.Elements()
}
