//go:build compat && linux

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/client"
)

// readTogether lets many callers of one client read at the same moment, so that they share
// requests. A leader of the old build does not know such requests, and waits for locked keys.
func (b *bank) readTogether(ctx context.Context, db *client.Client) error {
	const callers = 16
	tellers := slices.Collect(maps.Keys(b.tellers))
	var all errgroup.Group
	for i := range callers {
		all.Go(func() error {
			if i%8 == 0 {
				return viewAccounts(ctx, db)
			}
			return b.readCounter(ctx, db, tellers[i%len(tellers)], i%2 == 0)
		})
	}
	defer b.bursts.Add(1)
	return all.Wait()
}

// readCounter checks that a Get or a View shows all acknowledged transfers of a teller, and at most
// one more.
func (b *bank) readCounter(ctx context.Context, db *client.Client, teller string, view bool) (err error) {
	var value []byte
	key, least := "count/"+teller, b.tellers[teller].Load()
	if view {
		err = db.View(ctx, func(ctx context.Context, tx *client.Txn) (err error) {
			value, err = tx.Get(ctx, key)
			return err
		})
	} else {
		value, err = db.Get(ctx, key)
	}
	if err != nil && !errors.Is(err, client.ErrNotFound) {
		return err
	}
	n, _ := strconv.ParseInt(string(value), 10, 64) // an absent key is 0
	if most := b.tellers[teller].Load() + 1; n < least || n > most {
		return fmt.Errorf("%s is %q, want %d to %d", key, value, least, most)
	}
	return nil
}

// viewAccounts checks that the sum of all accounts is 0 in a View.
func viewAccounts(ctx context.Context, db *client.Client) error {
	var keys []string
	for i := range accounts {
		keys = append(keys, account(i))
	}
	var values [][]byte
	err := db.View(ctx, func(ctx context.Context, tx *client.Txn) (err error) {
		values, err = tx.GetAll(ctx, keys...)
		return err
	})
	sum := 0
	for _, v := range values {
		n, _ := strconv.Atoi(string(v)) // an absent key is 0
		sum += n
	}
	if err == nil && sum != 0 {
		return fmt.Errorf("a view shows the accounts %q, whose sum is %d", values, sum)
	}
	return err
}
