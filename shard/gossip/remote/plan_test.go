package remote

import (
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/anodekv/anode/txn/metadata"
)

// race is a model of three nodes, with commands that each add a name to the plan.
type race struct {
	*rand.Rand
	lossy   bool
	nodes   [3]State
	results map[string]error
}

var raceNodes = []string{"a", "b", "c"}

// ask reaches the nodes one by one. Other commands run in between.
func (r *race) ask(question *metadata.News, yield func(struct{}) bool) State {
	s := State{Metadata: metadata.Metadata{Bootstrap: 1}, Nodes: map[string]Presence{}}
	for _, i := range r.Perm(len(r.nodes)) {
		if yield(struct{}{}); r.lossy && r.IntN(3) == 0 {
			continue
		}
		n := &r.nodes[i]
		n.Metadata.Merge(&question.Metadata)
		n.ballot = n.ballot.Max(question.Ballot)
		s.Metadata.Merge(&n.Metadata)
		s.ballot, s.Nodes[raceNodes[i]] = s.ballot.Max(n.ballot), Answers
	}
	return s
}

func (r *race) command(name string) iter.Seq[struct{}] {
	return func(yield func(struct{}) bool) {
		c := replacement{draw: r.Uint64, pause: func(time.Duration) {}, ask: func(q *metadata.News) (State, error) { return r.ask(q, yield), nil }}
		read := r.nodes[r.IntN(3)].Metadata.Clone()
		_, r.results[name] = c.run(&read, metadata.Plan{Drained: append(slices.Clone(read.Plan.Drained), name)})
	}
}

// runRace returns what is wrong after three commands, or "".
func runRace(seed uint64) string {
	r := race{Rand: rand.New(rand.NewPCG(seed, 0)), lossy: seed%2 == 0, results: map[string]error{}}
	for i := range r.nodes { // the ballot is that of a command that was killed
		r.nodes[i] = State{Metadata: metadata.Metadata{Bootstrap: 1, Shards: []metadata.Shard{{Members: raceNodes}}}, ballot: metadata.Ballot{Counter: seed % 3}}
	}
	var steps []func() (struct{}, bool)
	for _, name := range []string{"x", "y", "z"} {
		next, _ := iter.Pull(r.command(name)) // each one runs to its end
		steps = append(steps, next)
	}
	for len(r.results) < len(steps) {
		step := steps[r.IntN(len(steps))]
		for range r.IntN(8) {
			step()
		}
		r.nodes[r.IntN(3)].Metadata.Merge(&r.nodes[r.IntN(3)].Metadata)
	}
	last := &r.nodes[0].Metadata
	last.Merge(&r.nodes[1].Metadata)
	last.Merge(&r.nodes[2].Metadata)
	for name, err := range r.results {
		counts := slices.Contains(last.Plan.Drained, name)
		if counts != (err == nil) && !errors.Is(err, ErrUnconfirmed) {
			return fmt.Sprintf("seed %d: the plan has %v after the results %v", seed, last.Plan.Drained, r.results)
		}
	}
	if !r.lossy && len(last.Plan.Drained) == 0 {
		return fmt.Sprintf("seed %d: no command has changed the plan: %v", seed, r.results)
	}
	return ""
}

func TestThePlanHasTheChangesOfTheCommandsThatSucceed(t *testing.T) {
	for seed := range uint64(3000) {
		if wrong := runRace(seed); wrong != "" {
			t.Fatal(wrong)
		}
	}
}
