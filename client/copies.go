package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/anodekv/anode/internal/env"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/coordinator/times"
	"github.com/anodekv/anode/txn/gate"
	"github.com/anodekv/anode/txn/slots"
)

// Copy is the data that one node holds of a shard without a leader. Later writes may be missing. Of
// a transaction over several shards it may contain only a part.
type Copy struct {
	Shard uint32
	// Node is the name of the node. It is empty if no node that answered holds a copy.
	Node string
	// Time is the time of the last write in the copy.
	Time time.Time

	replica wire.ReplicaID
	at      txn.Position // of that write
}

// PositionOf returns the position of the last write in a copy.
func (clientExtras) PositionOf(c Copy) txn.Position { return c.at }

// Copies returns the shards that have no leader. For each it names the latest copy among the nodes
// that answer. If there are such shards, Copies takes some seconds. [Client.SnapshotWith] reads the
// copies. Only an admin may see them: other users get [ErrDenied] if a node holds a copy.
//
// Copies waits for a replica that loads its data, because it may hold the latest copy. It fails
// with [ErrUnavailable] if a node runs, but its replica neither answers nor advances for 30 s. With
// [Config].Conn it cannot ask the nodes, and takes a silent replica for one that is down.
func (c *Client) Copies(ctx context.Context) ([]Copy, error) {
	return clientExtras{c}.CopiesReporting(ctx, func([]string) {})
}

// CopiesReporting is [Client.Copies]. While it waits for replicas, it calls report now and then
// with a description of each.
func (c clientExtras) CopiesReporting(ctx context.Context, report func(replicas []string)) ([]Copy, error) {
	awaited := awaitedReplicas{}
	for {
		copies, silent, err := c.findCopies(ctx)
		if err != nil || len(silent) == 0 {
			return copies, err
		}
		reports, err := askNodes(ctx, c.Client, silent)
		if err != nil {
			return nil, err
		}
		waiting, err := awaited.update(c.env.Now(), silent, reports)
		if err != nil {
			return nil, err
		}
		if len(waiting) == 0 {
			return copies, nil
		}
		report(waiting)
	}
}

// findCopies asks all shards once. It also returns the replicas that have not answered, of the
// shards without a leader.
func (c *Client) findCopies(ctx context.Context) ([]Copy, []replicaAt, error) {
	_, shards := c.holders(ctx, slots.All(), 0)
	found := make([]*Copy, len(shards))
	silent := make([][]replicaAt, len(shards))
	errs := make([]error, len(shards))
	env.Each(c.env, len(shards), func(i int) { found[i], silent[i], errs[i] = c.copyOf(ctx, shards[i]) })
	if err := errors.Join(errs...); err != nil {
		return nil, nil, err
	}
	var all []Copy
	for _, latest := range found {
		if latest != nil {
			all = append(all, *latest)
		}
	}
	return all, slices.Concat(silent...), nil
}

// copyOf returns the latest copy of a shard, or nil if the shard has a leader.
func (c *Client) copyOf(ctx context.Context, shard wire.ShardID) (_ *Copy, silent []replicaAt, _ error) {
	page := coordinator.Page{Shard: shard, ScanRequest: txn.ScanRequest{Limit: 1, Linearizable: true}} // a leader may have just lost its followers
	_, err := c.pageWithin(ctx, times.LeaderWait, page)
	if err == nil || !errors.Is(err, ErrUnavailable) && !errors.Is(err, ErrDataLoss) || errors.Is(err, gate.ErrRestoring) || ctx.Err() != nil {
		return nil, nil, err
	}
	members := c.conn.Topology().Groups[shard].Members
	if len(members) == 0 { // it was removed meanwhile
		return nil, nil, nil
	}
	copies, errs := make([]Copy, len(members)), make([]error, len(members))
	env.Each(c.env, len(members), func(r int) {
		page := page
		page.Copy, page.Replica = true, wire.ReplicaID(r)
		reply, err := c.pageWithin(ctx, times.CopyWait, page)
		if errs[r] = err; err == nil && reply.At != (txn.Position{}) {
			copies[r] = Copy{Node: members[r], Time: time.Unix(0, int64(reply.Time)), replica: page.Replica, at: reply.At}
		}
	})
	for r, err := range errs {
		if errors.Is(err, ErrDenied) { // that node may hold the latest copy
			return nil, nil, err
		}
		if err != nil {
			silent = append(silent, replicaAt{uint32(shard), members[r]})
		}
	}
	latest := slices.MaxFunc(copies, func(a, b Copy) int { return a.at.Compare(b.at) })
	latest.Shard = uint32(shard)
	return &latest, silent, ctx.Err()
}

// pageWithin requests one page and waits for it up to a time limit.
func (c *Client) pageWithin(ctx context.Context, wait time.Duration, page coordinator.Page) (txn.ScanReply, error) {
	ctx, cancel := c.env.WithTimeout(ctx, wait)
	defer cancel()
	replies, _, err := c.pages(ctx, nil, coordinator.Scan{Pages: []coordinator.Page{page}})
	if err != nil {
		return txn.ScanReply{}, err
	}
	return replies[0], nil
}

// holders is [Client.owners] for a cluster in which a move may never end, because one of its shards
// has no leader. After a short wait it returns all shards, since any of them may be the target.
func (c *Client) holders(ctx context.Context, of slots.Set, at txn.Timestamp) (*slots.Layout, []wire.ShardID) {
	ctx, cancel := c.env.WithTimeout(ctx, times.LeaderWait)
	defer cancel()
	l, shards, err := c.owners(ctx, "scan", of, at)
	if err == nil {
		return l, shards
	}
	shards = nil
	for shard := range wire.ShardID(l.Shards()) {
		if !l.Entry(shard).Removed {
			shards = append(shards, shard)
		}
	}
	return l, shards
}

func hasCopy(copies []Copy, shard wire.ShardID) bool {
	return slices.ContainsFunc(copies, func(one Copy) bool { return one.Shard == uint32(shard) })
}

// dropForeign drops the pairs of a copy that another shard has taken. If the entries of two shards
// name a slot, it belongs to the one that has changed last.
func (c *cursor) dropForeign(s *shardCursor) {
	if !s.next.Copy {
		return
	}
	own := c.layout.Entry(s.next.Shard)
	var taken slots.Set
	for shard := range wire.ShardID(c.layout.Shards()) {
		if other := c.layout.Entry(shard); other.Changed > own.Changed {
			taken = taken.Union(other.Slots)
		} else {
			taken = taken.Union(other.Slots.Minus(own.Slots))
		}
	}
	s.pairs = slices.DeleteFunc(s.pairs, func(p txn.Pair) bool { return taken.HasKey(p.Key) })
}

// lastWrite returns the time of the last write in any copy.
func lastWrite(copies []Copy) txn.Timestamp {
	at := txn.Timestamp(1)
	for _, one := range copies {
		if one.Node != "" {
			at = max(at, txn.Timestamp(one.Time.UnixNano()))
		}
	}
	return at
}

// readCopies makes a cursor read the copies of some shards. Those of a source and its target can
// both have a released key. The target's may lack the last batches, so the source comes first: it
// has changed its slots last.
func (c *cursor) readCopies() {
	if len(c.copies) == 0 {
		return
	}
	slices.SortStableFunc(c.shards, func(a, b shardCursor) int {
		return cmp.Compare(c.layout.Entry(b.next.Shard).Changed, c.layout.Entry(a.next.Shard).Changed)
	})
	for _, one := range c.copies {
		i := slices.IndexFunc(c.shards, func(s shardCursor) bool { return s.next.Shard == wire.ShardID(one.Shard) })
		if i < 0 {
			continue // the range has no keys there
		}
		s := &c.shards[i]
		s.copyAt, s.more = one.at, s.more && one.Node != ""
		s.next.Copy, s.next.Replica, s.next.Time, s.next.TimeOfDay = true, one.replica, 0, false
	}
}

// checkCopy returns an error if a page shows another state of a copy than the pages before it.
func (s *shardCursor) checkCopy(page *txn.ScanReply) error {
	if !s.next.Copy || page.At == s.copyAt {
		return nil
	}
	return newError("scan", "", ErrUnavailable, fmt.Errorf("shard %d has changed: it seems to have a leader again; take a new snapshot", s.next.Shard))
}
