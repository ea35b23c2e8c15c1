package torture

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/bench/check/programs"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/env"
	"github.com/anodekv/anode/internal/wait"
)

const (
	// salesPrefix begins the keys of the sales, which all rounds share. So later audits also find a
	// sale that a power loss has split.
	salesPrefix = "sales/"
	// In a rush, each of the sellers makes salesOfARush transactions.
	sellers, salesOfARush = 5, 8
)

// sell runs rushes of sales and audits until the context ends, and returns what was wrong.
func (l *ledgerLoad) sell(ctx context.Context) error {
	var found violations
	for rush := 0; found.first == nil && wait.Sleep(ctx, crowdPause); rush++ {
		var all sync.WaitGroup
		for i := range sellers {
			w := &programs.Worker{
				Client: i, DB: l.db, Env: env.System{}, Rand: rand.New(rand.NewPCG(l.Seed, uint64(rush*sellers+i))),
				Keys: programs.Keys{Prefix: salesPrefix}, Recorder: &found, Timeout: 10 * ledgerTimeout, MaxLate: time.Minute,
			}
			all.Go(func() {
				for n := 0; n < salesOfARush && ctx.Err() == nil; n++ {
					w.UseShop(ctx, rush%2)
				}
			})
		}
		all.Wait()
	}
	return found.first
}

// violations is a [programs.Recorder] without a history.
type violations struct {
	mu    sync.Mutex
	first error
}

func (v *violations) Violation(format string, args ...any) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.first = cmp.Or(v.first, fmt.Errorf(format, args...))
}

func (*violations) Begin(int) programs.Record { return unrecorded{} }
func (*violations) Tolerates(error) bool      { return false }
func (*violations) Damage() programs.Damage   { return programs.Cut }

type unrecorded struct{}

func (unrecorded) Options(bool) []client.Option            { return nil }
func (unrecorded) Pipelined() client.Option                { return client.Pipelined() }
func (unrecorded) Reset()                                  {}
func (unrecorded) Op(...check.Op)                          {}
func (unrecorded) Used(programs.Use)                       {}
func (unrecorded) Seal(context.Context, *client.Txn) error { return nil }
func (unrecorded) End(programs.Result)                     {}
