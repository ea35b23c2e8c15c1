package redis

import (
	"context"
	"errors"
	"slices"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/redis/internal/command"
)

// maxPinnedKeys bounds the keys of a read at a past time, because all are read twice.
const maxPinnedKeys = 128

// reading is what the attempts of a read-only transaction tell each other.
type reading struct {
	pinned []string // if set, the attempt reads these keys and their elements at one past time
	pages  int      // that the last attempt has scanned
	// last is the last of so many attempts. holds means that the next one holds its keys, and held
	// that this was tried.
	last        *client.Txn
	attempts    int
	holds, held bool
}

// view runs requests that only read.
//
// A writer at another server could make each attempt at a large collection fail. So after a
// conflict they read at a past time, which costs two more round trips and an entry in the log. For
// a small read it is cheaper to take turns with the writers of this server, so that is tried first.
func (s *server) view(ctx context.Context, requests []*request, how *reading, attempt func(context.Context, *client.Txn) error, opts attempts) error {
	if !canPin(requests) {
		return s.db.View(ctx, attempt, opts.options()...)
	}
	err := s.db.View(ctx, attempt, oneAttempt.options()...)
	if !errors.Is(err, client.ErrConflict) || opts == oneAttempt && how.pages <= 1 {
		return err
	}
	for _, r := range requests {
		how.pinned = r.appendKeys(how.pinned)
	}
	slices.Sort(how.pinned)
	how.pinned = slices.Compact(how.pinned)
	for n := 0; n < sharedAttempts && len(how.pinned) <= maxPinnedKeys && errors.Is(err, client.ErrConflict); n++ {
		err = s.db.View(ctx, attempt, oneAttempt.options()...)
	}
	if how.pinned = nil; errors.Is(err, client.ErrConflict) || errors.Is(err, client.ErrTooOld) {
		return s.db.View(ctx, attempt, opts.options()...)
	}
	return err
}

// canPin reports whether requests read elements, and nothing that can change without their keys.
func canPin(requests []*request) (elements bool) {
	for _, r := range requests {
		calls := r.calls()
		for i := range calls {
			cl := &calls[i]
			switch {
			case cl.data == nil && cl.usesData():
				return false
			case cl.data == nil:
			case len(cl.keys) == 0 || cl.data.Flags&command.Alone != 0 || !cl.data.FollowsItsKeys():
				return false
			case cl.access() == readsElements:
				elements = true
			}
		}
	}
	return elements
}
