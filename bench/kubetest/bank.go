package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/client"
)

const (
	accounts = 64
	tellers  = 4
	// proof is how many transfers each teller commits before the bank opens, and after the signal.
	proof = 10
	// rest follows each transfer, and leaves processors to Kubernetes.
	rest = 20 * time.Millisecond
	// patience is the time limit of a transaction.
	patience = 30 * time.Second
	// counterKey counts the transfers, so that a lost one shows although the sum is right.
	counterKey = "transfers"
)

// bank has accounts that begin at 0, so their sum is always 0.
type bank struct {
	db *client.Client
	// outage means that transfers may fail.
	outage bool

	mu                         sync.Mutex
	committed, unknown, failed int
	longest                    time.Duration
}

// runBank prints "open", and transfers money until ctx ends. Then it checks that the sum is the
// same, and that each transfer has taken effect as it was reported.
func runBank(ctx context.Context, outage bool) error {
	cfg, err := client.ConfigFromEnv()
	if err != nil {
		return err
	}
	opening, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	b := bank{outage: outage}
	if b.db, err = client.Open(opening, cfg); err != nil {
		return err
	}
	defer b.db.Close()
	before, err := b.audit()
	if err != nil {
		return err
	}
	briefly := func(done int) bool { return done < proof }
	if err := b.work(briefly); err != nil {
		return err
	}
	fmt.Println("open")
	if err := b.work(func(int) bool { return ctx.Err() == nil }); err != nil {
		return err
	}
	b.outage = false
	if err := b.work(briefly); err != nil {
		return err
	}
	after, err := b.audit()
	if err != nil {
		return err
	}
	fmt.Printf("%d transfers committed, %d unknown, %d failed; the longest took %v\n", b.committed, b.unknown, b.failed, b.longest.Round(time.Millisecond))
	if stored := after - before; stored < b.committed || stored > b.committed+b.unknown {
		return fmt.Errorf("%d transfers have taken effect", stored)
	}
	return nil
}

// work lets each teller make transfers while more returns true.
func (b *bank) work(more func(done int) bool) error {
	var all errgroup.Group
	for range tellers {
		all.Go(func() error {
			for done := 0; more(done); done++ {
				began := time.Now()
				err := b.transfer()
				if b.count(err, time.Since(began)); err != nil && !b.outage {
					return err
				}
				time.Sleep(rest)
			}
			return nil
		})
	}
	return all.Wait()
}

func (b *bank) count(err error, took time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.longest = max(b.longest, took)
	switch {
	case err == nil:
		b.committed++
	case errors.Is(err, client.ErrOutcomeUnknown):
		b.unknown++
	default:
		b.failed++
	}
}

func (b *bank) transfer() error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	order, amount := rand.Perm(accounts), 1+rand.IntN(100)
	from, to := account(order[0]), account(order[1])
	return b.db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		balances, err := numbers(tx.GetAll(ctx, from, to))
		if err != nil {
			return err
		}
		return errors.Join(
			tx.Put(ctx, from, fmt.Append(nil, balances[0]-amount)),
			tx.Put(ctx, to, fmt.Append(nil, balances[1]+amount)),
			tx.Add(ctx, counterKey, 1))
	})
}

// audit checks the sum of all accounts, and returns the number of transfers so far.
func (b *bank) audit() (transfers int, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	keys := []string{counterKey}
	for i := range accounts {
		keys = append(keys, account(i))
	}
	values, err := numbers(b.db.GetMulti(ctx, keys...))
	if err != nil {
		return 0, err
	}
	sum := 0
	for _, balance := range values[1:] {
		sum += balance
	}
	if sum != 0 {
		return 0, fmt.Errorf("the sum of all accounts has changed by %d", sum)
	}
	return values[0], nil
}

func account(i int) string { return fmt.Sprint("account/", i) }

// numbers parses the result of a read. A key that does not exist counts as 0.
func numbers(values [][]byte, err error) ([]int, error) {
	out := make([]int, len(values))
	for i := 0; i < len(values) && err == nil; i++ {
		out[i], err = strconv.Atoi(cmp.Or(string(values[i]), "0"))
	}
	return out, err
}
