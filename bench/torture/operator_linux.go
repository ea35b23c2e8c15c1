package torture

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/internal/fsync"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/server"
)

// retryPause is the time after which the operator retries a command that has failed.
const retryPause = 300 * time.Millisecond

// operator makes one change after the other, while the nemesis injects faults.
type operator struct {
	*nemesis
	// bootstrap is the bootstrap number of the cluster.
	bootstrap string
	// replicas is the number of replicas that each shard has between two changes.
	replicas int
	shards   sharding
	step     step
	steps    int
	done     map[Change]int
	// repeated counts the commands that have failed or were interrupted.
	repeated int
}

// play makes changes until over is closed, and at least one. It finishes the change that it has
// begun.
func (o *operator) play(ctx context.Context, over <-chan struct{}) error {
	changes := map[Change]func(context.Context) error{Join: o.join, Drain: o.drain, DrainDead: o.drainDead, Remove: o.remove,
		RemoveDead: o.removeDead, Replace: o.replace, Move: o.move, MoveAll: o.moveAll, Resize: o.resize, Cancel: o.cancel,
		AddShards: o.addShards, RemoveShards: o.removeShards, CancelMove: o.cancelMove}
	for {
		o.step = o.plan.step(o.steps)
		o.steps++
		if o.step.kind == MoveAll && o.plan.Durability == server.Memory {
			continue
		}
		wait.Sleep(ctx, o.step.after)
		o.say("change %d: %s", o.steps, o.step.kind)
		if err := changes[o.step.kind](ctx); err != nil {
			return fmt.Errorf("change %d, %s: %w", o.steps, o.step.kind, err)
		}
		o.done[o.step.kind]++
		if wait.Closed(over) {
			return o.finishMoves(ctx)
		}
	}
}

// command retries a command until it succeeds. Faults can make it refuse or fail.
func (o *operator) command(ctx context.Context, args ...string) error {
	for said := ""; ; o.repeated++ {
		attempt, cancel := context.WithCancel(ctx)
		if o.step.interrupt {
			o.step.interrupt = false
			time.AfterFunc(o.step.lasts, cancel)
		}
		err := o.lab.Operate(attempt, args...)
		cancel()
		if err == nil {
			o.say("done: anode %v", args)
			return nil
		}
		if !wait.Sleep(ctx, retryPause) {
			return fmt.Errorf("%w; before that: %s", err, said)
		}
		if err.Error() != said {
			said = err.Error()
			o.say("%s", said)
		}
	}
}

// until waits for a condition.
func until(ctx context.Context, what string, holds func() bool) error {
	for !holds() {
		if !wait.Sleep(ctx, watchEvery) {
			return fmt.Errorf("waited in vain until %s", what)
		}
	}
	return nil
}

// nameOf returns the name of a host's node.
func nameOf(node int) string { return fmt.Sprint("n", node) }

// take waits until it can claim a node as a fault of some kind would.
func (o *operator) take(ctx context.Context, as Kind) (node int, err error) {
	node = o.victim(ctx, o.step.victim)
	return node, until(ctx, nameOf(node)+" is free of faults", func() bool { return o.claim(node, as) })
}

// spare returns a spare host, or -1.
func (o *operator) spare() int {
	return slices.IndexFunc(o.lab.Nodes(), func(n netns.Node) bool { return n.Spare })
}

// grow lets nodes join until there are enough.
func (o *operator) grow(ctx context.Context, nodes int) error {
	for len(o.all()) < nodes {
		node := o.spare()
		if err := errors.Join(o.lab.Enlist(node), o.start(context.WithoutCancel(ctx), node)); err != nil {
			return err
		}
		o.release(node)
		o.say("n%d joins", node)
		err := until(ctx, nameOf(node)+" has joined", func() bool {
			s := look(ctx, o.lab)[node]
			return s != nil && s.Normal && s.Bootstrap == o.bootstrap
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (o *operator) join(ctx context.Context) error {
	if o.spare() < 0 {
		if err := o.remove(ctx); err != nil {
			return err
		}
	}
	if err := o.grow(ctx, len(o.all())+1); err != nil {
		return err
	}
	return o.command(ctx, "rebalance")
}

// emptied waits until a node has deleted its replicas.
func (o *operator) emptied(ctx context.Context, node int) error {
	return until(ctx, nameOf(node)+" has no replicas", func() bool {
		s := look(ctx, o.lab)[node]
		return s != nil && s.Normal && len(s.Replicas)+len(s.Learners) == 0
	})
}

// undrain lets a node have replicas again.
func (o *operator) undrain(ctx context.Context, node int) error {
	if err := o.command(ctx, "node", "undrain", nameOf(node)); err != nil {
		return err
	}
	return o.command(ctx, "rebalance", "--replicas", strconv.Itoa(o.replicas))
}

// evacuate drains a node that is exposed to all faults.
func (o *operator) evacuate(ctx context.Context) (node int, err error) {
	if err := o.grow(ctx, o.replicas+1); err != nil {
		return 0, err
	}
	node = o.victim(ctx, o.step.victim)
	if err := o.command(ctx, "node", "drain", nameOf(node)); err != nil {
		return 0, err
	}
	return node, o.emptied(ctx, node)
}

func (o *operator) drain(ctx context.Context) error {
	node, err := o.evacuate(ctx)
	if err != nil {
		return err
	}
	return o.undrain(ctx, node)
}

func (o *operator) remove(ctx context.Context) error {
	node, err := o.evacuate(ctx)
	if err != nil {
		return err
	}
	// A node that is removed ends by itself, so no fault may restart it.
	if err := until(ctx, nameOf(node)+" is free of faults", func() bool { return o.claim(node, Pause) }); err != nil {
		return err
	}
	o.note(node)
	if err := o.command(ctx, "node", "remove", nameOf(node)); err != nil {
		return err
	}
	if err := o.lab.Kill(ctx, node); err != nil && !errors.Is(err, netns.ErrStopped) {
		return err
	}
	return o.retire(node)
}

// retire makes a claimed host a spare one. Those stay claimed.
func (o *operator) retire(node int) error {
	if err := errors.Join(o.erase(node), o.lab.Retire(node)); err != nil {
		return err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.recovering, node)
	delete(o.lost, node)
	return nil
}

// erase removes all that a node has left on its host.
func (o *operator) erase(node int) error {
	o.backups.stop(node)
	return errors.Join(o.lab.Wipe(node), fsync.Dir(o.lab.DataDir(node)), clearMemory(o.lab, node, o.bootstrap))
}

// without kills a node, and calls f while the node counts as lost. It returns when no node does.
// A power loss in that time could take more than the durability allows, so there is none.
func (o *operator) without(ctx context.Context, f func(node int) error) error {
	o.outage.Lock()
	defer o.outage.Unlock()
	if o.plan.Power {
		if err := until(ctx, "all shards have all their members", func() bool { return o.whole(ctx) }); err != nil {
			return err
		}
	}
	node, err := o.take(ctx, Wipe)
	if err != nil {
		return err
	}
	o.say("n%d is killed", node)
	if err := o.end(ctx, Kill, node); err != nil {
		return err
	}
	if err := f(node); err != nil || !o.plan.Power {
		return err
	}
	return until(ctx, "all shards have all their members again", func() bool { return !o.isRecovering(node) && o.whole(ctx) })
}

// revive starts a claimed node, and exposes it to faults again.
func (o *operator) revive(ctx context.Context, node int) error {
	defer o.release(node)
	return o.start(context.WithoutCancel(ctx), node)
}

func (o *operator) drainDead(ctx context.Context) error {
	if err := o.grow(ctx, o.replicas+1); err != nil {
		return err
	}
	drained := 0
	err := o.without(ctx, func(node int) error {
		drained = node
		return errors.Join(o.command(ctx, "node", "drain", nameOf(node)), o.revive(ctx, node))
	})
	if err == nil {
		err = o.emptied(ctx, drained)
	}
	if err != nil {
		return err
	}
	return o.undrain(ctx, drained)
}

// removeDead removes a node that is gone. In one variant, a node that joins has its address.
func (o *operator) removeDead(ctx context.Context) error {
	return o.without(ctx, func(node int) error {
		nodes := o.replicas + 1
		if heir := o.spare(); heir >= 0 && o.step.other {
			if err := o.lab.Swap(ctx, node, heir); err != nil {
				return err
			}
			nodes = max(nodes, len(o.all())+1)
		}
		if err := o.grow(ctx, nodes); err != nil {
			return err
		}
		if err := o.command(ctx, "node", "remove", nameOf(node)); err != nil {
			return err
		}
		return o.retire(node)
	})
}

// relocate gives a host a new address, or that of a spare host, which a node may have had.
func (o *operator) relocate(ctx context.Context, node int) (err error) {
	o.backups.stop(node)
	if spare := o.spare(); spare >= 0 && o.step.other {
		err = o.lab.Swap(ctx, node, spare)
	} else {
		err = o.lab.Move(ctx, node)
	}
	o.say("n%d is at %s", node, o.lab.Nodes()[node].IP)
	return err
}

// comeBack restarts a claimed node at another address, and waits until it has recovered.
func (o *operator) comeBack(ctx context.Context, node int) error {
	if err := o.relocate(ctx, node); err != nil {
		return err
	}
	wait.Sleep(ctx, o.step.lasts)
	if err := o.revive(ctx, node); err != nil {
		return err
	}
	return o.serves(ctx, node)
}

// serves waits until a node takes part in all its shards.
func (o *operator) serves(ctx context.Context, node int) error {
	return until(ctx, nameOf(node)+" has recovered", func() bool {
		s := look(ctx, o.lab)[node]
		return s != nil && s.Normal
	})
}

func (o *operator) replace(ctx context.Context) error {
	return o.without(ctx, func(node int) error {
		if err := o.erase(node); err != nil {
			return err
		}
		return o.comeBack(ctx, node)
	})
}

func (o *operator) move(ctx context.Context) error {
	node, err := o.take(ctx, Kill)
	if err != nil {
		return err
	}
	if err := o.end(ctx, []Kind{Kill, Stop}[o.step.victim.Index%2], node); err != nil {
		return err
	}
	return o.comeBack(ctx, node)
}

func (o *operator) moveAll(ctx context.Context) (err error) {
	moveAll := func() (err error) {
		for _, node := range o.all() {
			err = errors.Join(err, o.relocate(ctx, node))
		}
		return err
	}
	late := until(ctx, "all nodes are free of faults", func() (done bool) {
		o.outage.Lock()
		defer o.outage.Unlock()
		done, err = o.restartAll(ctx, Fault{Kind: KillAll, For: o.step.lasts}, moveAll)
		return done
	})
	err = errors.Join(err, late)
	for _, node := range o.all() {
		if err == nil {
			err = o.serves(ctx, node)
		}
	}
	return err
}

// otherSize returns the number of replicas after a resize.
func (o *operator) otherSize() int {
	if o.replicas == 5 {
		return 3
	}
	return 5
}

func (o *operator) resize(ctx context.Context) error {
	if err := o.grow(ctx, o.otherSize()); err != nil {
		return err
	}
	o.replicas = o.otherSize()
	if err := o.command(ctx, "rebalance", "--replicas", strconv.Itoa(o.replicas)); err != nil {
		return err
	}
	return until(ctx, fmt.Sprintf("all shards have %d replicas", o.replicas), func() bool { return o.whyUnplanned(look(ctx, o.lab)) == "" })
}

// cancel cancels a plan. Some shards may have changed by then, so it then asks for the old size.
func (o *operator) cancel(ctx context.Context) error {
	if err := o.grow(ctx, max(o.replicas+1, o.otherSize())); err != nil {
		return err
	}
	node := o.victim(ctx, o.step.victim)
	begin := []string{"node", "drain", nameOf(node), "--no-wait"}
	if o.step.other {
		begin = []string{"rebalance", "--replicas", strconv.Itoa(o.otherSize()), "--no-wait"}
	}
	if err := o.command(ctx, begin...); err != nil {
		return err
	}
	wait.Sleep(ctx, o.step.lasts/4)
	if err := o.command(ctx, "rebalance", "--cancel"); err != nil {
		return err
	}
	return o.undrain(ctx, node)
}
