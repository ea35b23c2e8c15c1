package client_test

import (
	"testing"
	"time"

	"github.com/anodekv/anode/client"
)

// Each key has the time of its own shard, whichever shard has answered last.
func TestNowForAKey(t *testing.T) {
	f, ctx := newFake(t, 2), within(t, patience)
	db := f.open()
	keys := []string{f.keyAt(0, "x"), f.keyAt(1, "y")}
	for _, ahead := range []time.Duration{24 * time.Hour, 0} {
		f.on(0, func(g *fakeShard) { g.ahead = ahead })
		for _, key := range keys {
			if err := db.Put(ctx, key, nil); err != nil {
				t.Fatal(err)
			}
		}
		for i, want := range []time.Duration{ahead, 0} {
			if now, err := db.NowFor(ctx, keys[i]); err != nil || (time.Until(now)-want).Abs() > time.Hour {
				t.Errorf("shard 0 is %v ahead: shard %d has %v, %v", ahead, i, now, err)
			}
		}
	}
}

// A leader that steps down for a change of members sends its last answers without the time.
func TestAnAnswerWithoutTheTimeIsAskedAgain(t *testing.T) {
	f, ctx := newFake(t, 1), within(t, patience)
	for name, call := range map[string]func(*client.Client) error{
		"Now":       func(db *client.Client) error { return second(db.Now(ctx)) },
		"NowFor":    func(db *client.Client) error { return second(db.NowFor(ctx, "k")) },
		"Staleness": func(db *client.Client) error { return db.View(ctx, inSteps("k"), client.Staleness(time.Nanosecond)) },
	} {
		db := f.open()
		f.on(0, func(g *fakeShard) { g.timeless = 2 })
		if err := call(db); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
