package adminclient

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/txn/topology"
)

// pollInterval is how often to check whether a recovered shard serves again.
const pollInterval = 100 * time.Millisecond

// LostShard is a shard that has lost its data, and what became of it.
type LostShard struct {
	admin.Loss
	// Accepted is true if the shard may go on from the copy that Loss names.
	Accepted bool `json:"accepted"`
	// Serves is true if the replica of the node takes part in the shard again.
	Serves     bool   `json:"serves"`
	Generation uint32 `json:"generation,omitempty"`
	// Reclaiming is true if the shard waits for all others to tell it which slots are its own.
	Reclaiming bool `json:"reclaiming,omitempty"`
}

// Lost returns the lost shards that have a replica on the node. It leaves out replicas that do not
// answer, which the status shows.
func (c *Client) Lost(ctx context.Context) (lost []LostShard, err error) {
	var all admin.Losses
	err = c.call(ctx, http.MethodGet, "/losses", nil, &all)
	refused, isRefusal := errors.AsType[*refusal](err)
	listsSome := isRefusal && json.Unmarshal(refused.body, &all) == nil && all.Losses != nil
	if err != nil && !listsSome {
		return nil, err
	}
	for _, l := range all.Losses {
		lost = append(lost, LostShard{Loss: l})
	}
	return lost, nil
}

// AcceptLoss lets lost shards go on from the copies that are left. It returns an error for each
// shard that cannot go on yet, and marks the others as accepted. If a loss has become blocked since
// it was listed, the same decision is retried up to the limit of p. No shard waits for another.
func (c *Client) AcceptLoss(ctx context.Context, lost []LostShard, p Patience) (err error) {
	deadline := time.Now().Add(p.Limit)
	tries := make([]try, len(lost))
	for i := range lost {
		tries[i] = try{loss: &lost[i], refused: c.accept(ctx, &lost[i])}
	}
	for slices.ContainsFunc(tries, try.mayRepeat) && time.Now().Before(deadline) && wait.Sleep(ctx, pollInterval) {
		if err = c.repeat(ctx, tries, p); err != nil && !isNotReady(err) {
			break
		}
	}
	for _, t := range tries {
		if t.refused != nil {
			err = errors.Join(err, printable.Errorf("recover shard %d: %w", uint32(t.loss.Shard), t.refused))
		}
	}
	return err
}

// try is a decision, and why it was last refused. That is nil once the node has accepted it.
type try struct {
	loss    *LostShard
	refused error
}

// mayRepeat reports whether it is of use to wait. A loss that was listed as blocked has had its
// wait.
func (t try) mayRepeat() bool {
	return isNotLost(t.refused) && t.loss.Blocked == ""
}

// accept asks the node once to accept a loss.
func (c *Client) accept(ctx context.Context, l *LostShard) error {
	var accepted admin.Loss
	request := admin.RecoverRequest{Shard: &l.Shard, AcceptDataLoss: true, From: &l.From}
	if err := c.command(ctx, "/recover", request, &accepted); err != nil {
		return err
	}
	l.Loss, l.Accepted = accepted, true
	return nil
}

// Errors of a loss that is no longer the one that the command has decided on.
var (
	errOtherLoss = errors.New("what is left of it has changed; look at the losses again")
	errNoLoss    = errors.New("it is no longer known to have lost data; see 'anode status'")
)

// repeat looks at the losses once, and retries the decisions whose losses can be accepted again.
func (c *Client) repeat(ctx context.Context, tries []try, p Patience) error {
	found, err := c.look(ctx, p)
	if err != nil {
		return err
	}
	for i := range tries {
		t := &tries[i]
		if !t.mayRepeat() {
			continue
		}
		switch now := found.find(t.loss.Shard); {
		case slices.Contains(found.Unknown, t.loss.Shard), now != nil && now.Blocked != "":
			printable.Fprintf(p.Progress, "waiting for shard %d: %v\n", uint32(t.loss.Shard), t.refused)
		case now == nil:
			t.refused = errNoLoss
		case !sameLoss(&now.Loss, &t.loss.Loss):
			t.refused = errOtherLoss
		default:
			t.refused = c.accept(ctx, t.loss)
		}
	}
	return nil
}

// sameLoss reports whether two decisions would give up the same. A node that restarts can come back
// with a shorter copy.
func sameLoss(a, b *admin.Loss) bool {
	sameEnd := a.Until == b.Until || a.Until != nil && b.Until != nil && a.Until.Equal(*b.Until)
	return a.From == b.From && a.Keys == b.Keys && sameEnd && a.Unentered == b.Unentered
}

// isNotLost reports whether a node has refused because it is not certain of a loss at the moment.
func isNotLost(err error) bool {
	refused, ok := errors.AsType[*refusal](err)
	return ok && refused.code == http.StatusConflict
}

// AwaitShards waits until the accepted shards serve again, or ctx ends.
func (c *Client) AwaitShards(ctx context.Context, lost []LostShard) {
	for {
		s, err := c.Status(ctx)
		if err == nil && update(lost, s.Replicas) || !wait.Sleep(ctx, pollInterval) {
			return
		}
	}
}

// update reports whether all accepted shards serve.
func update(lost []LostShard, replicas []admin.ReplicaStatus) bool {
	serving := map[topology.ID]uint32{}
	for i := range replicas {
		if r := &replicas[i]; r.Status == "normal" && !r.Lost {
			serving[r.Shard] = r.Generation
		}
	}
	all := true
	for i := range lost {
		l := &lost[i]
		if generation, ok := serving[l.Shard]; l.Accepted && ok {
			l.Serves, l.Generation = true, generation
		}
		l.Reclaiming = slices.ContainsFunc(replicas, func(r admin.ReplicaStatus) bool {
			return r.Shard == l.Shard && r.Status == string(admin.CauseReclaiming)
		})
		l.Serves = l.Serves && !l.Reclaiming
		all = all && (l.Serves || !l.Accepted)
	}
	return all
}
