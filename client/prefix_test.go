package client_test

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
)

// A full shard may have no past. Each page is confirmed instead, so that no key is missed.
func TestDeletePrefixReadsThePresent(t *testing.T) {
	if wrong := deletesWithoutThePast(t); wrong != "" {
		t.Error(wrong)
	}
}

func deletesWithoutThePast(t *testing.T) (wrong string) {
	const keys = 3
	f, ctx := newFake(t, 1), within(t, patience)
	db := f.open()
	for i := range keys {
		if err := db.Put(ctx, fmt.Sprint("junk/", i), make([]byte, txn.MaxPageBytes/2)); err != nil {
			t.Fatal(err)
		}
	}
	f.on(0, func(g *fakeGroup) {
		g.watch = func(fr wire.Frame) {
			var q txn.ScanRequest
			if fr.Kind == wire.KindScan && (txn.ScanRequestBody.Decode(fr.Body, &q) != nil || q.Time != 0 || !q.Linearizable) {
				wrong = fmt.Sprintf("it asks for %+v", q)
			}
		}
	})
	if n, err := db.DeletePrefix(ctx, "junk/"); n != keys || err != nil {
		t.Errorf("%d keys are deleted: %v", n, err)
	}
	f.on(0, func(g *fakeGroup) { g.watch = nil })
	return wrong
}
