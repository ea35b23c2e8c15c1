package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/topology"
)

const (
	// Each healthy shard has a hot key, to which feeCallers add once in each paymentPace.
	feeCallers  = 3
	paymentPace = 25 * wire.Millisecond
	// feeShare is the least part of these additions that must commit during the outage.
	feeShare = 0.5
	// fewTurns is the number of payments that may take turns without a claim to that part.
	fewTurns = 50
)

// healthyKeys uses the keys of the healthy shards, from clients that do not need the faulty one.
type healthyKeys struct {
	o       *shardOutage
	hot     [faultyShard]hotKey
	prober  *caller
	holders holders
}

// hotKey is what is known about the hot key of a healthy shard.
type hotKey struct {
	name string
	// total counts the additions of its own callers, and during those in the outage.
	total, during int64
	// usedAt is when anybody's commit at the key has last returned.
	usedAt wire.Time
	// excused means that an exception has locked it.
	excused bool
}

func (o *shardOutage) hotKey(g wire.ShardID) string { return o.key(g, "fee", 0) }

// start begins the additions to the hot keys.
func (k *healthyKeys) start(o *shardOutage) {
	k.o, k.prober = o, o.newClient()
	k.holders.start(o)
	k.prober.do(func(context.Context) {}, func() {})
	clients := []*caller{o.newClient(), o.newClient()}
	for g := range faultyShard {
		k.hot[g].name = o.hotKey(g)
		for i := range feeCallers {
			c := clients[i%len(clients)].newCaller(i)
			c.do(func(ctx context.Context) { k.payFees(ctx, c, &k.hot[g], o.key(1-g, "customer", i)) }, func() {})
		}
	}
}

func (k *healthyKeys) payFees(ctx context.Context, c *caller, hot *hotKey, account string) {
	for o := k.o; !o.stopping; c.awaitBeat(paymentPace) {
		err := c.DB.Update(ctx, func(ctx context.Context, tx *client.Txn) error { return addOne(ctx, tx, account, hot.name) })
		if err != nil {
			o.w.fail("a payment to %s fails: %v", hot.name, err)
			return
		}
		o.report.Committed++
		hot.total++
		hot.usedAt = o.w.now
		if o.within(o.w.now) {
			hot.during++
		}
	}
}

// paid notes that a payer has committed at some keys.
func (k *healthyKeys) paid(keys ...string) {
	for i := range k.hot {
		if slices.Contains(keys, k.hot[i].name) {
			k.hot[i].usedAt = k.o.w.now
		}
	}
}

// fees returns how much the callers of each hot key have added.
func (k *healthyKeys) fees() map[string]int64 {
	all := map[string]int64{}
	for _, hot := range k.hot {
		all[hot.name] = hot.total
	}
	return all
}

// watch fails the run if a hot key stands still during the outage.
func (k *healthyKeys) watch() {
	o := k.o
	if !o.within(o.w.now) {
		return
	}
	for i := range k.hot {
		hot := &k.hot[i]
		if pause := o.w.now.Sub(max(hot.usedAt, o.begins, o.crashOver)); pause > pauseBound+o.slack() {
			if !k.holders.excuses(hot.name) {
				o.w.fail("nothing has committed at %s for %v; %s", hot.name, time.Duration(pause), k.holders.describe(hot.name))
			}
			hot.usedAt, hot.excused = o.w.now, true
		}
	}
	o.w.after(lookEvery, k.watch)
}

// judgeShare compares the additions during the outage with those that were offered. Long round
// trips explain any share, and so do many turns: these need the key as long without an outage.
func (k *healthyKeys) judgeShare() error {
	turns := 0
	for _, p := range k.o.payments {
		if !p.form.takesNoTurn && k.o.within(p.began) {
			turns++
		}
	}
	if turns > fewTurns || k.o.slack() > 0 {
		return nil
	}
	offered := feeCallers * int64(outageTime/paymentPace)
	for _, hot := range k.hot {
		if !hot.excused && float64(hot.during) < feeShare*float64(offered) {
			return fmt.Errorf("%d of %d payments to %s have committed", hot.during, offered, hot.name)
		}
	}
	return nil
}

// excused reports whether an exception may explain any result of a payment.
func (k *healthyKeys) excused(p *payment) bool {
	return k.holders.excuses(p.account) || slices.ContainsFunc(k.hot[:], func(hot hotKey) bool { return hot.excused })
}

// add plans a use of the account of a new payment: soon after it has begun, or near the end of the
// outage. In the second case nobody waits for its locks until then.
func (k *healthyKeys) add(p *payment) {
	o := k.o
	k.holders.add(p)
	if p.form.readOnly || p.form.single || p.began.Add(pauseBound) < o.begins {
		return
	}
	at := o.ends.Add(-o.w.between(2*pauseBound, 3*pauseBound) - o.slack())
	if o.w.chance(0.5) || at < p.began {
		at = p.began.Add(o.w.between(0, 2*pauseBound))
	}
	o.at(max(at, o.begins), func() { k.prober.Env.Go(func() { k.probe(p.account) }) })
}

// probe reads or writes a key. If an exception has locked it, the error must name the cause.
func (k *healthyKeys) probe(key string) {
	o, db, began := k.o, k.prober.DB, k.o.w.now
	if !o.within(o.w.now) {
		return
	}
	ctx, cancel := k.prober.Env.WithTimeout(context.Background(), time.Duration(pauseBound+o.slack()))
	defer cancel()
	var err error
	if o.w.chance(0.5) {
		_, err = db.GetMulti(ctx, key)
	} else {
		_, err = db.Add(ctx, key, 0)
	}
	switch {
	case err == nil || !o.within(o.w.now):
	case o.crashOver > began:
		k.probe(key)
	case !k.holders.excuses(key):
		o.w.fail("a key of a healthy shard cannot be used: %v; %s", err, k.holders.describe(key))
	case !namesFaultyShard(err):
		o.w.fail("the error for a locked key does not name the faulty shard: %v; %s", err, k.holders.describe(key))
	case errors.Is(err, client.ErrConflict):
		o.w.fail("a call at a locked key ends as a conflict: %v; %s", err, k.holders.describe(key))
	default:
		o.watches.probeLocked(k.prober, key)
	}
}

func namesFaultyShard(err error) bool {
	e, ok := errors.AsType[*client.Error](err)
	return ok && (e.Shard == int64(faultyShard) || strings.Contains(e.Error(), topology.ID(faultyShard).String()))
}
