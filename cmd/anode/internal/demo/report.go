package demo

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/anodekv/anode/bench/history"
	"github.com/anodekv/anode/internal/wait"
)

// Report is the result of a demo.
type Report struct {
	Committed int64 `json:"committed"`
	Aborted   int64 `json:"aborted"`
	// Unknown counts operations with an unknown outcome. The checks allow both outcomes.
	Unknown            int64 `json:"-"`
	LeaderChanges      int64 `json:"leader_changes"`
	MoneyOK            bool  `json:"money_ok"`
	Linearizable       bool  `json:"linearizable"`
	StrictSerializable bool  `json:"strict_serializable"`
	OperationsChecked  int   `json:"operations_checked"`
	// RestartMS is how long shards did not serve when all nodes were killed and restarted.
	RestartMS int64 `json:"restart_ms"`
	// Grown: a node and a shard were added under load. At the end the node has replicas, and the
	// shard has its share of the slots.
	Grown bool `json:"grown"`
}

// OK reports whether all checks passed. The histories end with a read of all keys, so a lost write
// makes a check fail.
func (r *Report) OK() bool {
	return r.MoneyOK && r.Linearizable && r.StrictSerializable && r.Grown && r.Committed > 0
}

// showRates prints a line each second until the context ends.
func showRates(ctx context.Context, w io.Writer, l *history.Load) {
	began := time.Now()
	var last int64
	for tick := time.Tick(time.Second); wait.For(ctx, tick); {
		t := l.Tally()
		fmt.Fprintf(w, "%4.0f s  %6d commits/s  %d committed, %d aborted, %d unknown\n",
			time.Since(began).Seconds(), t.Committed-last, t.Committed, t.Aborted, t.Unknown)
		last = t.Committed
	}
}

// check checks what the clients have recorded. It prints to w why a check failed.
func (r *Report) check(recorded []byte, w io.Writer) error {
	h, violations, err := history.Read(recorded)
	if err != nil {
		return err
	}
	fmt.Fprintf(w, "checking %d transactions, %d of them with an unknown outcome\n", len(h), r.Unknown)
	j := history.Judge(1, h, violations)
	r.MoneyOK, r.Linearizable, r.StrictSerializable = j.Verdicts["bank"].OK, j.Verdicts["registers"].OK, j.Verdicts["transactions"].OK
	r.OperationsChecked = j.Checked
	if !j.OK() {
		fmt.Fprintln(w, j)
	}
	if len(violations) > 0 {
		return fmt.Errorf("%d violations, the first: %s", len(violations), violations[0])
	}
	return nil
}
