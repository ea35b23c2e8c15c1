package offloadtest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/shard/server"
)

// A node joins and takes the place of the leader. Then members restart at other addresses. After
// each step the kernels of all members do their part again.
func TestOffloadsAfterChanges(t *testing.T) {
	holds(t, netns.Config{Durability: server.Async, Spares: 1}, changed)
}

// Without a journal, a node attaches its programs before it has taken its name.
func TestAJoinerWithoutAJournalHasOffloads(t *testing.T) {
	holds(t, netns.Config{Durability: server.Memory, Spares: 1}, func(ctx context.Context, l *netns.Lab) error {
		return errors.Join(l.Enlist(3), l.Start(3), l.AwaitNode(ctx, 3))
	})
}

func changed(ctx context.Context, l *netns.Lab) error {
	const joiner = 3
	db, err := dial(ctx, l)
	if err != nil {
		return err
	}
	defer db.Close()
	leaver, members, err := l.Roles(ctx, 0)
	if err != nil {
		return err
	}
	members = append(members, joiner)
	if err := errors.Join(l.Enlist(joiner), l.Start(joiner), l.AwaitNode(ctx, joiner)); err != nil {
		return err
	}
	if err := l.Operate(ctx, "node", "drain", l.Nodes()[leaver].Name); err != nil {
		return err
	}
	if err := allOffloads(ctx, l, db, members); err != nil {
		return fmt.Errorf("after a change of members: %w", err)
	}
	// First a follower moves, then each leader, until the node that has joined has had both roles.
	for step := 0; ; step++ {
		leader, followers, err := l.Roles(ctx, 0)
		if err != nil {
			return err
		}
		node := leader
		if step == 0 { // the leader goes on, and must send to the new address
			node = followers[0]
		}
		if err := errors.Join(l.Stop(ctx, node), l.Move(ctx, node), l.Start(node), l.AwaitNode(ctx, node)); err != nil {
			return err
		}
		if err := allOffloads(ctx, l, db, members); err != nil {
			return fmt.Errorf("after node %d has moved: %w", node, err)
		}
		if node == joiner && step > 0 {
			return nil
		}
	}
}

// allOffloads waits until the leader's kernel broadcasts nearly all entries, and the kernel of each
// follower acknowledges nearly all.
func allOffloads(ctx context.Context, l *netns.Lab, db *client.Client, members []int) error {
	const enough, puttings = 0.95, 200
	why := ""
	for until := time.Now().Add(patience); time.Now().Before(until); {
		leader, _, err := l.Roles(ctx, 0)
		if err != nil {
			return err
		}
		before, silent := workOf(ctx, l, members, leader)
		if _, err := puts(ctx, db, "change", puttings, patience); err != nil {
			return err
		}
		work, err := workOf(ctx, l, members, leader)
		if err = errors.Join(silent, err); err != nil {
			why = err.Error()
			continue
		}
		for i := range work {
			work[i] = work[i].minus(before[i])
		}
		if !slices.ContainsFunc(work, func(w ways) bool { return w.all < puttings/10 || w.share() < enough }) {
			return nil
		}
		why = fmt.Sprintf("nodes %v with the leader %d: %+v", members, leader, work)
	}
	return fmt.Errorf("the offloads do not resume: %s", why)
}

// workOf counts for each member the entries that it has sent or received, by their way.
func workOf(ctx context.Context, l *netns.Lab, members []int, leader int) (work []ways, err error) {
	for _, i := range members {
		r := l.Replica(ctx, i, 0)
		if r == nil {
			return nil, fmt.Errorf("node %d has no replica, or does not answer", i)
		}
		o := &r.Offload
		w := ways{o.Offloaded, o.Offloaded + o.Claimed + o.Plain}
		if i == leader {
			w = ways{o.Broadcasts, o.Broadcasts + o.Unicasts}
		}
		work = append(work, w)
	}
	return work, nil
}
