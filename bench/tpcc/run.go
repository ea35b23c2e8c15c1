package tpcc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/workload"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wait"
)

// Indexes of kinds.
const newOrderKind, paymentKind, wholeStockKind = 0, 1, 5

var kinds = [6]struct {
	name    string
	percent int
	writes  bool
	draw    func(*input) func(*tables)
}{
	{"new-order", 45, true, (*input).newOrder},
	{"payment", 43, true, (*input).payment},
	{"order-status", 4, false, (*input).orderStatus},
	{"delivery", 4, true, (*input).delivery},
	{"stock-level", 4, false, (*input).stockLevel},
	{"whole-stock", 0, false, (*input).wholeStock},
}

const (
	// stockTimeouts is how many timeouts a read of the whole stock may take for each warehouse.
	stockTimeouts = 6
	stockPause    = time.Second
)

// Config configures a run.
type Config struct {
	Company
	// Config has the times and the rate. Run sets its Workload and Stores.
	runner.Config
	// Terminals is the number of concurrent transactions, which share the DBs.
	Terminals int
	DBs       []*client.Client
	Options   []client.Option
	Seed      uint64
	// StockReader adds a terminal that reads the whole stock again and again.
	StockReader bool
}

// terminal is a [runner.Store] that chooses its own operations.
type terminal struct {
	input
	db      *client.Client
	options []client.Option
	tallies *[len(kinds)]tally
}

// Do runs one transaction of the mix.
func (t *terminal) Do(ctx context.Context, op *workload.Op) runner.Outcome {
	kind := 0
	for n := t.random.IntN(100); n >= kinds[kind].percent; kind++ {
		n -= kinds[kind].percent
	}
	return t.transact(ctx, kind, op.Due)
}

func (t *terminal) transact(ctx context.Context, kind int, due time.Time) runner.Outcome {
	call, body, runs, began := t.db.View, kinds[kind].draw(&t.input), 0, time.Now()
	if kinds[kind].writes {
		call = t.db.Update
	}
	err := call(ctx, t.function(func(t *tables) { runs++; body(t) }), t.options...)
	t.tallies[kind].record(due, began, runs, err)
	switch {
	case err == nil, errors.Is(err, errNoSuchItem):
		return runner.Outcome{Retries: runs - 1}
	case errors.Is(err, client.ErrConflict) && !errors.Is(err, client.ErrOutcomeUnknown):
		err = fmt.Errorf("%w: %w", runner.ErrAborted, err)
	}
	return runner.Outcome{Retries: max(0, runs-1), Err: fmt.Errorf("%s: %w", kinds[kind].name, err)}
}

// readStock reads the whole stock until a time, and returns the first error.
func (t *terminal) readStock(ctx context.Context, until time.Time, timeout time.Duration) (first error) {
	for more := true; more; more = time.Until(until) > stockPause && wait.Sleep(ctx, stockPause) {
		ctx, cancel := context.WithTimeout(ctx, timeout*time.Duration(stockTimeouts*t.Warehouses))
		first = cmp.Or(first, t.transact(ctx, wholeStockKind, time.Now()).Err)
		cancel()
	}
	return first
}

// Run measures a company that is loaded. Call [Report.Check] afterwards.
func Run(ctx context.Context, cfg Config) (*Report, error) {
	err := cfg.loaded(ctx, cfg.DBs[0], cfg.Timeout)
	if err != nil {
		return nil, err
	}
	// The runner paces the terminals and sums up. They ignore the operations that it draws.
	if cfg.Workload, err = workload.New(workload.Config{Name: "get", Keys: int(cfg.Items)}); err != nil {
		return nil, err
	}
	r := &Report{Warehouses: cfg.Warehouses, Books: "unchecked", company: cfg.Company, run: rand.Int64() | 1}
	from := time.Now().Add(cfg.Warmup)
	for i := range r.tallies {
		r.tallies[i].begin(from)
	}
	newTerminal := func(i int) *terminal {
		in := input{Company: cfg.Company, random: rand.New(rand.NewPCG(cfg.Seed, uint64(i))), w: int64(i)%cfg.Warehouses + 1, run: r.run}
		return &terminal{input: in, db: cfg.DBs[i%len(cfg.DBs)], options: cfg.Options, tallies: &r.tallies}
	}
	for i := range cfg.Terminals {
		cfg.Stores = append(cfg.Stores, newTerminal(i))
	}
	var reader sync.WaitGroup
	var readerErr error
	if cfg.StockReader {
		reader.Go(func() {
			wait.Sleep(ctx, cfg.Warmup)
			readerErr = newTerminal(0).readStock(ctx, from.Add(cfg.For), cfg.Timeout)
		})
	}
	r.Report, err = runner.Run(ctx, cfg.Config)
	reader.Wait()
	if err != nil {
		return nil, err
	}
	r.Workload, r.Distribution, r.ValueBytes = "tpcc", "nurand", 0
	r.Seed, r.Report.Kinds = cfg.Seed, nil
	if !cfg.Tagged {
		r.Workload = "tpcc-untagged"
	}
	r.Errors, r.FirstError = r.Errors+r.tallies[wholeStockKind].failed, cmp.Or(r.FirstError, readerErr)
	for i, k := range kinds {
		if i != wholeStockKind || cfg.StockReader {
			r.Kinds = append(r.Kinds, r.tallies[i].figures(k.name, cfg.For))
		}
	}
	return r, nil
}
