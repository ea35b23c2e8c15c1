package client_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
)

func TestAScanSortsManyOwnWrites(t *testing.T) {
	const n = 3500
	tx, ctx := newFake(t, 1).open().Begin(), within(t, time.Minute)
	for i := range n {
		_ = tx.Put(ctx, fmt.Sprint(i*37%n), []byte("v"))
	}
	for _, reverse := range []bool{false, true} {
		var keys []string
		for pair, err := range tx.Scan(ctx, client.ScanOptions{Reverse: reverse}) {
			if err != nil {
				t.Fatal(err)
			}
			keys = append(keys, pair.Key)
		}
		if reverse {
			slices.Reverse(keys)
		}
		if len(keys) != n || !slices.IsSorted(keys) {
			t.Errorf("%d keys, reverse %v", len(keys), reverse)
		}
	}
}
