package redis

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/redis/internal/command"
)

// guessShare is the part of its time in which a transaction guesses. A wrong guess costs its turn.
const guessShare = 50

// update runs requests that write. Their scripts may guess what they read. After a wrong guess the
// requests are retried without guesses.
func (s *server) update(ctx context.Context, requests []*request, attempt func(context.Context, *client.Txn) error) error {
	scripts := runnableScripts(requests)
	if len(scripts) == 0 {
		return s.db.Update(ctx, attempt, attemptsOf(requests)...)
	}
	var guesses *command.Guesses
	cautious := false
	began := time.Now()
	guessing := func(ctx context.Context, tx *client.Txn) error {
		guesses = s.hints.Guesses(tx, cautious || time.Since(began) > s.Timeout/guessShare)
		for _, e := range scripts {
			e.guesses = guesses
		}
		err := attempt(ctx, tx)
		for _, e := range scripts {
			e.guesses = nil
		}
		// An error can be the result of a wrong guess, too.
		verdict := guesses.Verify(ctx)
		if errors.Is(err, command.ErrWrongGuess) || errors.Is(verdict, command.ErrWrongGuess) {
			tx.Rollback() // or Update would validate its reads
			return command.ErrWrongGuess
		}
		return cmp.Or(err, verdict)
	}
	err := s.db.Update(ctx, guessing, attemptsOf(requests)...)
	if cautious = errors.Is(err, command.ErrWrongGuess); cautious {
		s.wrongGuesses.Add(1)
		err = s.db.Update(ctx, guessing, attemptsOf(requests)...)
	}
	if err == nil {
		guesses.Committed()
	}
	return err
}

// runnableScripts returns the scripts of requests, except those that have exceeded a limit.
func runnableScripts(requests []*request) (scripts []*evaluation) {
	for _, r := range requests {
		calls := r.calls()
		for i := range calls {
			if e := calls[i].eval; e != nil && e.script != nil && e.stopped == nil {
				scripts = append(scripts, e)
			}
		}
	}
	return scripts
}
