package coordinator

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// beginScan requests a page from some shards. The returned function lets them answer, in order, and
// reports whether the pages are consistent.
func beginScan(t *testing.T, c *Coordinator, shards int, r txn.ScanRequest) func(...txn.ScanReply) bool {
	var pages []Page
	for g := range shards {
		pages = append(pages, Page{Shard: wire.ShardID(g), ScanRequest: r})
	}
	first := c.nonce + 1
	c.Scan(0, first, Scan{Pages: pages})
	return func(replies ...txn.ScanReply) bool {
		for g := range replies {
			replies[g].Nonce = first + uint64(g)
			c.Step(0, Target{Shard: wire.ShardID(g)}, wire.KindScanReply, enc(&replies[g]))
		}
		done := c.Ready().Done
		if len(done) != 1 || done[0].Result != ResultValues {
			t.Fatalf("the scan has ended with %+v", done)
		}
		return done[0].Consistent
	}
}

// misjudgedScan returns a scan for which Completion.Consistent is wrong, or "".
func misjudgedScan(t *testing.T) string {
	type pages = []txn.ScanReply
	page := func(applied, changed wire.Op) txn.ScanReply {
		return txn.ScanReply{At: txn.After(applied), Linearizable: true, Changed: changed}
	}
	same, other, old := page(20, 10), page(20, 11), txn.ScanReply{At: txn.After(20)}
	for _, s := range []struct {
		name     string
		pages    pages
		fromCopy bool // the client has seen op 10 only in copies
		want     bool
	}{
		{"unchanged pages", pages{same, same}, false, true},
		{"a changed first page", pages{other, same}, false, false},
		{"a changed last page", pages{same, other}, false, false},
		{"a changed page of one shard", pages{other}, false, true},
		{"an older server", pages{old}, false, false},
		{"an older server among new ones", pages{old, same}, false, false},
		{"a shard that has rolled back", pages{same, page(wire.Generation(1).Base()+5, 5)}, false, false},
		{"pages that are as in a copy", pages{same, same}, true, false},
	} {
		c, _ := early(t)
		beginScan(t, c, 2, txn.ScanRequest{Copy: s.fromCopy})(page(10, 0), page(10, 0))
		answer := beginScan(t, c, len(s.pages), txn.ScanRequest{Linearizable: true})
		beginScan(t, c, 2, txn.ScanRequest{})(old, old) // a later scan overtakes it
		if answer(s.pages...) != s.want {
			return "a scan of " + s.name
		}
	}
	return ""
}

func TestConsistentScans(t *testing.T) {
	if wrong := misjudgedScan(t); wrong != "" {
		t.Error(wrong)
	}
}
