package fleet

import (
	"context"
	"errors"
	"testing"
	"time"
)

func TestTurnsWaitForEarlierOnesWithACommonKey(t *testing.T) {
	a, b := pair(t)
	if err := errors.Join(a.Sync(t.Context()), b.Sync(t.Context())); err != nil {
		t.Fatal(err)
	}
	// waits reports whether b gets no turn within a time.
	waits := func(d time.Duration, keys ...string) bool {
		ctx, cancel := context.WithTimeout(t.Context(), d)
		defer cancel()
		if end := b.TakeTurn(ctx, keys); end != nil {
			end()
		}
		return ctx.Err() != nil
	}
	end := a.TakeTurn(t.Context(), []string{"x", "y"})
	if waits(patience/2, "z") || b.FollowTurn(t.Context(), []string{"w"}) != nil {
		t.Error("a turn delays other keys")
	}
	if !waits(50*time.Millisecond, "y", "z") {
		t.Error("two servers have a turn at one key")
	}
	if end(); waits(patience/2, "x") {
		t.Error("the turn has not ended")
	}
}

func TestTurnsEndWithoutNewConflicts(t *testing.T) {
	a, b := pair(t)
	if err := errors.Join(a.Sync(t.Context()), b.Sync(t.Context())); err != nil {
		t.Fatal(err)
	}
	defer a.take(t.Context(), turn{hashes: hashesOf([]string{"x"})})()
	if a.FollowTurn(t.Context(), []string{"x"}) != nil {
		t.Error("the last turn has a follower")
	}
}
