package sim

import (
	"fmt"

	"github.com/anodekv/anode/internal/wire"
)

// The judge of outages. One of three shards is down, slow or cut off, and payers go on with
// transactions that need it. The keys at the other two shards must stay usable
// (shard_outage_keys.go), and each call must end as the manual says (shard_outage_payments.go).
// Watches and locks at those shards must go on (shard_outage_watches.go), and no stamp may lead a
// watch past a change (shard_outage_stamps.go).

const (
	// The shards before faultyShard are healthy.
	faultyShard wire.ShardID = 2
	// leadTime lets clients open their sessions, and learn which keys are hot.
	leadTime = wire.Second
	// pauseBound is for how long a key may be unusable, if all round trips are short.
	pauseBound = 500 * wire.Millisecond
	// tripsPerPause is how many long round trips may add to that: for a turn, a read, a vote that
	// does not come, and the withdrawal.
	tripsPerPause = 4
)

// shardOutage is a run with a faulty shard.
type shardOutage struct {
	*simulation
	fault shardFault
	tags  []string
	// The outage lasts from begins to ends.
	begins, ends wire.Time
	// showsAt is begins, except that hanging disks have no effect before the shard writes.
	showsAt wire.Time
	// crashOver is 0, or when the last crash of a payer stops explaining a pause. Its turn and then
	// its locks each end only after a time of silence.
	crashOver wire.Time
	// farTrip and slowTrip are the round trips of a far client and of a slow shard, or 0.
	farTrip, slowTrip wire.Duration
	// payers describes the clients that need the faulty shard.
	payers   []string
	payments []*payment
	keys     healthyKeys
	watches  healthyWatches
	// queueing counts the running payments that may take turns.
	queueing int
}

func newShardOutage(seed int64, fault shardFault) *shardOutage {
	s := newPlanned(seed, false, Cut{}, func(p *Plan) {
		p.drawSettings(seed, Mode{Lasting: true})
		p.Hosts, p.Replicas, p.Shards, p.Clients = 3, 3, 3, 0
		p.Window, p.Batch, p.Keep, p.Retention, p.Garbage = 64, 1336, 0, 30*wire.Second, 4<<20
		p.Journal, p.Large, p.OlderLevel = p.Journal || fault.needsJournal, false, false
		p.Kernel, p.Shared = KernelPlan{}, p.Shared && !fault.atPorts
		p.longHistory, p.longSessions = true, true
	})
	s.mortality, s.stranger = 0, nil
	net := s.c.net
	net.loss, net.late, net.jitter = 0, 0, net.jitter/20
	if s.plan().Early { // otherwise the fast path saves too little
		net.base += wire.Millisecond
	}
	begins := wire.Time(wire.Second / 2).Add(leadTime + s.w.between(0, paymentPace))
	return &shardOutage{simulation: s, fault: fault, tags: s.c.hashTags(), begins: begins, showsAt: begins, ends: begins.Add(outageTime)}
}

func (o *shardOutage) run() (Report, error) {
	o.nemesis.count["a shard "+o.fault.name]++
	o.c.situations[o.fault.situation()]++
	err := o.play()
	if err != nil {
		err = fmt.Errorf("%s from %.3f s on, with %q: %w", o.fault.situation(), float64(o.begins)/1e9, o.payers, err)
	}
	return o.finish(err)
}

func (o *shardOutage) play() error {
	o.wait(o.begins.Sub(o.w.now) - leadTime)
	o.keys.start(o)
	for range 1 + o.w.rand.Intn(3) {
		o.addPayer(payerKinds[o.w.rand.Intn(len(payerKinds))])
	}
	if o.w.chance(0.3) { // few other payers leave a key locked
		payer{o: o, caller: o.newClient(), forms: paymentForms[:1]}.die()
	}
	o.watches.start(o)
	o.wait(leadTime)
	o.fault.inject(o)
	o.keys.watch()
	o.watches.judge()
	o.wait(outageTime)
	if err := o.keys.judgeShare(); err != nil {
		return o.failed(err.Error())
	}
	o.restart()
	if !o.repair() {
		return o.failed("the cluster has not converged after the repair: " + o.unrest())
	}
	return inOrder(o.c.contradictions, o.judgeBooks, o.watches.judgeCopies)
}

// within reports whether a time lies in the outage.
func (o *shardOutage) within(t wire.Time) bool { return o.begins <= t && t < o.ends }

// slack returns the part of a pause that long round trips explain.
func (o *shardOutage) slack() wire.Duration { return tripsPerPause * (o.farTrip + o.slowTrip) }

// at schedules an event.
func (o *shardOutage) at(t wire.Time, do func()) { o.w.after(t.Sub(o.w.now), do) }

// newClient starts a program on a host of its own.
func (o *shardOutage) newClient() *caller { return o.newProgram(sellerHost + 1 + len(o.programs)) }

func (o *shardOutage) key(g wire.ShardID, name string, i int) string {
	return fmt.Sprint(o.tags[g], name, i)
}

// hashTags returns a hash tag of each shard.
func (c *cluster) hashTags() (tags []string) {
	for i := 0; len(tags) < c.plan.Shards; i++ {
		if tag := fmt.Sprintf("{%d}", i); int(c.shardOf([]byte(tag))) == len(tags) {
			tags = append(tags, tag)
		}
	}
	return tags
}
