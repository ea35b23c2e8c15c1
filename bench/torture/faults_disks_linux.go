package torture

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/shard/server"
)

const (
	// startSpace is enough for a start with the shards of any plan.
	startSpace = 4 << 20
	// mostSpace is more than a node keeps as its reserve.
	mostSpace = 160 << 20
	// reactionTime suffices for a node to notice what has happened to its disk, and to act.
	reactionTime = 1500 * time.Millisecond
)

// fill fills the disk of one node or of all. No node may end.
func (n *nemesis) fill(ctx context.Context, s Fault, node int) (done bool, err error) {
	left := int64(0)
	if s.Kind == Short {
		left = startSpace + int64(s.Degree*s.Degree*mostSpace)
	}
	var filled []int
	for i := range n.lab.Nodes() {
		// A node cannot start with a full disk, so no other fault may restart it meanwhile.
		if i != node && s.Part%2 != 0 || !n.claim(i, s.Kind) {
			continue
		}
		defer n.release(i)
		defer func() {
			err = errors.Join(err, emptyDisk(n.lab.DataDir(i)))
			if !n.lab.Runs(i) {
				n.fail("n%d has ended because its disk was full: %s", i, tailOf(n.lab.LogFile(i)))
			}
		}()
		if err := fillDisk(n.lab.DataDir(i), left); err != nil {
			return false, err
		}
		filled = append(filled, i)
	}
	switch {
	case len(filled) == 0:
		return false, nil
	case s.Kind == Short:
		return true, n.restartShort(ctx, s, filled[s.Victim.Index%len(filled)], left)
	}
	leader := n.leader(ctx, s.Victim)
	if leader < 0 {
		leader = node
	}
	err = n.disconnect(ctx, leader, Fault{Kind: CutOff, For: 500 * time.Millisecond}) // the others must save a new view
	wait.Sleep(ctx, s.For)
	return true, err
}

// restartShort lets a claimed node work on a short disk, and restarts it with the same free space.
func (n *nemesis) restartShort(ctx context.Context, s Fault, node int, left int64) error {
	wait.Sleep(ctx, reactionTime)
	if n.plan.Durability == server.Memory { // it would lose its state
		return nil
	}
	if err := n.end(ctx, []Kind{Kill, Stop}[s.Part>>1%2], node); err != nil {
		return err
	}
	if err := errors.Join(fillDisk(n.lab.DataDir(node), left), n.start(context.WithoutCancel(ctx), node)); err != nil {
		return err
	}
	wait.Sleep(ctx, reactionTime+s.For)
	return nil
}

// killDisk lets all access to the disk of a claimed node fail. The node must not end. Later it is
// restarted with what the disk had synced.
func (n *nemesis) killDisk(ctx context.Context, s Fault, node int) error {
	disk := n.lab.DataDir(node)
	if err := cutPower(disk); err != nil {
		return err
	}
	wait.Sleep(ctx, reactionTime+s.For)
	if !n.lab.Runs(node) {
		n.fail("n%d has ended because its disk was dead: %s", node, tailOf(n.lab.LogFile(node)))
	} else if err := n.end(ctx, Kill, node); err != nil {
		return err
	}
	n.backups.stop(node)
	if err := restorePower(disk); err != nil {
		return err
	}
	return n.start(context.WithoutCancel(ctx), node)
}

// damage kills all nodes, and flips a bit at each of them, in one of two copies of some records.
// Since all replicas can be hit, a shard stays closed unless the starts use the other copies.
func (n *nemesis) damage(ctx context.Context, s Fault) (done bool, err error) {
	_, err = n.restartAll(ctx, s, func() error {
		for _, node := range n.all() {
			copies, inLog, err := journal.Copies(n.lab.DataDir(node))
			if err != nil {
				return err
			}
			if s.Part%2 == 0 {
				copies = inLog
			}
			if len(copies) == 0 {
				continue
			}
			c := copies[int(s.Degree*float64(len(copies)))]
			offset := c.Offset + int64(s.Part>>1)%c.Bytes
			n.say("n%d: a bit flips at byte %d of %s", node, offset, c.Path)
			if err := flipBit(c.Path, offset); err != nil {
				return err
			}
			done = true
		}
		return nil
	})
	return done, err
}

func flipBit(path string, offset int64) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	var b [1]byte
	if _, err := f.ReadAt(b[:], offset); err != nil {
		return err
	}
	b[0] ^= 1
	_, err = f.WriteAt(b[:], offset)
	return errors.Join(err, f.Sync())
}
