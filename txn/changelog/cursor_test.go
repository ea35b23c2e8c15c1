package changelog

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/anodekv/anode/txn"
)

// wrongQuiet compares Quiet with a list of all changes, while blocks grow and are forgotten.
func wrongQuiet() string {
	values := make([]byte, 5000)
	for seed := range uint64(100) {
		r, h := rand.New(rand.NewPCG(seed, 0)), New(40_000)
		var all []txn.Change
		add := func(n int) {
			for range n {
				c := txn.Change{Key: []byte("other"), Value: values[:r.IntN(2)*r.IntN(len(values))]}
				if r.IntN(100) == 0 {
					c.Key = []byte("key")
				}
				c.Stamp = txn.Stamp{Time: txn.Timestamp(10 + len(all) - r.IntN(4)), Tie: 1}
				h.Add(1, &c)
				all = append(all, c)
			}
		}
		add(r.IntN(20))
		q, at := txn.WatchRequest{Select: txn.Selection{Prefix: []byte("key")}, After: txn.EndOf(txn.Timestamp(10 + len(all) - r.IntN(4)))}, Cursor{}
		for sure := !q.After.Before(txn.EndOf(h.forgotten)); len(all) < 300; {
			want := !slices.ContainsFunc(all, func(c txn.Change) bool { return q.After.Before(c.Stamp) && q.Select.Covers(c.Key) })
			if got := h.Quiet(&q, &at); got && !want || !got && want && sure {
				return fmt.Sprintf("seed %d: Quiet is %v after %d changes", seed, got, len(all))
			}
			switch r.IntN(40) {
			case 0: // more than the history keeps
				add(80)
				sure = false
			case 1: // a change that the history never gets
				all = append(all, txn.Change{Key: []byte("key"), Stamp: txn.EndOf(txn.Timestamp(11 + len(all)))})
				h.Reset(txn.Timestamp(10 + len(all)))
				sure = false
			default:
				add(r.IntN(4))
			}
		}
	}
	return ""
}

// outrunWatch lets a request wait while another key changes, and then asks with the stamp that the
// client has.
func outrunWatch() string {
	for _, c := range []struct{ limit, value int }{{DefaultBytes, 1 << 20}, {1 << 20, 1 << 20}, {DefaultBytes, 5000}, {100_000, 1000}} {
		h, value := New(int64(c.limit)), make([]byte, c.value)
		h.SetWatched()
		q := txn.WatchRequest{Select: txn.Selection{Prefix: []byte("key")}, After: txn.EndOf(0)}
		for now := txn.Timestamp(1); int(now)*c.value < 3*c.limit; now++ {
			h.Add(1, &txn.Change{Stamp: txn.StampOf(txn.ID{}, now), Key: []byte("other"), Value: value})
			reply, ok := h.Read(&q, txn.Stamp{}, now)
			if !ok || reply.More != h.Outruns(q.After) {
				return fmt.Sprintf("%+v: change %d leads to %+v, %v", c, now, reply, ok)
			}
			if reply.More {
				q.After = reply.Through
			}
		}
	}
	return ""
}

func TestQuietFindsEachSelectedChange(t *testing.T) {
	if wrong := wrongQuiet(); wrong != "" {
		t.Error(wrong)
	}
}

func TestOtherChangesOfAnySizeRenewAStampInTime(t *testing.T) {
	if wrong := outrunWatch(); wrong != "" {
		t.Error(wrong)
	}
}
