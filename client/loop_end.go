package client

import "time"

// finished reports whether a client that is being closed has nothing left to do. At the end it ends
// the sessions and waits a little for the answers. The shards would let the sessions expire
// otherwise.
func (l *loop) finished() bool {
	if l.incomplete() > 0 || l.queue.len() > 0 || l.coord.Unfinished() > 0 {
		return false
	}
	l.endSessions() // in each turn, because one may have been opened for a cancelled call
	if !l.sessionsEnded {
		l.sessionsEnded = true
		if limit := time.Now().Add(min(endWait, l.closeWait)); limit.Before(l.closeDeadline) {
			l.closeDeadline = limit
		}
	}
	return l.coord.Ending() == 0
}

func (l *loop) endSessions() {
	l.coord.End(l.now())
	l.flush()
}

// cancelAll completes all calls when the loop ends.
func (l *loop) cancelAll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.over = true
	l.queue.close()
	now := l.now()
	l.takeQueue(now)
	for _, k := range l.incompleteCalls() {
		l.cancel(now, k)
	}
	for _, done := range l.coord.Ready().Done {
		l.complete(&done)
	}
}

// ending says why a client can never work again: its cluster was founded again, or its credential
// was revoked.
type ending struct{ kind, cause error }

// endWith ends the loop. This turn may be made by the goroutine of a call.
func (l *loop) endWith(kind, cause error) {
	l.end.CompareAndSwap(nil, &ending{kind, cause})
	l.wake()
}

// closed returns the error of a call that a client refuses because it has ended.
func (l *loop) closed(op, key string) *Error {
	if end := l.end.Load(); end != nil {
		return newError(op, key, end.kind, end.cause)
	}
	return newError(op, key, ErrClosed, nil)
}

// blameEnd gives the true cause to the error of a call that the end of the loop has cancelled.
func (l *loop) blameEnd(e *Error) *Error {
	end := l.end.Load()
	if end == nil || !hasKind(e, ErrUnavailable, ErrOverloaded, ErrOutcomeUnknown) {
		return e
	}
	if e.Cause, e.Shard = end.cause, -1; !hasKind(e, ErrOutcomeUnknown) {
		e.Kind = end.kind
	}
	return e
}
