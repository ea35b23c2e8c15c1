package concurrency

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/occ"
	"github.com/anodekv/anode/txn/turn"
)

// TestScenarios plays testdata/scenarios; go test -rewrite writes their results. Requests have
// numbers, keys are letters, and a* is a prefix. The steps are:
//
//	submit|prepare N [r=KEYS] [w=KEYS] [turn=RANK] [stale] [early]
//	commit N, awaited N
//	read N r=KEYS [update]                  a read for update has the rank N
//	turn RANK [r=KEYS] [w=KEYS] [commit|moment|old], end RANK
//	due w=KEYS [old]                        old: a Sweep cannot spare keys
//	seal, apply                             an entry is complete; the first one is applied
//	pass DURATION
//
// A result has what happens, and then the queues. A Sweep deletes two keys.
func TestScenarios(t *testing.T) {
	datadriven.Walk(t, "testdata/scenarios", func(t *testing.T, path string) { datadriven.RunTest(t, path, newShard().step) })
}

// shard stands for a leader and its state.
type shard struct {
	*occ.Set
	m       *Manager
	now     wire.Time
	entries [][]*Command // the last one is open
	due     []txn.Write
	nonce   uint64
	out     strings.Builder
}

type readOf struct {
	keys  [][]byte
	after uint64
}

func newShard() *shard {
	s := &shard{Set: occ.NewSet(), now: wire.Time(wire.Second), entries: make([][]*Command, 1), nonce: 1000}
	s.m = New(s.now, s, Timeouts{Lock: 10 * wire.Millisecond, Read: 500 * wire.Millisecond, Silence: 250 * wire.Millisecond})
	return s
}

func (*shard) BlockedByOwn(txn.ID, *txn.Work) bool         { return false }
func (*shard) Clock() txn.Timestamp                        { return 0 }
func (s *shard) Vote(id txn.ID) (*txn.Work, txn.Timestamp) { return s.Work(id), 0 }

func (*shard) ReadsHold(w *txn.Work) bool {
	return !slices.ContainsFunc(w.Reads, func(r txn.Read) bool { return !r.Found })
}

func (s *shard) Sweepable(_ txn.Timestamp, stays func([]byte, bool) bool) (deletes []txn.Write, more bool) {
	for _, w := range s.due {
		if !stays(w.Key, s.Locked(w.Key)) {
			deletes = append(deletes, w)
		}
	}
	return deletes[:min(2, len(deletes))], len(deletes) > 2
}

func (s *shard) say(format string, args ...any) { fmt.Fprintf(&s.out, format+"\n", args...) }

func keysOf(d *datadriven.TestData, name string) (keys [][]byte, spans turn.Spans) {
	arg, _ := d.Arg(name)
	for key := range strings.FieldsFuncSeq(strings.Join(arg.Vals, ","), func(r rune) bool { return r == ',' }) {
		if prefix, ok := strings.CutSuffix(key, "*"); ok {
			spans = append(spans, turn.Prefix([]byte(prefix)))
		} else {
			keys, spans = append(keys, []byte(key)), append(spans, turn.Key([]byte(key)))
		}
	}
	return keys, spans
}

func (s *shard) step(t *testing.T, d *datadriven.TestData) string {
	var n uint64
	if s.out.Reset(); len(d.CmdArgs) > 0 {
		n, _ = strconv.ParseUint(d.CmdArgs[0].Key, 10, 64)
	}
	reads, stable := keysOf(d, "r")
	writes, written := keysOf(d, "w")
	c := &Command{ID: txn.ID{Client: 1, Seq: n}, Work: &txn.Work{}, Since: s.now, Patient: d.Cmd == "submit"}
	c.Nonce, c.Kind = n, map[string]wire.Kind{"submit": wire.KindSubmit, "prepare": wire.KindPrepare, "commit": wire.KindCommit}[d.Cmd]
	for _, key := range reads {
		c.Work.Reads = append(c.Work.Reads, txn.Read{Key: key, Found: !d.HasArg("stale")})
	}
	for _, key := range writes {
		c.Work.Writes = append(c.Work.Writes, txn.Write{Key: key})
	}
	switch d.Cmd {
	case "submit", "prepare":
		d.MaybeScanArgs(t, "turn", &c.Rank)
		if s.sequence(c); d.HasArg("early") {
			s.m.Promise(c)
		}
	case "commit":
		if s.log(c); s.m.Wanted(c.ID) {
			s.m.CommitLogged(c.ID)
		}
	case "awaited":
		s.m.AwaitedElsewhere(wire.Caller{}, n)
	case "read":
		s.read(n, reads, d.HasArg("update"))
	case "turn":
		p := &Turn{Rank: n, Purpose: turn.ForAttempt, Eager: !d.HasArg("old"), Keys: turn.Keys{Stable: stable, Written: written}}
		if d.HasArg("commit") {
			p.Purpose = turn.ForCommit
		} else if d.HasArg("moment") {
			p.Purpose = turn.ForTimestamp
		}
		s.nonce++
		p.Nonce = s.nonce
		s.m.Ask(s.now, p)
	case "end":
		s.m.End(s.m.Turn(n, 0))
	case "due":
		s.due = append(s.due, c.Work.Writes...)
		s.sweep()
	case "seal":
		s.seal()
	case "apply":
		s.apply()
	case "pass":
		by, err := time.ParseDuration(d.CmdArgs[0].Key)
		if err != nil {
			t.Fatal(err)
		}
		s.now = s.now.Add(wire.Duration(by))
		for w := s.m.Overdue(s.now); w != nil; w = s.m.Overdue(s.now) {
			if w.command != nil {
				s.sequence(w.command)
			} else {
				s.answer(w) // its client asks again
			}
		}
	default:
		t.Fatalf("%s: unknown step", d.Pos)
	}
	s.wake()
	s.showQueues()
	return s.out.String()
}

func (s *shard) log(c *Command) { s.entries[len(s.entries)-1] = append(s.entries[len(s.entries)-1], c) }

func (s *shard) sequence(c *Command) {
	verdict, key := s.m.Sequence(s.now, c)
	if verdict == Wait {
		s.m.Wait(&c.Waiter, Event{Cause: Key, Key: key})
		return
	}
	if c.BarredAt = key; verdict == GiveWay {
		s.say("%s gives way at %s", label(&c.Waiter), key)
	}
	s.log(c)
	if s.m.Logged(s.now, c, true); c.Urgent {
		s.say("the disks are asked for %s", label(&c.Waiter))
	}
}

func (s *shard) read(n uint64, keys [][]byte, update bool) {
	w := Waiter{Name: Name{Kind: wire.KindRead, Nonce: n}, Request: readOf{keys, s.m.Promised(keys, nil)}, Until: s.now.Add(s.m.Read)}
	if p, _ := s.m.Reservation(w.Name, n, keys); p != nil && update {
		p.Waiter = w
		s.m.Reserve(s.now, p)
	} else {
		s.answer(&w)
	}
}

func (s *shard) answer(w *Waiter) {
	r, isRead := w.Request.(readOf)
	e, waits := Event{Cause: Log, Value: r.after}, !s.m.IsApplied(r.after)
	if !isRead {
		e, waits = s.m.Begin(s.now, w.turn)
	} else if key, locked := s.m.LockedKey(0, r.keys...); locked {
		e, waits = Event{Cause: Key, Key: key}, true
	}
	switch {
	case waits:
		s.m.Wait(w, e)
	case isRead:
		s.say("%s is answered", label(w))
	case w.turn.Granted():
		s.say("%s begins", label(w))
	default:
		s.say("%s is not granted", label(w))
	}
}

func (s *shard) wake() {
	for w := s.m.Next(s.now); w != nil; w = s.m.Next(s.now) {
		if w.command != nil {
			s.sequence(w.command)
		} else {
			s.answer(w)
		}
	}
	if _, awaited, ok := s.m.NextSweep(); awaited && ok {
		s.sweep()
		s.wake()
	}
}

func (s *shard) sweep() {
	if work, _ := s.m.PlanSweep(s.now, 0); work != nil {
		c := &Command{Waiter: Waiter{Name: Name{Kind: wire.KindSweep}}, Work: work}
		s.log(c)
		s.m.Logged(s.now, c, false)
	}
}

func (s *shard) seal() {
	for _, c := range s.entries[len(s.entries)-1] {
		if c.Kind == wire.KindCommit {
			s.m.CommitSealed(c.ID)
		}
	}
	s.entries = append(s.entries, nil)
}

func (s *shard) apply() {
	if len(s.entries) == 1 {
		s.seal()
	}
	for _, c := range s.entries[0] {
		if c.Kind == wire.KindCommit {
			s.m.Released(c.ID, s.Unlock(c.ID))
			s.m.CommitEnded(c.ID)
			continue
		}
		lostAt, _ := s.Blocker(c.ID, c.Work)
		if !s.ReadsHold(c.Work) {
			lostAt = c.Work.Reads[0].Key
		}
		valid := lostAt == nil && c.BarredAt == nil
		switch {
		case !valid:
			s.say("%s fails; blocked: %v", label(&c.Waiter), c.Blocked)
		case c.locks():
			s.Lock(c.ID, c.Work)
		case c.Kind == wire.KindSweep:
			for _, w := range c.Work.Writes {
				s.say("%s expires", w.Key)
				s.due = slices.DeleteFunc(s.due, func(due txn.Write) bool { return string(due.Key) == string(w.Key) })
			}
		}
		s.m.Applied(s.now, c, valid, lostAt)
	}
	s.entries = s.entries[1:]
}

func label(w *Waiter) string {
	switch {
	case w.Kind == wire.KindSweep, w.turn != nil && expires(w.turn):
		return "sweep"
	case w.Kind == 0:
		return fmt.Sprint("turn ", w.turn.Rank)
	}
	return fmt.Sprint(strings.ToLower(w.Kind.String()), " ", w.Nonce)
}

func (s *shard) showQueues() {
	lines := map[string][]string{}
	add := func(title, item string) { lines[title] = append(lines[title], item) }
	for _, id := range s.IDs() {
		add("locks", fmt.Sprint("prepare ", id.Seq))
	}
	for _, entry := range s.entries {
		var all []string
		for _, c := range entry {
			all = append(all, label(&c.Waiter))
		}
		if len(all) > 0 {
			add("log", "["+strings.Join(all, ", ")+"]")
		}
	}
	for _, p := range s.m.turns.places {
		add(map[bool]string{false: "granted", true: "queued"}[p.queued], label(&p.Waiter))
	}
	for _, w := range s.m.For(Key) {
		add("waiting", fmt.Sprintf("%s for %s", label(w), w.Key))
	}
	for _, w := range s.m.For(Log) {
		add("waiting", label(w)+" for the log")
	}
	for _, title := range []string{"locks", "log", "granted", "queued", "waiting"} {
		if len(lines[title]) > 0 {
			s.say("  %s: %s", title, strings.Join(lines[title], ", "))
		}
	}
}
