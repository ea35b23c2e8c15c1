package leader

import (
	"fmt"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/concurrency"
	"github.com/anodekv/anode/txn/leader/times"
)

// turns is a shard whose keys a and b are contended.
type turns struct {
	*one
	seq   uint64
	wrong string // the first thing that went wrong
}

func newTurns(t *testing.T) *turns {
	o := &turns{one: newOne(t), seq: 1}
	o.now = wire.Time(times.MaxAge)
	o.contend("a")
	o.contend("b")
	return o
}

func (o *turns) contend(key string) {
	outdated := o.saw(key)
	o.run(writes(key))
	o.run(outdated, writes(key))
}

func (o *turns) run(work ...txn.Work) {
	o.seq++
	o.send(wire.KindSubmit, submit(o.seq, join(work...)))
	o.flush()
}

func (o *turns) update(keys ...string) { o.run(o.saw(keys...), writes(keys...)) }

func (o *turns) ask(nonce uint64, age wire.Duration, keys ...string) {
	m := txn.ReadRequest{Nonce: nonce, ForUpdate: true, Age: age}
	for _, key := range keys {
		m.Keys = append(m.Keys, []byte(key))
	}
	o.send(wire.KindRead, enc(&m))
}

// queue sends the reads 1 to n of a, and expects the answer to the first.
func (o *turns) queue(n uint64) {
	for i := range n {
		o.ask(i+1, 0, "a")
	}
	o.answered(1)
}

// sleep lets time pass. The leader gets only the ticks that it asks for.
func (o *turns) sleep(d wire.Duration) {
	end := o.now.Add(d)
	for at, ok := o.NextDeadline(); ok && at <= end; at, ok = o.NextDeadline() {
		o.now = max(o.now, at)
		o.Tick(o.now)
	}
	o.now = end
	o.takeReady()
}

// answered expects that these reads were answered since the last call.
func (o *turns) answered(want ...uint64) {
	var got []uint64
	for _, reply := range o.replies {
		var r txn.ReadReply
		if reply.Kind == wire.KindReadReply && txn.ReadReplyBody.Decode(reply.Body, &r) == nil {
			got = append(got, r.Nonce)
		}
	}
	o.replies = nil
	if !slices.Equal(got, want) && o.wrong == "" {
		o.wrong = fmt.Sprintf("the reads %v were answered, want %v", got, want)
	}
}

// turnScenarios are the rules of reservations, some with the mutant that leaves the rule out.
var turnScenarios = []struct {
	name, mutant string
	play         func(*turns)
}{
	{"the oldest transaction goes first", "age-ignored", func(o *turns) {
		o.queue(3)
		o.ask(4, wire.Second, "a")
		for _, next := range []uint64{4, 2, 3} {
			o.update("a")
			o.answered(next)
		}
	}},
	{"copies reserve nothing", "late-copy-reserves", func(o *turns) {
		o.queue(2)
		o.ask(2, 0, "a")
		o.update("a")
		o.update("a")
		o.ask(1, 0, "a")
		o.ask(3, 0, "a")
		o.answered(2, 1, 3)
	}},
	{"the oldest read gets all its keys", "oldest-overtaken", func(o *turns) {
		o.queue(1)
		o.ask(2, 0, "a", "b")
		o.ask(3, 0, "b")
		o.update("a")
		o.answered(2)
		o.update("a", "b")
		o.answered(3)
	}},
	{"a failed transaction frees only its own keys", "loser-frees-key", func(o *turns) {
		a, c := o.saw("a"), o.saw("c")
		o.update("a", "c")
		o.queue(3)
		o.run(a, writes("a"))
		o.answered()
		o.run(o.saw("a"), c, writes("a"))
		o.answered(2)
	}},
	{"callers that are gone delay the others once", "", func(o *turns) {
		o.queue(4)
		o.sleep(times.DefaultLockTimeout - 1)
		o.answered()
		o.sleep(1)
		o.answered(2, 3, 4)
	}},
	{"readers stop taking turns", "", func(o *turns) {
		o.queue(7)
		for range concurrency.MaxUnwritten {
			o.run(o.saw("a"), writes("c"))
		}
		o.answered(2, 3, 4, 5, 6, 7)
	}},
	{"writes and other reads do not wait", "", func(o *turns) {
		o.queue(1)
		o.send(wire.KindRead, enc(&txn.ReadRequest{Nonce: 2, Keys: [][]byte{[]byte("a")}}))
		o.answered(2)
		reserved := o.saw("a")
		o.want(o.status(wire.KindSubmit, submit(100, writes("a"))), txn.StatusCommitted, "a write")
		o.want(o.status(wire.KindSubmit, submit(101, join(reserved, writes("a")))), txn.StatusNo, "the holder")
	}},
	{"a key does not stay contended", "", func(o *turns) {
		o.now = o.now.Add(times.ContendedTime)
		o.Tick(o.now)
		o.ask(1, 0, "a")
		o.ask(2, 0, "a")
		o.answered(1, 2)
	}},
	{"the queue and the wait are bounded", "", func(o *turns) {
		o.queue(concurrency.MaxTurns)
		o.ask(5000, 0, "a")
		o.answered(5000)
		for range 2 * times.MaxQueueTime / times.DefaultLockTimeout {
			o.sleep(times.DefaultLockTimeout / 2)
			o.update("a")
		}
		if o.waits() > 0 {
			o.wrong = "reads still wait"
		}
	}},
	{"the wait for a lock begins after the queue", "", func(o *turns) {
		const ahead = uint64(2*times.DefaultReadTimeout/times.DefaultLockTimeout) + 2
		o.queue(ahead + 1)
		for next := uint64(2); next <= ahead; next++ {
			o.sleep(times.DefaultLockTimeout / 2)
			o.update("a")
			o.answered(next)
		}
		o.send(wire.KindPrepare, prepare(1000, join(o.saw("a"), writes("a"))))
		o.flush()
		o.sleep(times.DefaultLockTimeout / 2)
		o.send(wire.KindCommit, commit(1000))
		o.flush()
		o.answered(ahead + 1)
	}},
	{"the queue ends with the term", "", func(o *turns) {
		o.queue(2)
		o.Follow(4)
		o.takeReady()
		if len(o.replies) != 1 || o.refusal(o.replies[0]).Nonce != 2 || o.waits() > 0 {
			o.wrong = "the read was not refused"
		}
	}},
}

func playTurns(t *testing.T, play func(*turns)) string {
	o := newTurns(t)
	play(o)
	return o.wrong
}

func TestReservations(t *testing.T) {
	for _, s := range turnScenarios {
		if wrong := playTurns(t, s.play); wrong != "" {
			t.Errorf("%s (%s): %s", s.name, s.mutant, wrong)
		}
	}
}
