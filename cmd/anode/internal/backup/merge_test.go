package backup

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// restoresMergedAdditions restores the time of a transaction that adds to one key in each of its
// parts. Its outcome is later in the log than that time.
func restoresMergedAdditions(t *testing.T) string {
	const parts = 40
	w := newStepping(t, true)
	w.seq++
	p := &twopc.Prepare{ID: txn.ID{Client: 7, Seq: w.seq}, LowWater: w.seq,
		Members: []twopc.Member{{Shard: 0, Session: w.shards[0].session}, {Shard: 1, Session: w.shards[1].session}}}
	settle, want := &twopc.Settle{ID: p.ID, Commit: true}, map[string]string{}
	for id, m := range w.shards {
		add := txn.Write{Key: w.key(id), Op: txn.OpAdd, Value: txn.Number(1)}
		p.Work.Writes, p.Parts = slices.Repeat([]txn.Write{add}, parts), nil
		for part := range byte(parts) {
			p.Parts = append(p.Parts, part)
		}
		m.add(wire.KindPrepare, twopc.PrepareBody.Append(nil, p), ignore)
		w.log(m)
		settle.Time, want[string(add.Key)] = max(settle.Time, m.state.Clock()), fmt.Sprint(parts, " until 0")
	}
	w.now += second
	w.settle()
	for _, m := range w.shards {
		m.add(wire.KindSettle, twopc.SettleBody.Append(nil, settle), ignore)
		w.log(m)
	}
	path := w.dumpPath()
	if _, err := dumpTo(w.open(), timeOf(settle.Time), path); err != nil {
		return err.Error()
	}
	if got := read(t, path); !maps.Equal(got, want) {
		return fmt.Sprintf("got %q, want %q", got, want)
	}
	return ""
}
