package client

import (
	"errors"
	"slices"
	"time"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/turn"
)

// maxPromptAttempts bounds the attempts without a pause. If a transaction still loses, turns do not
// help: its function may write its own keys with the Client.
const maxPromptAttempts = 8

// contender is a transaction that has met a conflict or a contended key. It prepares the further
// attempts.
type contender struct {
	ownTurn
	policy turn.Policy
	step   turn.Step
	// last is the buffer of the attempt that has failed, and related the function of its [bulk].
	last    *buffer
	related func(key string) string
	losses  int
	// reserved are the keys for which the next attempt asks with its first read, if it has no turn.
	reserved []string
}

// lost records the conflict of an attempt, and reports whether the next one begins without a pause,
// because its reads or its turn wait at the leaders.
func (w *contender) lost(t *Txn, conflict *Error, took time.Duration) (atOnce bool) {
	attempt := turn.Attempt{Wrote: t.hasWritten(), Took: wire.Duration(took)}
	attempt.MayWrite = !t.readOnly && t.consistency.conflict != nil
	attempt.Small = len(t.entries)+len(t.cursors) <= txn.MaxQueuedKeys &&
		!slices.ContainsFunc(t.cursors, func(cur *cursor) bool { return attempt.Wrote || cur.rounds > 1 })
	// If the versions of its timestamp are gone, a reader must keep the writers away, too.
	attempt.Wrote = attempt.Wrote || errors.Is(t.failed, ErrTooOld)
	e := t.find(conflict.Key)
	rewrote := e != nil && e.read && (e.written || attempt.MayWrite) && attempt.Small
	if rewrote && !t.inOneShard(w.c) && w.c.hot.lost(conflict.Key) { // no reservation can help it
		attempt.Small = false
	}
	attempt.Small = attempt.Small && (!attempt.Wrote && !attempt.MayWrite || !w.open) // it keeps the turn that it has
	w.losses++
	pauses := w.step != turn.Retry && !w.Granted() || w.losses > maxPromptAttempts
	w.last, w.related = &t.buffer, t.bulk.related
	w.step = w.policy.Lost(attempt)
	if attempt.MayWrite && w.step == turn.Insist && e != nil {
		e.written = true // so its turn lines up with those of the key's other writers
	}
	w.reserved = nil
	if rewrote && t.inOneShard(w.c) {
		for i := range t.entries {
			if t.entries[i].read {
				w.reserved = append(w.reserved, t.entries[i].key)
			}
		}
	}
	if atOnce = !pauses && (w.step != turn.Retry || w.losses == 1); !atOnce || w.step == turn.Retry {
		w.end()
	}
	return atOnce
}
