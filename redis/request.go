package redis

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/redis/internal/acl"
	"github.com/anodekv/anode/redis/internal/budget"
	"github.com/anodekv/anode/redis/internal/command"
	"github.com/anodekv/anode/redis/internal/encoding"
	"github.com/anodekv/anode/redis/internal/resp"
)

const (
	// batchShare is the part of the budget that a batch reads in advance, and that it fills with
	// the replies to one client.
	batchShare = 32
	// sharedAttempts is the number of conflicts after which a transaction of several requests is
	// halved. Smaller transactions meet fewer conflicts.
	sharedAttempts = 8
)

// call is a command with its arguments. Either data or own is set, unless the command is unknown.
type call struct {
	data *command.Command
	own  *serverCommand
	db   encoding.DB
	args [][]byte
	keys []string    // in their stored form
	eval *evaluation // of EVAL and its variants

	caller caller
}

// newCall finds the command that arguments name. entry describes it, even if it is a command of the
// server. Its name is empty if there is no such command.
func newCall(args [][]byte) (cl call, entry command.Command) {
	if cl = (call{data: command.Lookup(args[0]), args: args}); cl.data != nil {
		return cl, *cl.data
	}
	if cl.own = serverCommands[lower(args[0])]; cl.has(runsScript) {
		entry = scriptKeys
	}
	if cl.own != nil {
		entry.Name, entry.Arity = cl.own.name, cl.own.arity
	}
	return cl, entry
}

func (cl *call) usesData() bool { return cl.data != nil || cl.own != nil && cl.own.run == nil }

func (cl *call) has(flag serverFlags) bool { return cl.own != nil && cl.own.flags&flag != 0 }

func (cl *call) flags() command.Flags {
	switch {
	case cl.data != nil:
		return cl.data.Flags
	case cl.usesData() && (cl.eval == nil || !cl.eval.readOnly):
		return command.Write
	}
	return 0
}

func (cl *call) appendKeys(keys []string) []string {
	if cl.eval != nil {
		return scriptKeys.AppendKeys(keys, cl.db, cl.args)
	}
	if cl.data == nil {
		return keys
	}
	return cl.data.AppendKeys(keys, cl.db, cl.args)
}

// request is what gets one reply and is never divided: a command, or the commands of an EXEC.
type request struct {
	w      *resp.Writer
	user   *acl.User
	single [1]call
	multi  *multi  // of an EXEC
	waiter *waiter // of a blocking command
	mark   int     // the length of w before the transaction
	err    error   // of the transaction

	journal  *journal        // of the transaction, or nil
	computed []command.Reply // in this attempt

	replies *budget.Account // counts w, or is nil
	// memory belongs to the transaction, if this is its first request.
	memory budget.Account
	// previous is the request before this one in a pipeline, or nil. postponed means that this one
	// has not run, because the replies before it should be sent first.
	previous  *request
	postponed bool
	stopped   bool // the last attempt has failed in this request
}

func (r *request) calls() []call {
	if r.multi != nil {
		return r.multi.calls
	}
	return r.single[:]
}

func (r *request) appendKeys(keys []string) []string {
	for _, cl := range r.calls() {
		keys = append(keys, cl.keys...)
	}
	return keys
}

var sharedOptions = []client.Option{client.Attempts(sharedAttempts)}

// attemptsOf says how often a transaction may run.
func attemptsOf(requests []*request) []client.Option {
	if len(requests) > 1 {
		return sharedOptions
	}
	return nil
}

// execute runs requests in order and writes their replies. They form one transaction. If that fails
// for a reason that may concern only some of them, each half runs by itself.
func (s *server) execute(ctx context.Context, requests []*request) {
	err := s.transact(ctx, requests, false)
	if err == nil {
		return
	}
	_, outage := failedShard(err)
	if half := len(requests) / 2; half > 0 && !outage && !mayHaveCommitted(err) && ctx.Err() == nil {
		s.execute(ctx, requests[:half])
		if rest := failAfter(requests[half-1], requests[half:]); len(rest) > 0 {
			s.execute(ctx, rest)
		}
		return
	}
	s.warnOfScripts(requests, err)
	s.failOrRepeat(requests, err)
}

var errEarlier = fmt.Errorf("%w: an earlier command of the pipeline has failed", client.ErrUnavailable)

// failAfter fails the next requests of a connection if the cluster has failed its last one, because
// they may rely on its effect. It returns the others. The requests of a connection are adjacent.
func failAfter(last *request, next []*request) []*request {
	if !isTemporary(last.err) && !mayHaveCommitted(last.err) {
		return next
	}
	for ; len(next) > 0 && next[0].w == last.w; next = next[1:] {
		fail(next[:1], errEarlier)
	}
	return next
}

// fail answers requests with the error of their transaction, if there is one.
func fail(requests []*request, err error) {
	if err == nil {
		return
	}
	for _, r := range requests {
		if r.postponed = r.previous != nil && r.previous.postponed; r.postponed {
			continue
		}
		if r.err = err; errors.Is(err, errWatched) {
			r.w.NullArray()
		} else {
			r.w.Error(errorReply(errorFor(r.user, err)))
		}
	}
}

// transact runs requests as one transaction. It writes no replies if it fails. For mayQueue see
// [server.viewOrQueue].
func (s *server) transact(ctx context.Context, requests []*request, mayQueue bool) (err error) {
	s.transactions.Add(1)
	for _, r := range requests {
		r.mark, r.stopped = len(r.w.Buf), false
	}
	reads, writes := plan(requests)
	journal := s.newJournal(requests, writes)
	var unread unread
	if writes {
		s.pubsub.unconfirmedEvents.await(ctx)
		unread.keys = s.delegated.unreadOf(requests)
		reads = slices.DeleteFunc(reads, unread.has)
	}
	memory := &requests[0].memory
	*memory = s.budget.Account()
	defer memory.Release()
	hasScripts := len(runnableScripts(requests)) > 0
	attempt := func(ctx context.Context, tx *client.Txn) error {
		memory.Release()
		extra.Of(tx).SetMeter(memory)
		extra.Of(tx).SetRelated(encoding.ElementsOf)
		if !hasScripts { // only a script can act on what it reads
			extra.Of(tx).SetUnobserved()
		}
		takeBack(requests)
		unread.begin(tx, &s.delegated, requests)
		return s.guard(func() error {
			err := s.prefetch(ctx, tx, requests, reads, &unread)
			for i := 0; err == nil && i < len(requests); i++ {
				err = s.run(ctx, tx, requests[i], &unread)
				requests[i].stopped = err != nil
			}
			if err != nil {
				return err
			}
			return unread.steps.Write(ctx, tx)
		})
	}
	attempt = journal.record(attempt)
	err = s.repeatDraining(ctx, requests, writes, attempt, mayQueue)
	journal.finish(requests, err)
	if err == nil {
		unread.steps.Reply(unread.tx)
		for _, r := range requests {
			s.store.Replies.Keep(r.computed)
			r.computed = nil
		}
		return nil
	}
	takeBack(requests)
	for _, r := range requests {
		r.dropRoom()
	}
	if unread.mustRead(err) {
		memory.Release()
		s.delegated.forget(unread.keys)
		return s.transact(ctx, requests, mayQueue)
	}
	return err
}

// repeat runs the attempts of a transaction.
func (s *server) repeat(ctx context.Context, requests []*request, writes bool, attempt func(context.Context, *client.Txn) error, mayQueue bool) error {
	switch {
	case requests[0].isConditional():
		return s.commitIfUnchanged(ctx, requests, attempt)
	case writes:
		return s.update(ctx, requests, attempt)
	case mayQueue:
		return s.viewOrQueue(ctx, attempt)
	default:
		return s.db.View(ctx, attempt, attemptsOf(requests)...)
	}
}

var errQueue = errors.New("the read should wait for the writers of this server")

// viewOrQueue retries a read only with a locked snapshot, which the SDK gives to a large one. For a
// small one it is cheaper to join the batches of its keys.
func (s *server) viewOrQueue(ctx context.Context, attempt func(context.Context, *client.Txn) error) error {
	runs := 0
	return s.db.View(ctx, func(ctx context.Context, tx *client.Txn) error {
		if runs++; runs > 1 && !extra.Of(tx).AtLockedSnapshot() {
			return errQueue
		}
		return attempt(ctx, tx)
	})
}

// prefetch makes the first reads of an attempt.
func (s *server) prefetch(ctx context.Context, tx *client.Txn, requests []*request, reads []string, unread *unread) error {
	var pops command.Pops
	var rehearsal command.Rehearsal
	for _, r := range requests {
		calls := r.calls()
		for i := range calls {
			if cl := &calls[i]; cl.data != nil && !unread.takes(cl) {
				pops = pops.Add(cl.data, cl.args, cl.keys)
				if len(reads) > 0 && r.waiter == nil {
					rehearsal.Add(r.user, cl.db, cl.data, cl.args)
				}
			}
		}
	}
	limit := s.budget.Limit() / batchShare
	if err := s.store.Prefetch(ctx, tx, reads, pops, limit); err != nil {
		return err
	}
	return s.store.Rehearse(ctx, tx, rehearsal, limit)
}

func takeBack(requests []*request) {
	for _, r := range requests {
		r.w.Buf, r.computed = r.w.Buf[:r.mark], nil
	}
}

// plan returns the keys that a transaction should read first, in one round trip, and whether it may
// write.
func plan(requests []*request) (reads []string, writes bool) {
	several := len(requests) > 1 || len(requests[0].calls()) > 1
	for _, r := range requests {
		for _, cl := range r.calls() {
			writes = writes || cl.flags()&command.Write != 0
			if several && cl.data != nil && !cl.data.Blind(cl.args) || cl.eval != nil && (several || len(cl.keys) > 1) {
				if reads == nil {
					reads = make([]string, 0, len(requests))
				}
				reads = append(reads, cl.keys...)
			}
		}
	}
	slices.Sort(reads)
	return slices.Compact(reads), writes
}

// run runs a request inside a transaction.
func (s *server) run(ctx context.Context, tx *client.Txn, r *request, unread *unread) (err error) {
	if r.postponed = r.previous != nil && len(r.w.Buf) > s.budget.Limit()/batchShare; r.postponed {
		return nil
	}
	if r.waiter != nil {
		r.journal.begin(r, &r.single[0])
		if err := r.waiter.try(ctx, s.store, tx, r.user); err != nil {
			return err
		}
		return r.holdReplies()
	}
	if m := r.multi; m != nil {
		r.w.Array(len(m.calls))
		m.deferred = m.deferred[:0]
	}
	for _, cl := range r.calls() {
		r.journal.begin(r, &cl)
		isStep := unread.run(r, &cl)
		switch {
		case isStep:
		case cl.data != nil:
			begin := len(r.w.Buf)
			_, err = s.store.Run(ctx, tx, r.user, cl.db, cl.data, cl.args, r.w)
			if err == nil {
				r.computed = s.store.Replies.Note(r.computed, tx, cl.db, cl.data, cl.args, r.w, begin)
				s.delegated.noteLong(&cl, r.w.Buf[begin:])
			}
		case cl.eval != nil:
			err = s.evaluate(ctx, tx, r.user, cl.eval, cl.args, cl.keys, r.w)
		case cl.usesData():
			err = s.publish(ctx, tx, r.user, cl.args, r.w)
		default:
			r.multi.deferred = append(r.multi.deferred, deferred{cl, len(r.w.Buf)})
		}
		if err == nil {
			err = r.holdReplies()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// guard turns a panic into an error, so that a bug in one command does not end all connections.
func (s *server) guard(fn func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			s.Log.Error("a Redis command has failed because of a bug; please report it", "panic", p, "stack", string(debug.Stack()))
			err = fmt.Errorf("internal error: %v", p)
		}
	}()
	return fn()
}

func mayHaveCommitted(err error) bool {
	return errors.Is(err, client.ErrOutcomeUnknown) || errors.Is(err, client.ErrInternal)
}

// isTemporary reports whether a transaction had no effect, and may succeed later.
func isTemporary(err error) bool {
	_, full := fullShard(err)
	return !full && !mayHaveCommitted(err) && slices.ContainsFunc([]error{
		client.ErrUnavailable, client.ErrConflict, client.ErrOverloaded, client.ErrDataLoss, client.ErrClosed,
		context.Canceled, context.DeadlineExceeded,
	}, func(kind error) bool { return errors.Is(err, kind) })
}

// errorReply returns the reply for an error of the SDK.
//
// It never uses a code such as TRYAGAIN, after which client libraries resend. They would resend the
// whole pipeline, although another part of it may have committed.
func errorReply(err error) string {
	switch _, full := fullShard(err); {
	case full:
		return "OOM command not allowed when a shard's memory is full: " + err.Error()
	case errors.Is(err, errShareUsed):
		return "OOM command not allowed when " + err.Error()
	case mayHaveCommitted(err):
		return "UNKNOWN the command may have taken effect: " + err.Error()
	case isTemporary(err):
		return "UNAVAILABLE the command had no effect: " + err.Error()
	}
	if full, ok := errors.AsType[*budget.Error](err); ok {
		return full.Error()
	}
	if e, ok := errors.AsType[*client.Error](err); ok && errors.Is(e, client.ErrTooLarge) && e.Cause != nil {
		return "ERR command exceeds maximum allowed size (" + e.Cause.Error() + ")"
	}
	return "ERR " + err.Error()
}
