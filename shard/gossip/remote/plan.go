package remote

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/metadata"
)

// Of two plans the nodes keep the higher version, even if its command has not seen the other one.
// So a command replaces the plan by compare-and-swap, in two rounds as in Paxos:
//
//  1. It announces the version of its plan, its ballot. Each node remembers the highest one. The
//     command goes on if the nodes still have the plan that it has read.
//  2. It publishes the plan. It has succeeded if the nodes have stored that, and know no higher
//     ballot. A command with a higher one will then find this plan in its first round.
//
// Both rounds need most nodes of shard 0, so that two commands have a node in common. That shard is
// never removed, and need not serve. A majority of all nodes would count the drained ones, which
// may be switched off.

// maxBallots limits the attempts of one command.
const maxBallots = 8

// Errors of [Cluster.ReplacePlan].
var (
	ErrReplaced    = errors.New("another command has replaced the plan")
	ErrUnconfirmed = errors.New("the plan may have been published")

	errContended = errors.New("other commands change the plan at the same time")
)

// ReplacePlan publishes metadata with a new plan, unless the nodes have a later plan than that
// metadata. It gives the plan its version. The timeout is for each round.
func (c Cluster) ReplacePlan(ctx context.Context, timeout time.Duration, read *metadata.Metadata, plan metadata.Plan) (State, error) {
	r := replacement{
		draw: rand.Uint64,
		ask: func(question *metadata.News) (State, error) {
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			return c.exchange(ctx, question)
		},
		pause: func(attempt time.Duration) { wait.Sleep(ctx, attempt+rand.N(2*attempt+4*askEvery)) },
	}
	return r.run(read, plan)
}

// replacement is one call of [Cluster.ReplacePlan].
type replacement struct {
	draw func() uint64
	ask  func(*metadata.News) (State, error)
	// pause gives another command the time to finish. It gets the duration of the last attempt.
	pause func(time.Duration)
	// sent are the versions under which the plan may have reached a node.
	sent []metadata.Ballot
}

func (r *replacement) run(read *metadata.Metadata, plan metadata.Plan) (s State, err error) {
	plan.Counter = read.Plan.Counter
	for range maxBallots {
		began := time.Now()
		plan.Counter, plan.ID = max(plan.Counter, s.ballot.Counter)+1, r.draw()
		if s, err = r.attempt(read, plan); !errors.Is(err, errContended) {
			break
		}
		r.pause(time.Since(began))
	}
	switch {
	case err == nil:
		return s, nil
	case len(r.sent) > 0: // a plan that has replaced this one may build on it
		return s, fmt.Errorf("%w: %w", ErrUnconfirmed, err)
	}
	return s, fmt.Errorf("nothing was changed: %w", err)
}

// attempt runs both rounds with one ballot.
func (r *replacement) attempt(read *metadata.Metadata, plan metadata.Plan) (State, error) {
	ballot := plan.Ballot()
	if s, err := r.round(read, &metadata.News{Ballot: ballot}); err != nil {
		return s, err
	}
	next := read.Clone()
	next.AddPlan(plan)
	r.sent = append(r.sent, ballot)
	return r.round(read, &metadata.News{Ballot: ballot, Metadata: next})
}

// round asks the nodes, and fails unless their answers let the command go on.
func (r *replacement) round(read *metadata.Metadata, question *metadata.News) (State, error) {
	s, err := r.ask(question)
	if err != nil {
		return s, err
	}
	if s.Metadata.Bootstrap != read.Bootstrap {
		return s, errDoubtful
	}
	s.Metadata.Merge(read)
	switch found := s.Metadata.Plan.Ballot(); {
	case found != read.Plan.Ballot() && !slices.Contains(r.sent, found):
		return s, ErrReplaced
	case s.ballot.Max(question.Ballot) != question.Ballot:
		return s, errContended
	}
	return s, s.checkQuorum()
}

// checkQuorum fails unless most nodes of shard 0 have answered.
func (s *State) checkQuorum() error {
	members := s.Metadata.Shard(0).Members
	silent := slices.DeleteFunc(slices.Clone(members), func(name string) bool { return s.Nodes[name] == Answers })
	if len(silent) > wire.MaxFailures(len(members)) {
		return fmt.Errorf("a plan needs most nodes of shard 0, and there is no answer from %s: start or replace them, "+
			"and check that this machine reaches them", strings.Join(silent, ", "))
	}
	return nil
}
