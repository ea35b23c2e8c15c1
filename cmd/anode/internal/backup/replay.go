package backup

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/anodekv/anode/cmd/anode/internal/dump"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/engine"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
)

// replay builds the state of a shard at a time. It is a [journal.Loader].
type replay struct {
	*engine.Saved
	id   topology.ID
	at   txn.Timestamp
	then shifts
	// keep is called with the state when the log has reached the time.
	keep func(*participant.Reader) error
	err  error // of keep

	// begun: the state is not that of an empty log. early: the time is before the generation, and
	// nobody knows what was there. reached: the state has everything that belongs to the time.
	// ended: another generation has begun since then.
	begun, early, reached, ended bool
	// waiting are the transactions that were prepared at the time and have no outcome yet, with the
	// times of their votes.
	waiting map[txn.ID]txn.Timestamp
	// late are the writes of those that committed at the time or earlier.
	late []txn.Write
	// survived means that a later generation has all that belongs to the time.
	survived bool
	// claim and users are those of the time, once it is reached.
	claim claim
	users perm.Table
	// restoring means that a restore had closed the shard at the time.
	restoring bool
}

func (r *replay) done() bool {
	return r.early || r.ended || r.err != nil || r.reached && r.undecided() == 0
}

// Empty begins a generation.
func (r *replay) Empty(e wire.Epoch) {
	if r.ended = r.reached; !r.ended {
		r.Saved.Empty(e)
		r.begun = false
	}
}

// Apply applies an entry. Some of its commands may belong to the time, and others not. The versions
// of the keys tell them apart.
func (r *replay) Apply(op wire.Op, body []byte) {
	if r.done() {
		return
	}
	before, users := claimOf(r.id, r.State()), r.State().Users()
	restoring := participant.GateOf(r.State()).Closed()
	r.Saved.Apply(op, body)
	switch passed := r.State().Clock() > r.at; {
	case r.reached:
		r.settle()
	case r.State().RollbackDue(): // the state has transactions that are removed next
	case passed && !r.begun && r.State().Generation() > 0:
		r.early = true
	case passed:
		r.reach()
		r.claim = before.until(r.at, r.claim)
		r.users, r.restoring = users, restoring
	}
	r.begun = true
}

// reach is called when the state contains everything that belongs to the time.
func (r *replay) reach() {
	r.reached, r.waiting, r.claim = true, map[txn.ID]txn.Timestamp{}, claimOf(r.id, r.State())
	r.users, r.restoring = r.State().Users(), participant.GateOf(r.State()).Closed()
	for _, id := range r.State().PreparedIn(slots.All()) { // the outcome of an empty one changes nothing
		if vote, _ := r.State().Find(id); vote.Time <= r.at {
			r.waiting[id] = vote.Time
		}
	}
	r.err = r.keep(r.State())
}

// settle reads the outcomes of transactions that were prepared at the time.
func (r *replay) settle() {
	for _, result := range r.Results() {
		vote, ok := r.waiting[result.ID]
		if !ok || result.Released == nil {
			continue
		}
		delete(r.waiting, result.ID)
		if result.Status != txn.StatusCommitted || result.Time > r.at {
			continue
		}
		start := r.State().TTLStart(vote, result.Time) - r.State().Store().Shift() + r.then.of(r.id, r.State())
		for _, w := range result.Released.Writes {
			if dump.Omits(w.Key) {
				continue
			}
			r.late = append(r.late, txn.Write{Key: bytes.Clone(w.Key), Value: bytes.Clone(w.Value), Delete: w.Delete,
				Expiry: txn.Expiry(w.Expiry.Time(start))})
		}
	}
}

// undecided returns the time of the first vote whose outcome is not in the log, or 0. The
// commit of a last participant is no outcome until the log shows that it was on f+1 disks.
func (r *replay) undecided() (first txn.Timestamp) {
	if unproven := (participant.Locks{Reader: r.State()}).Unproven(); unproven <= r.at && !r.survived {
		first = unproven
	}
	for _, vote := range r.waiting {
		if first == 0 || vote < first {
			first = vote
		}
	}
	return first
}

// replayShard calls keep with the state of a shard at a time, perhaps several times: the last call
// counts. It is no error if the backup lacks the time, because the shard may have had no slots.
func (a *Archive) replayShard(id topology.ID, at txn.Timestamp, then shifts, keep func(*participant.Reader) error) (part, error) {
	if len(a.replicas[id]) == 0 {
		return part{gap: fmt.Errorf("%v is missing%w", id, also(a.Damaged))}, nil
	}
	var undecided txn.Timestamp
	replicas := slices.Clone(a.replicas[id])
	slices.SortStableFunc(replicas, func(x, y *replica) int { return cmp.Compare(y.end, x.end) })
	bad, lost := slices.Clone(a.Damaged), lossesOf(replicas)
	for _, from := range replicas {
		for _, s := range slices.Backward(from.starts) {
			if s.clock > at || lost.affect(s.generation, at) {
				continue
			}
			r := &replay{Saved: engine.NewSaved(participant.Config{Shard: wire.ShardID(id), Map: a.shardMap()}, feature.Newest),
				id: id, at: at, then: then, keep: keep, begun: s.checkpoint > 0, survived: lost.follow(s.generation)}
			err := from.Replay(s.checkpoint, r, r.done)
			if errors.Is(err, journal.ErrNewer) {
				return part{}, isNewer(from.dir)
			}
			if err != nil {
				bad = append(bad, err)
			}
			if !r.done() && !r.reached && r.State().Clock() >= at {
				r.reach()
			}
			switch first := r.undecided(); {
			case r.err != nil:
				return part{}, r.err
			case r.reached && first == 0:
				return part{claim: new(r.claim), late: r.late, users: r.users, restoring: r.restoring}, nil
			case r.reached:
				undecided = max(undecided, first)
			case r.State().Clock() == 0: // the checkpoint is damaged, and the one before leads to the same state
				continue
			case err == nil && !r.done() && at <= from.end && from.end-r.State().Clock() <= participant.MaxAhead:
				undecided = max(undecided, r.State().Clock()+1) // the end was a moment too late, see span
			}
			break
		}
		from.failedAt(at, undecided > 0)
	}
	if undecided > 0 {
		return part{undecided: undecided}, nil
	}
	next := txn.Timestamp(math.MaxInt64)
	for _, r := range replicas {
		for _, s := range r.starts {
			if s.clock > at {
				next = min(next, s.clock)
			}
		}
	}
	until := "its end"
	if next < math.MaxInt64 {
		until = formatTime(next)
	}
	return part{gap: fmt.Errorf("the backup of %v has a gap from %s or earlier to %s%w", id, formatTime(at), until, also(bad))}, nil
}
