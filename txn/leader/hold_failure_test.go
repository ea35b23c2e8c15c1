package leader

import (
	"fmt"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// doomed writes a key, and returns work that has read it before, and work that needs it absent.
func (o *one) doomed() (stale, condition txn.Work) {
	stale = join(o.saw("x"), writes("k"))
	o.log(append([]byte{byte(wire.KindSubmit)}, submitHere(9, writes("x"))...))
	return stale, txn.Work{Writes: []txn.Write{{Key: []byte("x"), Op: txn.OpIfAbsent}}}
}

func failedProposalsWait(t *testing.T) string {
	o := behindDisks(t)
	stale, condition := o.doomed()
	o.log(append([]byte{byte(wire.KindResolve)}, resolveHere(3)...))
	for i, work := range []txn.Work{stale, condition, writes("k")} {
		body := enc(&txn.Submit{ID: tid(uint64(1 + i)), Session: opened, Work: work, FullQuorum: true})
		o.log(append([]byte{byte(wire.KindSubmit)}, submitHere(uint64(10+i), writes("y"))...))
		if wrong := o.holds([]string{"no", "no", "refused"}[i], func(o *one) { o.send(wire.KindSubmit, body) }); wrong != "" {
			return wrong
		}
	}
	disk := o.s.Applied()
	o.send(wire.KindSubmit, submitHere(4, stale))
	o.send(wire.KindSubmit, enc(&txn.Submit{ID: tid(5), Session: opened, Work: writes("k"), FullQuorum: true}))
	o.flush()
	if got := o.said(disk); !slices.Equal(got, []string{"no", "committed"}) {
		return fmt.Sprintf("a failure without a proposal, and a proposal that commits: %q", got)
	}
	return ""
}

func failuresWaitForTheView(t *testing.T) string {
	o := newPeer(t)
	o.SetDiskOp(0)
	stale, _ := o.doomed()
	return o.holds("no", func(o *one) { o.send(wire.KindSubmit, submitHere(1, stale)) })
}

func earlyNoNeedsDisks(t *testing.T) string {
	for behind, want := range []txn.Status{txn.StatusNo, 0} {
		o := newPeer(t)
		o.cfg.Early = func() bool { return true }
		stale, _ := o.doomed()
		o.SetDiskOp(o.s.Applied() - wire.Op(behind))
		if got := o.early(wire.KindSubmit, submitHere(1, stale)); got != want {
			return fmt.Sprintf("the disks lack %d ops, and the early reply is %v", behind, got)
		}
	}
	return ""
}
