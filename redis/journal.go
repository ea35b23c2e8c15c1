package redis

import (
	"context"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/redis/internal/command"
	"github.com/anodekv/anode/redis/internal/encoding"
)

// journal records what a transaction reads and writes, for keyspace events and for clients that
// cache. While both are off there is none, and the methods of nil do nothing.
type journal struct {
	command.Effects
	s     *server
	began uint64 // the number of changes that tracking had seen
	// touches is in the order of the commands. It has the first taken keys of Written.
	touches []touch
	taken   int
	by      caller // of the present command
	waiter  *waiter
	// declared has the keys of the present script, until it calls a command that only reads.
	declared []string
}

// touch is a read or a write of a key. As in Redis, tracking does not tell databases apart.
type touch struct {
	name   string
	read   bool
	by     *tracker // nil unless it comes from a client of this server that tracks
	waiter *waiter  // of a blocking command
}

type journalKey struct{}

// newJournal returns a journal for requests that have not begun, or nil if nobody needs one.
func (s *server) newJournal(requests []*request, writes bool) *journal {
	e := command.Effects{Classes: command.EventClass(s.pubsub.events.collected.Load()), Origin: s.tracking.origin.Load()}
	needed := writes && (e.Classes != 0 || e.Origin != 0)
	for i := 0; e.Origin != 0 && !needed && i < len(requests); i++ {
		needed = requests[i].tracker() != nil
	}
	var j *journal
	if needed {
		j = &journal{Effects: e, s: s, began: s.tracking.changes.Load()}
	}
	for _, r := range requests {
		r.journal = j
	}
	return j
}

// tracker returns that of the request's client, if it tracks.
func (r *request) tracker() *tracker {
	if calls := r.calls(); len(calls) > 0 {
		return calls[0].caller.tracker
	}
	return nil
}

// record returns a function that records an attempt, and adds its note to the transaction.
func (j *journal) record(attempt func(context.Context, *client.Txn) error) func(context.Context, *client.Txn) error {
	if j == nil {
		return attempt
	}
	return func(ctx context.Context, tx *client.Txn) error {
		*j = journal{Effects: command.Effects{Classes: j.Classes, Origin: j.Origin}, s: j.s, began: j.began}
		if err := attempt(context.WithValue(j.Collect(ctx), journalKey{}, j), tx); err != nil {
			return err
		}
		return j.s.store.Note(ctx, tx, &j.Effects)
	}
}

// begin is called before each command of a request.
func (j *journal) begin(r *request, cl *call) {
	if j == nil || j.Origin == 0 {
		return
	}
	j.takeWrites()
	j.by, j.waiter, j.declared = cl.caller, r.waiter, nil
	if cl.eval != nil {
		j.declared = cl.keys
	} else if cl.data != nil && cl.flags()&command.Write == 0 {
		j.addReads(cl.keys)
	}
}

// trackScript is called before each command of a script. The client may cache the reply of the
// script under its declared keys or under those that it reads, so both are tracked.
func trackScript(ctx context.Context, cl *call) {
	if j, _ := ctx.Value(journalKey{}).(*journal); j != nil && j.by.caches && cl.flags()&command.Write == 0 {
		j.takeWrites()
		j.addReads(j.declared)
		j.addReads(cl.appendKeys(nil))
		j.declared = nil
	}
}

func (j *journal) addReads(keys []string) {
	for i := 0; j.by.caches && i < len(keys); i++ {
		name, _ := encoding.Name(keys[i])
		j.touches = append(j.touches, touch{name: name, read: true, by: j.by.tracker, waiter: j.waiter})
	}
}

func (j *journal) takeWrites() {
	for ; j.taken < len(j.Written); j.taken++ {
		name, _ := encoding.Name(j.Written[j.taken])
		j.touches = append(j.touches, touch{name: name, by: j.by.tracker})
	}
}

// finish tells tracking the outcome of the transaction, before its replies are sent.
func (j *journal) finish(requests []*request, err error) {
	if j == nil || j.Origin == 0 || err != nil && !mayHaveCommitted(err) {
		return
	}
	j.takeWrites()
	t := &j.s.tracking
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range requests {
		if k := r.tracker(); k != nil && (r.waiter == nil || err == nil && r.waiter.wait == nil) {
			k.hold(r.waiter != nil)
		}
	}
	if err != nil {
		t.distrustOrigin()
	}
	if j.Flushed {
		t.dropAll()
	} else {
		t.apply(j.touches, j.began, err == nil)
	}
}

// recordAlone records a command that runs outside a transaction. Call finish with its error.
func (s *server) recordAlone(ctx context.Context, cl call) (_ context.Context, finish func(error)) {
	requests := []*request{{single: [1]call{cl}}}
	j := s.newJournal(requests, cl.flags()&command.Write != 0)
	if j == nil || cl.flags()&command.Write == 0 {
		return ctx, func(error) {}
	}
	return j.Collect(ctx), func(err error) {
		if err != nil { // some of its transactions may have committed, and one may still commit
			j.Flushed, err = true, client.ErrOutcomeUnknown
		}
		j.finish(requests, err)
	}
}
