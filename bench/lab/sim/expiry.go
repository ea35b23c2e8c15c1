package sim

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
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
	// expiringShare is the share of the transactions that use expiring keys. They read one of the
	// recentExpiring newest ones.
	expiringShare  = 0.12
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
	steps     map[wire.GroupID]*steps
	// leaps is the sum of the leaps of all boot-time clocks.
	leaps wire.Duration
}

func newExpiries() expiries {
	type times = map[string]txn.Timestamp
	return expiries{byValue: times{}, swept: times{}, needed: times{}, lives: map[string]bool{}, steps: map[wire.GroupID]*steps{}}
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
func (c *client) useExpiring() {
	e, r := &c.s.c.expiries, c.s.w.rand
	if len(e.created) == 0 || r.Intn(4) == 0 {
		c.createExpiring(1 + r.Intn(2))
		return
	}
	key := e.created[len(e.created)-1-r.Intn(min(len(e.created), recentExpiring))]
	other := register(r.Intn(c.s.plan().Registers))
	if r.Intn(4) == 0 {
		c.view(key, other)
		return
	}
	a := c.begin()
	a.read(false, func() {
		switch {
		case !a.value[key].Present:
			c.s.c.situations[keySeenGone]++
		case r.Intn(3) == 0:
			a.putExpiring(key)
		default:
			a.put(other, c.unique())
		}
		a.commitNearExpiry(key)
	}, key, other)
}

// commitNearExpiry commits. Often it first waits until a key that it has read is about to expire,
// so that the transaction meets the Sweep.
func (a *attempt) commitNearExpiry(key string) {
	c := a.c.s.c
	left := wire.Duration(c.expiries.byValue[a.value[key].Data] - c.wallOf(key))
	if left <= 0 || left > longestTTL*2/3 {
		a.commit()
		return
	}
	c.w.after(left+c.w.between(-3*wire.Millisecond, 2*wire.Millisecond), func() {
		if a.c.attempt == a { // the client has not crashed
			a.commit()
		}
	})
}

// wallOf returns the time that the leader of a key's shard assumes, or 0 if there is none.
func (c *cluster) wallOf(key string) txn.Timestamp {
	for _, s := range c.groups[c.groupOf([]byte(key))] {
		if s.engine != nil && s.engine.Wall() != 0 {
			return txn.Timestamp(s.engine.Core().Wall(s.host.clock.read(c.w.now).Now))
		}
	}
	return 0
}

func (c *client) createExpiring(n int) {
	a, e := c.begin(), &c.s.c.expiries
	for range n {
		e.keys++
		key := fmt.Sprint(expiringPrefix, e.keys)
		a.putExpiring(key)
		c.s.c.deleted[key] = true
		c.s.history = append(c.s.history, check.Txn{
			Client: firstSweeper + e.keys, Start: a.txn.Start, End: check.Never, Outcome: check.Unknown, Ops: []check.Op{check.Delete(key)},
		})
	}
	a.commit()
}

// putExpiring writes a key with a time to live, or with a time by the clocks of its shard.
func (a *attempt) putExpiring(key string) {
	c := a.c.s.c
	expiry := txn.TTL(c.w.between(wire.Millisecond, longestTTL))
	if wall := c.wallOf(key); wall != 0 && c.w.chance(0.5) {
		expiry = txn.Expiry(expiry.Time(wall))
	}
	a.put(key, a.c.unique())
	a.write[len(a.write)-1].Expiry = expiry
	c.expiries.lives[string(a.write[len(a.write)-1].Value)] = expiry < 0
}

func isExpiring(key []byte) bool { return bytes.HasPrefix(key, []byte(expiringPrefix)) }

// recordExpiring records a commit. Its time is 0 if the client does not know it.
func (c *cluster) recordExpiring(a *attempt, time txn.Timestamp) {
	e := &c.expiries
	for _, r := range a.reads {
		if key := string(r.Key); r.Found && isExpiring(r.Key) {
			e.needed[key] = max(e.needed[key], time)
			if time > e.byValue[a.value[key].Data] {
				c.situations[keyUsedLate]++
			}
		}
	}
	for _, w := range a.write {
		switch {
		case w.Expiry == 0:
			continue
		case len(a.reads) == 0:
			e.created = append(e.created, string(w.Key))
		default:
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
		if wall, expires := c.latestWall(s.group), c.expiryAt(s.group, v, versions[last].At.Op); expires > min(at, wall) {
			c.w.fail("%v: %q expires at %d, and is deleted at %d; the wall clocks show at most %d", s, key, expires, at, wall)
		}
		// A transaction that finds the key absent writes nothing, and is never prepared.
		if _, locked := state.Blocker(txn.ID{}, &txn.Work{Writes: []txn.Write{{Key: key}}}); locked {
			c.w.fail("%v: %q has expired, and a prepared transaction has read it", s, key)
		}
		c.expectExpiry(key, v.Value, v.Expires, 0)
		e.swept[string(key)] = at
		c.situations[keyExpired]++
	}
}

// latestWall bounds the time that a leader of a group can have assumed. The clock that has been
// furthest ahead does not count. A leader continues the others with its own boot-time clock.
func (c *cluster) latestWall(g wire.GroupID) txn.Timestamp {
	var skews []int64
	for _, h := range c.hosts {
		if s := h.seats[g]; s != nil && s.self != paxos.Guest { // it is or was a member
			skews = append(skews, h.clock.skew+h.clock.setBack)
		}
	}
	slices.Sort(skews)
	if c.plan.Replicas > 1 { // else one clock was all that the group had
		skews = skews[:len(skews)-1]
	}
	return txn.Timestamp(epoch + int64(c.w.now)*(1000+maxRate)/1000 + int64(c.expiries.leaps) + skews[len(skews)-1])
}

// judgeExpiry waits until all expiring keys are gone, and compares the recorded times.
func (s *simulation) judgeExpiry() error {
	for _, h := range slices.Concat(s.c.groups...) {
		s.w.run(s.w.now.Add(healing), func() bool { return h.engine.Participant().Store().Stats().Expiring == 0 })
		for key, versions := range h.engine.Participant().Store().Chains() {
			if v := &versions[len(versions)-1]; isExpiring(key) && !v.Deleted {
				s.w.fail("%v: %q with the expiry %d still exists", h, key, v.Expires)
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
