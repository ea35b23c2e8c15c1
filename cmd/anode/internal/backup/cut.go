package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
)

// part is what the backup has of one shard at a time. Its keys are in a file.
type part struct {
	// claim is nil if the backup lacks the time. Then gap says why, or undecided is the time of the
	// first vote whose outcome is missing.
	claim     *claim
	gap       error
	undecided txn.Timestamp
	// late are the writes that belong to the time and are not in the file.
	late      []txn.Write
	users     perm.Table
	restoring bool // see [replay]
}

// cut is the state of all shards at a time. It is complete if no slots are orphans.
type cut struct {
	at      txn.Timestamp
	parts   []part      // by shard
	shares  []slots.Set // the slots that count of each part
	orphans slots.Set
}

// cutAt writes the keys of each shard to a file of its own, and finds the owner of each slot. It
// replays as many shards at a time as cores and memory allow.
func (a *Archive) cutAt(files partFiles, at txn.Timestamp, then shifts, progress io.Writer) (*cut, error) {
	c := &cut{at: at, parts: make([]part, len(a.replicas))}
	replays, ctx := errgroup.WithContext(context.Background())
	replays.SetLimit(runtime.GOMAXPROCS(0))
	limit := max(server.ProcessMemory()/2, 1)
	memory := semaphore.NewWeighted(limit)
	for id := range topology.ID(len(a.replicas)) {
		need := min(a.memoryOf(id), limit)
		if memory.Acquire(ctx, need) != nil {
			break // another replay has failed
		}
		fmt.Fprintf(progress, "reading %v of %d at %s\n", id, len(a.replicas), formatTime(at))
		replays.Go(func() (err error) {
			defer memory.Release(need)
			c.parts[id], err = a.replayShard(id, at, then, func(state *participant.Reader) error {
				return files.write(id, state, at, then.of(id, state))
			})
			return err
		})
	}
	if err := replays.Wait(); err != nil {
		return nil, err
	}
	var claims []*claim
	for id, p := range c.parts {
		claims = append(claims, cmp.Or(p.claim, a.claimWithoutLog(topology.ID(id), at)))
	}
	c.shares, c.orphans = assign(claims)
	return c, nil
}

// memoryOf estimates what the replay of a shard takes. The log after a checkpoint is about as long
// as that, or leastLog, and the garbage collector doubles both.
func (a *Archive) memoryOf(id topology.ID) int64 {
	const leastLog = 256 << 20
	var checkpoint int64
	for _, r := range a.replicas[id] {
		checkpoint = max(checkpoint, journal.CheckpointBytes(r.dir))
	}
	return 2 * (checkpoint + max(checkpoint, leastLog))
}

// undecided returns the time of the first vote whose outcome is not in the backup, or 0.
func (c *cut) undecided() (first txn.Timestamp) {
	for _, p := range c.parts {
		if p.undecided > 0 && (first == 0 || p.undecided < first) {
			first = p.undecided
		}
	}
	return first
}

// restoring reports whether a restore had closed a shard whose keys count.
func (c *cut) restoring() bool {
	for i, p := range c.parts {
		if p.restoring && len(c.shares[i]) > 0 {
			return true
		}
	}
	return false
}

func (p part) unsure() bool { return p.claim != nil && p.claim.unsure }

// incomplete returns the error for a cut with orphans. It names shards that seem to have had no
// slots only if no other one is missing.
func (c *cut) incomplete(known info, times Times) error {
	var gaps, vacant error
	for id := range topology.ID(len(c.parts)) {
		if !known.vacantAt(id, c.at) {
			gaps = errors.Join(gaps, c.parts[id].gap)
		} else if !known.gone(id, c.at) {
			vacant = errors.Join(vacant, c.parts[id].gap)
		}
	}
	switch gaps = cmp.Or(gaps, vacant); {
	case slices.ContainsFunc(c.parts, part.unsure):
		gaps = errors.Join(gaps, errors.New("a shard had lost data, and did not know its slots yet"))
	case gaps == nil:
		gaps = errors.New("they had moved to a shard that was added after the last backup")
	}
	return fmt.Errorf("the backup has no owner of the slots %v at %s: %w\n%s", c.orphans, formatTime(c.at), gaps, times.hint())
}
