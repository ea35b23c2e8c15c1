package sim

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/anodekv/anode/bench/check/programs"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// A reader can get half of a transaction only in one order of events, which chance hardly ever
// finds. So some outages follow this script:
//
//  1. Sales make a total hot. Then the disks of its shard hang, and one more sale commits there.
//  2. An auditor reads the total, and cannot reach the shard of the tills.
//  3. The shard of the total loses power, and with it that sale. The other one aborts it.
//  4. The auditor reaches the tills, and only later the total again.

// halfLost is the situation in which all of that has happened.
const halfLost = "commit of a last shard that a power cut took from under a reader"

const (
	// halfShare is the share of the suitable runs that begin with the script.
	halfShare = 0.3
	// firstOfSellers is the number of the first seller in the history.
	firstOfSellers = 90_000
	sellers        = 5
	// auditTime is enough for a cold start and for transaction recovery.
	auditTime = 8 * time.Second
)

// half is one play of that script.
type half struct {
	*powerLoss
	auditor, seller *caller
	// total is in the shard hot, and all tills in the shard other. mirror is beside the total, and
	// gets a copy of it. shown is the one of these two that the auditor reads.
	total, mirror, shown string
	tills                []string
	hot, other           wire.ShardID
	// sold means that the last sale is over.
	sold  bool
	stamp client.Stamp // of that sale
}

// audit reads the keys of a play in some way, and returns how much the total exceeds the tills.
type audit func(h *half, ctx context.Context) (excess int64, err error)

var audits = []audit{
	(*half).validate, (*half).view, (*half).scan, (*half).sum, (*half).snapshot, (*half).watch,
}

const halfPrefix = scratchPrefix + "half/"

// canPlayHalf reports whether a power loss of one shard can leave another one running.
func (p Plan) canPlayHalf() bool {
	return p.async() && p.Shards == 5 && !p.Changes && !p.Moves && !p.Access
}

// playHalf plays the script once.
func (p *powerLoss) playHalf(read audit) {
	h := &half{powerLoss: p, auditor: p.newProgram(p.plan().Clients + auditorHost)}
	h.chooseKeys()
	h.heat()
	audited := false
	h.auditor.do(func(ctx context.Context) {
		ctx, cancel := h.auditor.Env.WithTimeout(ctx, auditTime)
		defer cancel()
		_, _ = h.auditor.DB.Snapshot(ctx) // it opens the sessions; a later call fails if this does
		excess, err := read(h, ctx)
		lags := excess < 0 && h.shown == h.mirror // it is written after the sales
		if err == nil && excess != 0 && !lags {
			p.w.fail("a reader got half of a transaction: %q differs from the tills by %d", h.shown, excess)
		}
	}, func() { audited = true })
	p.wait(100 * wire.Millisecond)

	var victims []*host
	for _, s := range p.c.shards[h.hot] {
		s.journal.hangs = true
		victims = append(victims, s.host)
	}
	h.hide(h.other)
	lastBefore := h.seller.process.coord.Stats().Last
	h.seller.await(lossWindow, h.sellOnce)
	wentLast := !h.stamp.IsZero() && h.seller.process.coord.Stats().Last > lastBefore
	h.sold = true
	p.wait(lossWindow / 2)

	for _, victim := range victims {
		p.cutPower(victim)
		victim.seats[h.hot].journal.hangs = false
		p.c.start(victim)
	}
	h.hide(h.hot, h.other)
	if p.await(3*wire.Second, h.tillsAreFree) && wentLast {
		p.c.situations[halfLost]++
	}
	h.hide(h.hot)
	p.await(700*wire.Millisecond, func() bool { return audited })
	h.hide()
}

// chooseKeys takes two shards that have only one host in common.
func (h *half) chooseKeys() {
	h.hot = wire.ShardID(h.w.rand.Intn(h.plan().Shards))
	isBeside := func(s *hosted) bool {
		return slices.ContainsFunc(h.c.shards[h.hot], func(own *hosted) bool { return own.host == s.host })
	}
	for _, g := range h.c.shardIDs() {
		if !h.majority(g, isBeside) {
			h.other = g
		}
	}
	n := 0
	keyIn := func(g wire.ShardID) string {
		for {
			n++
			if key := fmt.Sprint(halfPrefix, n); h.c.shardOf([]byte(key)) == g {
				return key
			}
		}
	}
	h.total, h.mirror = keyIn(h.hot), keyIn(h.hot)
	h.shown = []string{h.total, h.total, h.mirror}[h.w.rand.Intn(3)]
	for range sellers {
		h.tills = append(h.tills, keyIn(h.other))
	}
}

// heat makes the total hot, and lets the seller's client know that.
func (h *half) heat() {
	h.seller = h.newProgram(h.plan().Clients + sellerHost)
	busy := sellers
	for i, till := range h.tills {
		c := h.seller.newCaller(firstOfSellers + i)
		c.do(func(ctx context.Context) {
			for range 3 {
				c.Sell(ctx, h.total, till)
			}
		}, func() { busy-- })
	}
	h.await(h.healing(), func() bool { return busy == 0 && h.tillsAreFree() })
}

// sellOnce makes the last sale. The mirror then gets a value that follows from it.
func (h *half) sellOnce(ctx context.Context) {
	db := h.seller.DB
	h.seller.Run(ctx, func(ctx context.Context, r programs.Record) error {
		r.Used(programs.Use{Kind: programs.UseWrite, Keys: []string{h.total, h.mirror, h.tills[0]}})
		err := db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			return cmp.Or(tx.Add(ctx, h.total, 1), tx.Add(ctx, h.tills[0], 1))
		}, client.StampTo(&h.stamp))
		if err != nil || h.shown != h.mirror {
			return err
		}
		return db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			total, err := tx.GetAll(ctx, h.total)
			if err != nil {
				return err
			}
			return tx.Put(ctx, h.mirror, total[0])
		}, client.StampTo(&h.stamp))
	})
}

// hide cuts the auditor off from some shards, and from no others.
func (h *half) hide(shards ...wire.ShardID) {
	hidden := map[wire.Addr]bool{}
	for _, g := range shards {
		for _, s := range h.c.shards[g] {
			hidden[s.port.addr] = true
		}
	}
	h.auditor.program.hidden = hidden
}

func (h *half) tillsAreFree() bool {
	return !slices.ContainsFunc(running(h.c.shards[h.other]), func(s *hosted) bool {
		for range s.engine.Participant().Writes([]byte(halfPrefix), []byte(halfPrefix+"~"), false) {
			return true
		}
		return false
	})
}

// awaitSale lets the auditor wait for the last sale, and learn how far the hot shard has come.
func (h *half) awaitSale(ctx context.Context) {
	for !h.sold {
		h.auditor.pause(wire.Millisecond)
	}
	_, _ = h.auditor.DB.Get(ctx, "{"+h.total+"}absent") // only the op in the answer matters
}

func (h *half) keys() []string { return append([]string{h.shown}, h.tills...) }

// weigh returns what the value of a key adds to the excess.
func (h *half) weigh(key string, value []byte) int64 {
	n, _ := txn.ParseNumber(value)
	switch {
	case key == h.shown:
		return n
	case slices.Contains(h.tills, key):
		return -n
	}
	return 0
}

func (h *half) weighAll(values [][]byte, err error) (excess int64, _ error) {
	for i, v := range values {
		excess += h.weigh(h.keys()[i], v)
	}
	return excess, err
}

// validate reads the tills before the sale, and the total after it.
func (h *half) validate(ctx context.Context) (int64, error) {
	return client.ViewValue(ctx, h.auditor.DB, func(ctx context.Context, tx *client.Txn) (int64, error) {
		if _, err := tx.GetAll(ctx, h.tills...); err != nil {
			return 0, err
		}
		h.awaitSale(ctx)
		return h.weighAll(tx.GetAll(ctx, h.keys()...))
	})
}

// view reads all keys at once, which needs no validation if they seem to be old.
func (h *half) view(ctx context.Context) (int64, error) {
	_, _ = h.auditor.DB.Count(ctx, halfPrefix) // only the ops in the answers matter
	h.awaitSale(ctx)
	return client.ViewValue(ctx, h.auditor.DB, func(ctx context.Context, tx *client.Txn) (int64, error) {
		return h.weighAll(tx.GetAll(ctx, h.keys()...))
	})
}

func (h *half) scan(ctx context.Context) (excess int64, err error) {
	_, _ = h.auditor.DB.Count(ctx, halfPrefix) // as in view
	h.awaitSale(ctx)
	pairs, err := h.auditor.DB.Scan(ctx, client.ScanOptions{Prefix: halfPrefix})
	for _, p := range pairs {
		excess += h.weigh(p.Key, p.Value)
	}
	return excess, err
}

// sum adds nothing to all keys, and takes their sums from the votes.
func (h *half) sum(ctx context.Context) (excess int64, err error) {
	h.awaitSale(ctx)
	tx := h.auditor.DB.Begin()
	for _, key := range h.keys() {
		_ = tx.Add(ctx, key, 0) // the commit fails with its error
	}
	err = tx.Commit(ctx)
	for _, key := range h.keys() {
		excess += h.weigh(key, txn.Number(tx.Sum(key)))
	}
	return excess, err
}

func (h *half) snapshot(ctx context.Context) (int64, error) {
	h.awaitSale(ctx)
	return h.weighAll(h.auditor.DB.SnapshotAt(h.stamp.Time()).GetAll(ctx, h.keys()...))
}

// watch returns 1 if the first commit changes only the total.
func (h *half) watch(ctx context.Context) (int64, error) {
	for commit, err := range h.auditor.DB.Watch(ctx, client.WatchOptions{Prefix: halfPrefix}) {
		if err == nil && len(commit.Changes) == 1 && commit.Changes[0].Key == h.total {
			return 1, nil
		}
		if err != nil || len(commit.Changes) > 0 {
			return 0, err
		}
	}
	return 0, nil
}
