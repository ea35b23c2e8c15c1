package offloadtest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/bench/netns"
)

// Nodes and clients have no IPv4 address, and the kernels do all that they do with IPv4.
func TestSlowAllOffloadsWorkOnIPv6(t *testing.T) {
	cfg := netns.Config{Network: netns.IPv6, Settings: map[string]string{"lease": "0s", "commit": "tapir"}}
	holds(t, cfg, func(ctx context.Context, l *netns.Lab) error {
		db, err := dial(ctx, l)
		if err != nil {
			return err
		}
		defer db.Close()
		missing := []string{"acked", "recorded", "read_index", "chosen", "broadcast", "cloned"}
		for until := time.Now().Add(patience); len(missing) > 0; {
			if time.Now().After(until) {
				return fmt.Errorf("the programs have counted no packet as %s", missing)
			}
			fresh, err := dial(ctx, l) // its second commit is a proposal
			if err != nil {
				return err
			}
			if err := errors.Join(fresh.Put(ctx, "{a}1", nil), fresh.Put(ctx, "{a}2", nil), fresh.Close()); err != nil {
				return err
			}
			// Around the largest entry that fits an MTU of 1,500, and beyond. Processes
			// acknowledge the last one, late enough to find the leader asleep.
			for _, size := range []int{1, 1200, 1300, 1350, 1380, 1400, 3000, 20_000} {
				key, want := fmt.Sprint(time.Now().UnixNano()), strings.Repeat("v", size)
				if err := db.Put(ctx, key, []byte(want)); err != nil {
					return err
				}
				if got, err := db.Get(ctx, key); err != nil || string(got) != want {
					return fmt.Errorf("put %d bytes, got %d: %v", size, len(got), err)
				}
			}
			for i := range l.Nodes() {
				if r := l.Replica(ctx, i, 0); r != nil {
					missing = slices.DeleteFunc(missing, func(reason string) bool { return r.Offload.Reasons[reason] > 0 })
				}
			}
		}
		return resumes(ctx, l, db)
	})
}
