package torture

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wait"
)

// churn overwrites a few keys in bursts, with values of changing sizes.
type churn struct {
	prefix string
	// Each burst has a put of up to mostBytes for each caller.
	keys, callers, mostBytes int
	every                    time.Duration
}

var (
	// hotKey gives one key up to 2,000 versions a second.
	hotKey = churn{prefix: "hot/", keys: 1, callers: 50, mostBytes: 400, every: 25 * time.Millisecond}
	// bulkWrites queue about 6 MB in a client, beside the renewals of its lock.
	bulkWrites = churn{prefix: "locks/bulk/", keys: 16, callers: 64, mostBytes: 200_000, every: 2 * time.Second}
)

// run writes until the context ends. After each burst it checks that a key has a value of its own.
func (c churn) run(over context.Context, db *client.Client) error {
	for due := time.Tick(c.every); over.Err() == nil; wait.For(over, due) {
		if err := c.burst(over, db); !errors.Is(err, context.Canceled) && unexpected(err) != nil {
			return err
		}
	}
	return nil
}

func (c churn) burst(ctx context.Context, db *client.Client) error {
	ctx, cancel := context.WithTimeout(ctx, claimTime)
	defer cancel()
	var puts errgroup.Group
	for i := range c.callers {
		key := fmt.Sprint(c.prefix, i%c.keys)
		puts.Go(func() error { return db.Put(ctx, key, churnValue(key, rand.IntN(c.mostBytes))) })
	}
	if err := puts.Wait(); err != nil {
		return err
	}
	key := fmt.Sprint(c.prefix, rand.IntN(c.keys))
	value, err := db.Get(ctx, key)
	if err == nil && !bytes.Equal(value, churnValue(key, len(value))) {
		return fmt.Errorf("key %q has a value that nobody has written, with %d bytes: %.60q", key, len(value), value)
	}
	return err
}

// churnValue returns a value that names its key and its size throughout.
func churnValue(key string, size int) []byte {
	name := fmt.Appendf(nil, "%s:%d ", key, size)
	return bytes.Repeat(name, size/len(name)+1)[:size]
}
