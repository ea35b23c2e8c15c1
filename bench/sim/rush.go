package sim

import (
	"context"
	"math/rand"

	"github.com/anodekv/anode/bench/check/programs"
	"github.com/anodekv/anode/internal/wire"
)

// Situations of hot keys.
const (
	lastCommit      = "commit whose last shard took no locks"
	pipelinedCommit = "commit of a run with a tentative value"
)

const (
	// rushShare is the share of the runs with rushes.
	rushShare = 0.5
	// firstOfRush is the number of the first of their callers in the history.
	firstOfRush = 80_000
	// In a rush, each of rushCallers makes rushLength transactions. rushPause is the longest time
	// between two rushes.
	rushCallers, rushLength = 6, 6
	rushPause               = 1500 * wire.Millisecond
)

// rushes lets further callers of all clients write one key at the same time, again and again.
type rushes struct {
	s       *simulation
	callers []*caller
	kind    int
}

func (s *simulation) drawRushes(seed int64) {
	if r := rand.New(rand.NewSource(seed ^ 0x72757368)); r.Float64() < rushShare {
		s.rushes = &rushes{s: s, kind: r.Intn(programs.Rushes)}
	}
}

func (s *simulation) startRushes() {
	if s.rushes == nil {
		return
	}
	for i := range rushCallers {
		s.rushes.callers = append(s.rushes.callers, s.clients[i%len(s.clients)].newCaller(firstOfRush+i))
	}
	s.rushes.planNext()
}

func (r *rushes) planNext() {
	r.s.w.after(r.s.w.between(0, rushPause+10*r.s.pauses()), func() {
		r.begin()
		r.planNext()
	})
}

// begin lets the idle callers begin at once. r may be nil.
func (r *rushes) begin() {
	if r == nil || len(r.callers) == 0 || r.s.stopping {
		return
	}
	if r.s.w.chance(0.2) { // otherwise the clients still know the key
		r.kind = r.s.w.rand.Intn(programs.Rushes)
	}
	for _, c := range r.callers {
		if c.busy() {
			continue
		}
		c.do(func(ctx context.Context) {
			for i := 0; i < rushLength && !r.s.stopping; i++ {
				c.Timeout = r.s.patience()
				c.drawImpatience()
				c.Rush(ctx, r.kind)
			}
		}, func() {})
	}
}

// judgeShops checks the sales of a cluster at rest.
func (s *simulation) judgeShops() error {
	if s.clients[0].Recorder.Damage() > programs.Cut {
		return nil
	}
	keys, state := s.plan().keys(), map[string]string{}
	for _, key := range append(keys.Shop(0), keys.Shop(1)...) {
		replica := running(s.c.shards[s.c.shardOf([]byte(key))])[0]
		state[key] = string(replica.engine.Participant().Value([]byte(key)).Value)
	}
	return keys.CheckShops(state)
}
