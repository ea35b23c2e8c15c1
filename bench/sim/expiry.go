package sim

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/bench/check/programs"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/env"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
)

// Expiring keys. Each one is created once, may be renewed while it exists, and is never deleted by
// a client. For each, the history gets one delete with an unknown outcome. So the checkers find a
// key that comes back, and an expiry that fits no serial order. Times are checked here.

// Situations of expiring keys.
const (
	keyExpired  = "key expired"
	keyRenewed  = "expiring key renewed"
	keySeenGone = "read of a key that has expired"
	keyUsedLate = "commit that has read a key after its expiry and before its Sweep"
)

const (
	expiringPrefix = "e"
	// Transactions read one of the recentExpiring newest keys.
	recentExpiring = 3
	longestTTL     = 150 * wire.Millisecond
	// firstSweeper is the client of the first delete in the history. Each one has its own.
	firstSweeper = 100_000
)

// expiries is what a run knows about its expiring keys.
type expiries struct {
	keys    int
	created []string // whose first commit was reported
	// byValue has the expiry of each value, as it was first computed or found.
	byValue map[string]txn.Timestamp
	// swept is the time of a key's tombstone, and needed that of the last commit that found it.
	swept, needed map[string]txn.Timestamp
	// sightings must not contradict each other, unless data was lost. lives has the values with a
	// time to live.
	sightings []sighting
	lives     map[string]bool
	steps     map[wire.ShardID]*steps
	// livesUntil is the true time before which a value with a time to live must not expire.
	livesUntil map[string]wire.Time
	// leaps is the sum of the leaps of all boot-time clocks.
	leaps wire.Duration
}

func newExpiries() expiries {
	type times = map[string]txn.Timestamp
	return expiries{
		byValue: times{}, swept: times{}, needed: times{},
		lives: map[string]bool{}, livesUntil: map[string]wire.Time{}, steps: map[wire.ShardID]*steps{},
	}
}

// expectExpiry records the expiry of a value. commit is 0, unless it was computed from that time.
func (c *cluster) expectExpiry(key, value []byte, at, commit txn.Timestamp) {
	e := &c.expiries
	if _, ok := e.byValue[string(value)]; !ok {
		e.byValue[string(value)] = at
	}
	e.sightings = append(e.sightings, sighting{string(key), string(value), at, commit})
}

// useExpiring creates expiring keys, or reads one together with a register. If the key exists, it
// may renew it or write the register.
func (c *caller) useExpiring(ctx context.Context) {
	e := &c.s.c.expiries
	run := (*expiringRun).create
	key := ""
	if len(e.created) > 0 && c.Chance(0.75) {
		run = (*expiringRun).use
		key = e.created[len(e.created)-1-c.Rand.IntN(min(len(e.created), recentExpiring))]
	}
	if key != "" && c.Chance(0.25) {
		c.ViewKeys(ctx, key, c.AnyRegister())
		return
	}
	var last *expiringRun
	committed := c.Update(ctx, func(ctx context.Context, t programs.Tx) error {
		last = &expiringRun{c: c, tx: t, key: key}
		return run(last, ctx)
	})
	if committed {
		last.committed(c.record.time())
	}
}

// expiringRun is a run of a transaction with expiring keys.
type expiringRun struct {
	c  *caller
	tx programs.Tx
	// key is the one that it reads, or "", and found its value.
	key    string
	found  check.Value
	writes []txn.Write
}

func (r *expiringRun) use(ctx context.Context) error {
	c, other := r.c, r.c.AnyRegister()
	values, err := r.tx.Read(ctx, r.key, other)
	if err != nil {
		return err
	}
	r.found = values[0]
	if !r.found.Present {
		c.s.c.situations[keySeenGone]++
		return nil
	}
	expires, err := r.tx.Expires(ctx, r.key)
	if err != nil {
		return err
	}
	c.s.c.expectExpiry([]byte(r.key), []byte(r.found.Data), timestampOf(expires), 0)
	// Often it waits until the key is about to expire, so that the commit meets the Sweep.
	if left := wire.Duration(timestampOf(expires) - c.s.c.wallOf(r.key)); left > 0 && left <= longestTTL*2/3 {
		env.Sleep(ctx, c.Env, time.Duration(left+c.s.w.between(-3*wire.Millisecond, 2*wire.Millisecond)))
	}
	if c.Rand.IntN(3) == 0 {
		return r.put(ctx, r.key)
	}
	return r.tx.Write(ctx, other, c.Unique())
}

// wallOf returns the time that the leader of a key's shard assumes, or 0 if there is none.
func (c *cluster) wallOf(key string) txn.Timestamp {
	for _, s := range c.shards[c.shardOf([]byte(key))] {
		if s.engine != nil && s.engine.Wall() != 0 {
			return txn.Timestamp(s.engine.Core().Wall(s.host.clock.read(c.w.now).Now))
		}
	}
	return 0
}

func (r *expiringRun) create(ctx context.Context) error {
	s, e := r.c.s, &r.c.s.c.expiries
	for range 1 + r.c.Rand.IntN(2) {
		e.keys++
		key := fmt.Sprint(expiringPrefix, e.keys)
		s.c.deleted[key] = true
		s.history = append(s.history, check.Txn{
			Client: firstSweeper + e.keys, Start: int64(s.w.now), End: check.Never, Outcome: check.Unknown, Ops: []check.Op{check.Delete(key)},
		})
		if err := r.put(ctx, key); err != nil {
			return err
		}
	}
	return nil
}

// put writes a key with a time to live, or with a time by the clocks of its shard.
func (r *expiringRun) put(ctx context.Context, key string) error {
	c := r.c.s.c
	ttl := c.w.between(wire.Millisecond, longestTTL)
	expiry, option := txn.TTL(ttl), client.WithTTL(time.Duration(ttl))
	if wall := c.wallOf(key); wall != 0 && c.w.chance(0.5) {
		expiry = txn.Expiry(expiry.Time(wall))
		option = client.ExpiresAt(time.Unix(0, int64(expiry)))
	}
	value := r.c.Unique()
	c.expiries.lives[value] = expiry < 0
	if expiry < 0 {
		c.expiries.livesUntil[value] = c.w.now.Add(ttl)
	}
	r.writes = append(r.writes, txn.Write{Key: []byte(key), Value: []byte(value), Expiry: expiry})
	r.tx.Record.Op(check.Write(key, value))
	return r.tx.Put(ctx, key, []byte(value), option)
}

func isExpiring(key []byte) bool { return bytes.HasPrefix(key, []byte(expiringPrefix)) }

// committed records the commit. Its time is 0 if the client does not know it.
func (r *expiringRun) committed(time txn.Timestamp) {
	c, e := r.c.s.c, &r.c.s.c.expiries
	if r.found.Present {
		e.needed[r.key] = max(e.needed[r.key], time)
		if time > e.byValue[r.found.Data] {
			c.situations[keyUsedLate]++
		}
	}
	for _, w := range r.writes {
		if r.key == "" {
			e.created = append(e.created, string(w.Key))
		} else {
			c.situations[keyRenewed]++
		}
		if w.Expiry > 0 {
			c.expectExpiry(w.Key, w.Value, txn.Timestamp(w.Expiry), 0)
		} else if time != 0 {
			c.expectExpiry(w.Key, w.Value, w.Expiry.Time(time), time)
		}
	}
}

// checkSweeps checks that a replica has deleted no key before its time.
func (c *cluster) checkSweeps(s *hosted) {
	e, state := &c.expiries, s.engine.Participant()
	c.readSteps(s)
	n := state.Stats().ExpiredKeys
	if n == s.expired {
		return
	}
	s.expired = n
	for key, versions := range state.Store().ChainsFrom([]byte(expiringPrefix)) {
		last := len(versions) - 1
		if !isExpiring(key) {
			break
		}
		if last == 0 || !versions[last].Deleted || e.swept[string(key)] == versions[last].Time {
			continue
		}
		if !ownedAt(state, key, versions[last].Time) {
			continue // a move has deleted it
		}
		v, at := &versions[last-1], versions[last].Time
		if wall, expires := c.latestWall(s.shard), c.expiryAt(s.shard, v, versions[last].At.Op); expires > min(at, wall) {
			c.w.fail("%v: %q expires at %d, and is deleted at %d; the wall clocks show at most %d", s, key, expires, at, wall)
		}
		// A transaction that finds the key absent writes nothing, and is never prepared.
		locks, write := participant.Locks{Reader: state}, &txn.Work{Writes: []txn.Write{{Key: key}}}
		if _, locked := locks.BlockerAfter(laterSnapshots(locks, key, at), txn.ID{}, write); locked {
			c.w.fail("%v: %q has expired, and a prepared transaction has read it", s, key)
		}
		s.checkLifetime(key, v)
		c.expectExpiry(key, v.Value, v.Expires, 0)
		e.swept[string(key)] = at
		c.situations[keyExpired]++
	}
}

// laterSnapshots returns the locked snapshot reads that have locked a key after a time. One step of
// a replica can apply a Sweep and then such a lock. The Sweep has not broken it: it has read
// nothing yet, and will find the key absent.
func laterSnapshots(locks participant.Locks, key []byte, after txn.Timestamp) []txn.ID {
	validates := func(r txn.Range) bool { return r.At != txn.After(math.MaxUint64) }
	return slices.DeleteFunc(locks.Holders(key), func(id txn.ID) bool {
		work, voted := locks.Vote(id)
		return voted <= after || len(work.Reads)+len(work.Writes) > 0 || slices.ContainsFunc(work.Ranges, validates)
	})
}

// latestWall bounds the time that a leader of a shard can have assumed. The clock that has been
// furthest ahead does not count. A leader continues the others with its own boot-time clock.
func (c *cluster) latestWall(g wire.ShardID) txn.Timestamp {
	var skews []int64
	for _, h := range c.hosts {
		if s := h.seats[g]; s != nil && s.self != paxos.Guest { // it is or was a member
			skews = append(skews, h.clock.skew+h.clock.setBack)
		}
	}
	slices.Sort(skews)
	if c.plan.Replicas > 1 { // else one clock was all that the shard had
		skews = skews[:len(skews)-1]
	}
	return txn.Timestamp(epoch + int64(c.w.now)*(1000+maxRate)/1000 + int64(c.expiries.leaps) + skews[len(skews)-1])
}

// expiringKey describes an expiring key that the replica still has, or returns "".
func (s *hosted) expiringKey() string {
	for key, versions := range s.engine.Participant().Store().Chains() {
		if v := &versions[len(versions)-1]; isExpiring(key) && !v.Deleted {
			return fmt.Sprintf("%q with the expiry %d", key, v.Expires)
		}
	}
	return ""
}

// judgeExpiry waits until all expiring keys are gone, and compares the recorded times.
func (s *simulation) judgeExpiry() error {
	for _, h := range slices.Concat(s.c.shards...) {
		for end := s.w.now.Add(s.healing()); h.expiringKey() != "" && s.w.failed == nil; s.wait(lookEvery) {
			if s.w.now > end {
				s.w.fail("%v: %s still exists", h, h.expiringKey())
			}
		}
	}
	e := &s.c.expiries
	if s.w.failed != nil || s.memory.void {
		return s.w.failed
	}
	for _, key := range e.created {
		if at, ok := e.swept[key]; ok && at <= e.needed[key] {
			return fmt.Errorf("%q was deleted at %d, and a transaction that has read it committed at %d", key, at, e.needed[key])
		}
	}
	return s.c.judgeSightings()
}
