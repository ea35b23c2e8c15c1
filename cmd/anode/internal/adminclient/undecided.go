package adminclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/status"
	"github.com/anodekv/anode/txn/topology"
)

// Patience says how a command waits for the replicas of other nodes. A node accepts a loss only if
// all replicas have answered its last poll. If one misses several polls, the node may no longer
// know that the shard is lost. A replica misses polls while it loads its data, and on a busy
// machine.
type Patience struct {
	// Only is the one shard that the command is about, or nil for all.
	Only *topology.ID
	// Limit ends the wait. A node cannot see whether the replica of another one advances.
	Limit time.Duration
	// Progress is told what the command waits for.
	Progress io.Writer
}

func (p Patience) covers(id topology.ID) bool { return p.Only == nil || *p.Only == id }

// Losses is what a node knows about the losses of its shards.
type Losses struct {
	Lost []LostShard
	// Unknown are the shards of which the node cannot tell whether they have lost data.
	Unknown []topology.ID
	// Intact are the other shards in which the node takes part.
	Intact []topology.ID
	// Learned are those in which it is only a learner. It is not told of their losses.
	Learned []topology.ID
}

// awaitLosses waits until each shard is intact or has a loss that can be accepted, or until the
// limit of p. It returns what the node has said last.
func (c *Client) awaitLosses(ctx context.Context, p Patience) (Losses, error) {
	deadline := time.Now().Add(p.Limit)
	for {
		found, err := c.look(ctx, p)
		why := found.whyUndecided()
		if isNotReady(err) {
			why = fmt.Sprint("waiting for the ", err)
		}
		if why == "" || !time.Now().Before(deadline) {
			return found, err
		}
		fmt.Fprintln(p.Progress, printable.Line(why))
		if !wait.Sleep(ctx, pollInterval) {
			return Losses{}, ctx.Err()
		}
	}
}

// look asks the node once about the shards that p covers.
func (c *Client) look(ctx context.Context, p Patience) (Losses, error) {
	lost, err := c.Lost(ctx)
	if err != nil {
		return Losses{}, err
	}
	s, err := c.Status(ctx)
	if err != nil {
		return Losses{}, err
	}
	found := Losses{Lost: slices.DeleteFunc(lost, func(l LostShard) bool { return !p.covers(l.Shard) })}
	for i := range s.Replicas {
		switch r := &s.Replicas[i]; {
		case !p.covers(r.Shard), found.find(r.Shard) != nil:
		case isIntact(r):
			found.Intact = append(found.Intact, r.Shard)
		default:
			found.Unknown = append(found.Unknown, r.Shard)
		}
	}
	for _, l := range s.Learners {
		if p.covers(l.Shard) && found.find(l.Shard) == nil {
			found.Learned = append(found.Learned, l.Shard)
		}
	}
	return found, nil
}

// isNotReady reports whether a node cannot answer at the moment, as while it starts or is busy.
func isNotReady(err error) bool {
	refused, ok := errors.AsType[*refusal](err)
	return ok && refused.code >= http.StatusInternalServerError
}

// isIntact reports whether a replica has a sign that its shard is not lost. That it reports no loss
// is none: a replica that has restarted looks the same until enough others have answered. Nor is a
// leader while the members switch, because only that leader knows whether the next ones are lost.
func isIntact(r *admin.ReplicaStatus) bool {
	switches := status.Wait(r.Change.Waits) == status.WaitSwitch
	return r.Serving || r.Copying || r.Led && !switches
}

// find returns the loss of a shard, or nil.
func (all *Losses) find(id topology.ID) *LostShard {
	for i := range all.Lost {
		if all.Lost[i].Shard == id {
			return &all.Lost[i]
		}
	}
	return nil
}

// whyUndecided describes a shard that is neither intact nor has a loss that can be accepted. It
// returns "" if there is none.
func (all *Losses) whyUndecided() string {
	for i := range all.Lost {
		switch l := &all.Lost[i]; {
		case l.Starting != "":
			return printable.Sprintf("shard %d waits for the replica of %s; 'anode status' shows how far it has loaded its data", uint32(l.Shard), l.Starting)
		case l.Blocked != "":
			return printable.Sprintf("waiting for shard %d: %s", uint32(l.Shard), l.Blocked)
		}
	}
	if len(all.Unknown) > 0 {
		return printable.Sprintf("waiting for shard %d: this node knows neither that it serves nor that it has lost data; 'anode status' says why", uint32(all.Unknown[0]))
	}
	return ""
}
