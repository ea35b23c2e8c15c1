package leader

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// confirmedPage requests a linearizable page. It returns false unless the page comes after a
// read-index round, and says so.
func (o *one) confirmedPage(r txn.ScanRequest) (txn.ScanReply, bool) {
	o.tickets, r.Linearizable = nil, true
	if _, early := o.scan(r); early || len(o.tickets) != 1 {
		return txn.ScanReply{}, false
	}
	o.Confirmed(o.tickets[0])
	o.takeReady()
	page, _ := o.page()
	return page, page.Linearizable
}

// missedPageChange returns a change of a range that a linearizable page gets wrong, or "".
func missedPageChange(t *testing.T) string {
	for _, reverse := range []bool{false, true} {
		o := newOne(t)
		o.put("k")
		for _, step := range []struct {
			name    string
			command []byte
			changed wire.Op
			more    bool
		}{
			{"a new key", participant.Encode(wire.KindSubmit, submit(2, writes("l", "n"))), 3, false},
			{"a delete", participant.Encode(wire.KindSubmit, submit(3, deletes("l"))), 4, false},
			{"a put outside", participant.Encode(wire.KindSubmit, submit(4, writes("a", "z"))), 4, false},
			{"the removal of the tombstone", participant.Encode(wire.KindCollect, enc(&twopc.Collect{Below: 5})), 4, false},
			{"a vote for a new key", participant.Encode(wire.KindPrepare, prepare(5, writes("m"))), 4, true},
			{"its commit", participant.Encode(wire.KindCommit, commit(5)), 8, false},
		} {
			o.log(step.command)
			page, ok := o.confirmedPage(txn.ScanRequest{Start: []byte("b"), End: []byte("z"), Reverse: reverse})
			if !ok || page.Changed != step.changed || page.More != step.more {
				return fmt.Sprintf("after %s: %+v, confirmed: %v", step.name, page, ok)
			}
		}
	}
	return ""
}

func TestPagesReportTheLastChange(t *testing.T) {
	if wrong := missedPageChange(t); wrong != "" {
		t.Error(wrong)
	}
}

func TestAChangeBehindAPageDoesNotCount(t *testing.T) {
	o := newOne(t)
	o.put("a")
	o.put("b")
	if page, ok := o.confirmedPage(txn.ScanRequest{Limit: 1}); !ok || page.Changed != o.s.Applied()-1 {
		t.Errorf("%+v, confirmed: %v", page, ok)
	}
}

func TestOnlyPagesOfThePresentAreLinearizable(t *testing.T) {
	o := filled(t)
	for _, r := range []txn.ScanRequest{{}, {Linearizable: true, Copy: true}, {Linearizable: true, Time: o.s.Clock()}} {
		if page, ok := o.scan(r); !ok || page.Linearizable || len(o.tickets) > 0 {
			t.Errorf("%+v: %+v, and %d read-index rounds", r, page, len(o.tickets))
		}
	}
}
