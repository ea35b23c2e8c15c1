package sim

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/anodekv/anode/bench/check/programs"
	"github.com/anodekv/anode/client"
)

// keyPrefix begins the keys of package programs.
const keyPrefix = "k"

// keys returns the keys of a run. They are fewer than in the torture, which has more transactions.
func (p Plan) keys() programs.Keys {
	return programs.Keys{
		Prefix: keyPrefix + "/", Registers: p.Registers, Lists: p.Lists, Accounts: p.Accounts,
		Cells: 8, Counters: 2, Pairs: 2, Sets: 2, Members: 4, OwnPairs: p.Crowd,
	}
}

func (p Plan) accounts() []string { return p.keys().Many(programs.Account, p.Accounts) }

// workload is a kind of work, with its relative frequency.
type workload struct {
	name  string
	share int
	do    func(*caller, context.Context)
}

// allWorkloads returns the workloads of the torture, and those that need the simulator's checks.
func allWorkloads() []workload {
	all := []workload{
		{"expiry", 20, (*caller).useExpiring},
		{"tickets", 2, (*caller).drawTicket},
		{"locks", 2, (*caller).useLock},
		{"scratch", 1, (*caller).useScratch},
	}
	for _, w := range programs.All() {
		all = append(all, workload{w.Name, w.Share, func(c *caller, ctx context.Context) { w.Do(&c.Worker, ctx) }})
	}
	return all
}

// situation is that of a workload that has committed something.
func (w workload) situation() string { return "workload: " + w.name }

func workloadSituations() (all []Situation) {
	for _, w := range allWorkloads() {
		all = append(all, Situation{w.situation(), always})
	}
	return all
}

// drawMix gives each run a favourite workload, whose transactions then often meet each other.
func (s *simulation) drawMix() {
	s.mix = allWorkloads()
	s.mix[s.w.rand.Intn(len(s.mix))].share *= 5
}

// Shares of the steps in which a program closes its client, and in which a user trespasses.
const quitShare, trespassShare = 0.01, 0.08

// step runs one transaction of the mix, or a few that belong together.
func (c *caller) step(ctx context.Context) {
	s := c.s
	c.drawImpatience()
	switch d := s.nemesis.deposal; {
	case d.needsWitness(c):
		d.bearWitness(ctx, c)
	case d.needsWrite():
		d.written = c.Put(ctx, d.key) || d.written
	case !s.healed && s.mortality > 0 && c.Chance(quitShare/float64(len(c.callers))):
		c.quit(ctx)
	case !s.healed && c.process.credential != 0 && c.Chance(trespassShare):
		c.trespass(ctx)
	default:
		w := s.drawWorkload()
		before := c.Commits
		w.do(c, ctx)
		s.c.situations[w.situation()] += int(c.Commits - before)
	}
}

// drawImpatience sometimes gives the next transaction a deadline that it will probably miss.
func (c *caller) drawImpatience() {
	if !c.s.healed && c.Chance(impatientShare) {
		c.Timeout = time.Duration(c.s.w.between(0, impatience))
	}
}

func (s *simulation) drawWorkload() workload {
	total := 0
	for _, w := range s.mix {
		total += w.share
	}
	i := 0
	for n := s.w.rand.Intn(total); n >= s.mix[i].share; i++ {
		n -= s.mix[i].share
	}
	return s.mix[i]
}

// scratchPrefix begins keys that each belong to one call of useScratch. The history omits them.
const scratchPrefix = "u/"

// useScratch writes a few keys, finds them, and deletes their prefix.
func (c *caller) useScratch(ctx context.Context) {
	prefix := scratchPrefix + c.Unique() + "/"
	keys := []string{prefix + "a", prefix + "b"}
	c.Run(ctx, func(ctx context.Context, r programs.Record) error {
		r.Used(programs.Use{Kind: programs.UseScan, Prefix: prefix})
		if err := cmp.Or(c.DB.Ping(ctx), c.DB.Put(ctx, keys[0], nil), c.DB.Append(ctx, keys[1], []byte("x"))); err != nil {
			return err
		}
		deleted, err := c.DB.DeletePrefix(ctx, prefix)
		if err != nil {
			return err
		}
		left, err := c.DB.Scan(ctx, client.ScanOptions{Prefix: prefix, KeysOnly: true})
		if (int(deleted) != len(keys) || len(left) > 0) && !c.s.memory.void {
			c.Violation("DeletePrefix has deleted %d of %q, and left %v", deleted, keys, left)
		}
		return err
	})
}

// filledRuns is the share of the runs with fillers: more keys than the first page of a scan has.
const filledRuns, fillers = 0.1, 130

// fillSet puts keys between two members of a set, all in one shard. So its scans need two pages.
func (c *caller) fillSet(ctx context.Context) {
	after := c.Keys.Key(programs.Set, 0, 1)
	ctx, cancel := c.Env.WithTimeout(ctx, c.Timeout)
	defer cancel()
	c.Expect(c.DB.Update(ctx, func(ctx context.Context, tx *client.Txn) (err error) {
		for i := 0; i < fillers && err == nil; i++ {
			err = tx.Put(ctx, fmt.Sprintf("%s%s{f}%d", after, programs.FillerMark, i), nil)
		}
		return err
	}))
}
