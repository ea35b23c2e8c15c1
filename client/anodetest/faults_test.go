package anodetest_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/anodetest"
)

func TestAnOutagePasses(t *testing.T) {
	cluster := anodetest.Start(t)
	db, ctx := cluster.Open(t), within(t, time.Minute)
	if err := db.Put(ctx, "k", []byte("v")); err != nil {
		t.Fatal(err)
	}
	end := cluster.Outage(t)
	if _, err := db.Get(within(t, 50*time.Millisecond), "k"); !errors.Is(err, client.ErrUnavailable) {
		t.Errorf("during the outage: %v", err)
	}
	time.AfterFunc(50*time.Millisecond, end)
	if v, err := db.Get(ctx, "k"); string(v) != "v" {
		t.Errorf("after it: %q, %v", v, err)
	}
}

func TestAWriteWithoutAnAnswerTakesEffect(t *testing.T) {
	cluster := anodetest.Start(t)
	db, ctx, end := cluster.Open(t), within(t, time.Minute), cluster.LoseAnswers(t)
	write, giveUp := context.WithCancel(ctx)
	go func() {
		defer giveUp()
		for err := client.ErrNotFound; errors.Is(err, client.ErrNotFound); {
			_, err = db.Get(ctx, "k")
		}
	}()
	e, ok := errors.AsType[*client.Error](db.Put(write, "k", nil))
	if !ok || !errors.Is(e, client.ErrOutcomeUnknown) {
		t.Fatalf("the put ends with %v", e)
	}
	end()
	if outcome, err := db.Outcome(ctx, e.Txn); outcome != client.Committed {
		t.Errorf("the outcome is %v: %v", outcome, err)
	}
}

func TestWhatCannotWorkFailsAtOnce(t *testing.T) {
	cluster := anodetest.Start(t)
	fails := func(want string, call func(testing.TB)) {
		f := &failing{TB: t}
		defer func() {
			if _ = recover(); !strings.Contains(f.said, want) {
				t.Errorf("%q, want %q", f.said, want)
			}
		}()
		call(f)
	}
	cluster.Kill(t, 0)
	fails("use Outage", func(t testing.TB) { cluster.Restart(t, 1) })
	fails("use Outage", func(t testing.TB) { cluster.Rebalance(t, 1) })
	cluster.Kill(t, 1)
	cluster.Kill(t, 2)
	fails("all nodes were killed", func(t testing.TB) { cluster.Open(t) })
}
