package sim

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
)

// Every host restarts at once, some with new disks. The history until then is checked by itself.
// Then the shards must report the loss, and no client may get a wrong answer. When the loss is
// accepted, the clients continue with empty shards.
func TestSlowAllDownAtOnce(t *testing.T) {
	for seed := int64(1); seed <= 10; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			if err := newDisaster(seed).play(); err != nil {
				t.Errorf("seed %d: %v\nrepeat it with: go test ./bench/sim -run 'TestSlowAllDownAtOnce/^%d$'", seed, err, seed)
			}
		})
	}
}

// One shard of several is lost. Within a few seeds that happens while transactions are prepared
// there and elsewhere, and some of those are given up.
func TestSlowAShardIsLost(t *testing.T) {
	met := map[string]int{}
	for seed := int64(1); seed <= 20; seed++ {
		report, err := RunLoss(seed)
		if err != nil {
			t.Errorf("%v\nrepeat it with: go run ./cmd/anode-lab sim --loss --seeds 1 --seed %d", err, seed)
		}
		for name, n := range report.Situations {
			met[name] += n
		}
	}
	for _, name := range []string{lostWhilePrepared, settledLost, kernelAfterLoss, continued, inherited} {
		if met[name] == 0 {
			t.Errorf("never met: %s", name)
		}
		t.Logf("%d %s", met[name], name)
	}
}

// A leader is killed before its followers have applied its last entry. That entry may be a Prepare,
// so the search for unsettled transactions must still see the leader's state.
func TestAKilledLeaderHasTheNewestState(t *testing.T) {
	s := newSimulation(1)
	s.startCallers(0)
	shard := s.c.shards[0]
	var leader *hosted
	ahead := func() bool {
		leader = slices.MaxFunc(shard, func(a, b *hosted) int { return cmp.Compare(appliedBy(a), appliedBy(b)) })
		return !slices.ContainsFunc(shard, func(h *hosted) bool { return h != leader && appliedBy(h) == appliedBy(leader) })
	}
	if !s.w.run(wire.Time(5*wire.Second), ahead) {
		t.Fatal("no replica gets ahead")
	}
	engine := leader.engine
	if leader.kill(); !slices.Contains(newestEngines(shard), engine) {
		t.Error("the state of the killed leader is left out")
	}
}

func appliedBy(h *hosted) wire.Op {
	if h.engine == nil {
		return 0
	}
	return h.engine.State().Applied
}

// disaster is a run across a loss.
type disaster struct {
	*simulation
	lostAt, accepted wire.Time
	firstLife        check.History
}

func newDisaster(seed int64) *disaster { return &disaster{simulation: newSimulation(seed)} }

func (d *disaster) play() error {
	d.startCallers(20 * wire.Millisecond)
	if err := d.passes(wire.Second, nil); err != nil {
		return err
	}
	d.crashAll()
	if err := d.passes(5*wire.Second, d.allSayLost); err != nil {
		return err
	}
	if err := d.closed(); err != nil {
		return err
	}
	if err := d.accept(); err != nil {
		return err
	}
	if err := d.passes(10*wire.Second, d.allServe); err != nil {
		return err
	}
	if err := d.passes(2*wire.Second, nil); err != nil {
		return err
	}
	d.nemesis.heal()
	d.healed, d.stopping = true, true
	if err := d.passes(healing, d.idle); err != nil {
		return err
	}
	return d.judgeGenerations()
}

// passes lets time pass, all of it or until a condition holds.
func (d *disaster) passes(t wire.Duration, until func() string) error {
	why := "time"
	held := d.w.run(d.w.now.Add(t), func() bool {
		if until == nil {
			return false
		}
		why = until()
		return why == ""
	})
	switch {
	case d.w.failed != nil:
		return d.w.failed
	case until != nil && !held:
		return fmt.Errorf("after %d ms: %s", t/wire.Millisecond, why)
	}
	return nil
}

// crashAll kills all hosts and restarts them, a minority of them with new disks.
func (d *disaster) crashAll() {
	d.lostAt = d.w.now
	d.memory.void = true
	wiped := d.w.rand.Intn(d.plan().Replicas/2 + 1)
	for i, h := range d.c.hosts {
		for _, s := range h.hosted {
			s.journal.lose()
		}
		d.c.kill(h)
		if i < wiped {
			h.wipe()
		}
		d.w.after(d.w.between(0, 200*wire.Millisecond), func() { d.c.start(h) })
	}
}

func (d *disaster) allSayLost() string {
	for _, shard := range d.c.shards {
		for _, s := range shard {
			if s.engine == nil || !s.engine.State().Lost {
				return fmt.Sprintf("%v does not say that its group is lost", s)
			}
		}
	}
	return ""
}

// closed checks that nobody serves, and that nothing which began after the crash was answered.
func (d *disaster) closed() error {
	for _, shard := range d.c.shards {
		for _, s := range shard {
			if st := s.engine.State(); st.Role.Serving || st.Status != paxos.Recovering {
				return fmt.Errorf("%v is %v", s, st.Status)
			}
		}
	}
	d.firstLife = append(d.firstLife, d.history...)
	for _, t := range d.firstLife {
		if t.Outcome == check.Committed && t.Start > int64(d.lostAt) {
			return fmt.Errorf("committed at %d ms by nobody: %+v", t.End/int64(wire.Millisecond), t)
		}
	}
	return nil
}

// accept decides at one replica of each shard.
func (d *disaster) accept() error {
	d.accepted = d.w.now
	for g, shard := range d.c.shards {
		s := shard[d.w.rand.Intn(len(shard))]
		d.c.decided[g], _ = s.engine.State().Epoch.Next()
		t := s.host.clock.read(d.w.now)
		if err := s.engine.AcceptLoss(t); err != nil {
			return fmt.Errorf("%v: %w", s, err)
		}
		if err := s.engine.AcceptLoss(t); !errors.Is(err, paxos.ErrNotLost) {
			return fmt.Errorf("%v accepts a loss twice: %w", s, err)
		}
	}
	return nil
}

func (d *disaster) allServe() string {
	for g, shard := range d.c.shards {
		serves := false
		for _, s := range shard {
			st := s.engine.State()
			serves = serves || st.Role.Serving
			if st.Status != paxos.Normal || st.Epoch != d.c.decided[g] {
				return fmt.Sprintf("%v is %v in generation %d", s, st.Status, st.Epoch.Generation())
			}
		}
		if !serves {
			return fmt.Sprintf("nobody serves shard %d", g)
		}
	}
	return ""
}

// idle says what is not finished. A transaction over several shards, prepared in the new generation
// of one and in the old one of another, stays in doubt: what the other shard knew of it is lost,
// and an operator decides.
func (d *disaster) idle() string {
	for _, c := range d.clients {
		if what := c.unrest(); what != "" {
			return what
		}
	}
	what, _ := d.c.atRest()
	return what
}

// judgeGenerations checks the histories of both generations, each by itself. What began in the
// first generation and ended in the second belongs to the second if it has committed: then what it
// read must be of the second too. If its outcome is not known it may have written in either.
func (d *disaster) judgeGenerations() error {
	first, second := append(check.History{}, d.firstLife...), check.History{}
	for _, t := range d.firstLife {
		if t.Client > firstSweeper { // the key that expires may be created in the second generation
			second = append(second, t)
		}
	}
	committed := 0
	for _, t := range d.history[len(d.firstLife):] {
		within := t.Start >= int64(d.accepted)
		switch {
		case t.Outcome == check.Committed:
			committed++
			second = append(second, t)
		case within:
			second = append(second, t)
		case t.Outcome == check.Unknown:
			second = append(second, onlyWrites(t))
		}
		if !within && t.Outcome != check.Aborted {
			t.Outcome = check.Unknown
			first = append(first, onlyWrites(t))
		}
	}
	if committed < 20 {
		return fmt.Errorf("only %d transactions have committed in the second generation", committed)
	}
	for name, history := range map[string]check.History{"first": first, "second": second} {
		for kind, v := range map[string]check.Verdict{"registers": check.Registers(history), "transactions": check.Transactions(history)} {
			if !v.OK {
				return fmt.Errorf("the history of the %s generation is wrong: %s: %s", name, kind, v)
			}
		}
	}
	return nil
}
