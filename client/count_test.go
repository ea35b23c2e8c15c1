package client_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/txn"
)

func wantCount(t *testing.T, c *client.Client, prefix string, want int64) {
	t.Helper()
	if n, err := c.Count(within(t, patience), prefix); err != nil || n != want {
		t.Errorf("%d keys begin with %q, want %d: %v", n, prefix, want, err)
	}
}

func TestCount(t *testing.T) {
	c := newFake(t, 3).open()
	wantCount(t, c, "", 0)
	put(t, c, "a", "b", "ba", "bb", "b\xff", "c", "\xff")
	for prefix, want := range map[string]int64{"": 7, "b": 4, "b\xff": 1, "\xff": 1, "x": 0} {
		wantCount(t, c, prefix, want)
	}
	for _, key := range []string{"ba", "c", "absent"} {
		if err := c.Delete(within(t, patience), key); err != nil {
			t.Fatal(err)
		}
	}
	put(t, c, "b") // it exists
	for prefix, want := range map[string]int64{"": 5, "b": 3, "c": 0} {
		wantCount(t, c, prefix, want)
	}
	_, err := c.Count(t.Context(), strings.Repeat("x", txn.MaxKeyBytes+1))
	if e := (*client.Error)(nil); !errors.As(err, &e) || e.Op != "count" || !errors.Is(err, client.ErrTooLarge) {
		t.Errorf("a long prefix: %v", err)
	}
}

// Each shard has more keys than it counts in one step. Meanwhile transactions move a key from the
// end of the range to its beginning and back, so that steps at different moments would miss it or
// count it twice.
func TestACountIsOfOneTimestamp(t *testing.T) {
	c := newFake(t, 2).open()
	const keys, batch = 5 * txn.MaxScanVisits / 2, 512
	for i := 0; i < keys; i += batch {
		var names []string
		for k := range batch {
			names = append(names, fmt.Sprintf("k%05d", i+k))
		}
		put(t, c, names...)
	}
	put(t, c, "k")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var moved atomic.Int64
	done := make(chan error, 1)
	go func() {
		for from, to := "k", "kz"; ; from, to = to, from {
			err := c.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
				return errors.Join(tx.Delete(ctx, from), tx.Put(ctx, to, nil))
			})
			if err != nil {
				done <- err
				return
			}
			moved.Add(1)
		}
	}()
	for n := 0; !t.Failed() && (n < 30 || moved.Load() < 30); n++ {
		wantCount(t, c, "k", keys+1)
		select {
		case err := <-done:
			t.Fatalf("after %d moves: %v", moved.Load(), err)
		default:
		}
	}
	cancel()
	if err := <-done; err == nil {
		t.Error("the moves ended before they were cancelled")
	}
}
