package redis

import (
	"context"
	"errors"
	"slices"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/internal/large"
	"github.com/anodekv/anode/client/redis/internal/encoding"
)

// A transaction that has only read counts as starved after starvedAttempts conflicts. With more
// than starvedKeys keys, one is enough.
const (
	starvedAttempts = 3
	starvedKeys     = 2048
)

var errStarved = errors.New("writers starve the transaction")

// begin begins an attempt. It returns errStarved if [server.viewHeld] should take over.
func (how *reading) begin(ctx context.Context, tx *client.Txn, requests []*request) error {
	last := how.last
	if last != nil && !how.held && how.pinned == nil && !requests[0].isConditional() {
		// A small batch is halved instead.
		if n := large.OnlyRead(last); n > starvedKeys || n > 0 && how.attempts >= starvedAttempts && len(requests) == 1 {
			return errStarved
		}
	}
	how.last, how.attempts = tx, how.attempts+1
	if how.holds {
		return large.Hold(ctx, tx, last, encoding.IsElement)
	}
	return nil
}

// viewHeld runs starved requests so that the writers of their keys cause no conflict. It returns
// errStarved if that does not work, for example because a script writes after all.
func (s *server) viewHeld(ctx context.Context, how *reading, attempt func(context.Context, *client.Txn) error) error {
	how.holds, how.held = true, true
	err := s.db.View(ctx, attempt, someAttempts.options()...)
	how.holds = false
	if slices.ContainsFunc([]error{
		large.ErrUnheld, client.ErrReadOnly, client.ErrConflict, client.ErrTooOld, client.ErrTooLarge, client.ErrClock,
	}, func(kind error) bool { return errors.Is(err, kind) }) {
		return errStarved
	}
	return err
}
