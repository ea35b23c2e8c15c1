package engine_test

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn"
)

const (
	minute = 60 * wire.Second
	year   = 365 * 24 * 60 * minute
	ttl    = 5 * wire.Second
)

// clocked is a shard whose wall clocks a test sets.
type clocked struct {
	*shard
	clients txn.ClientID
	written map[string]wire.Time
	askedAt wire.Time // of the last request
	wrong   string    // the first key that expired at a wrong time
}

func newClocked(tb testing.TB) *clocked {
	c := &clocked{shard: newShard(tb, bothKeys), written: map[string]wire.Time{}}
	c.leader()
	c.run(wire.Second)
	return c
}

// set makes the wall clocks of some members wrong by an amount, and the others right.
func (c *clocked) set(by wire.Duration, members ...int) {
	c.skew = [3]wire.Duration{}
	for _, r := range members {
		c.skew[r] = by
	}
}

// request sends a request to the leader, with a proof of the address by its clock.
func (c *clocked) request(kind wire.Kind, body []byte) []byte {
	c.proofSkew = c.skew[c.indexOf(c.leader())]
	c.askedAt = c.now
	return c.ask(kind, body).Body
}

func (c *clocked) write(w txn.Write) txn.Timestamp {
	c.tb.Helper()
	c.clients++
	var s txn.SessionReply
	if err := txn.SessionReplyBody.Decode(c.request(wire.KindOpenSession, wire.AppendValue(nil, &txn.OpenSession{Client: c.clients, First: 1})), &s); err != nil {
		c.tb.Fatal(err)
	}
	var r txn.TxnReply
	submit := &txn.Submit{ID: txn.ID{Client: c.clients, Seq: 1}, Session: s.Session, Work: txn.Work{Writes: []txn.Write{w}}}
	if err := txn.TxnReplyBody.Decode(c.request(wire.KindSubmit, txn.SubmitBody.Append(nil, submit)), &r); err != nil || r.Status != txn.StatusCommitted {
		c.tb.Fatalf("%+v, %v", r, err)
	}
	return r.Time
}

// lock writes a key with a time to live.
func (c *clocked) lock(key string) txn.Timestamp {
	time := c.write(txn.Write{Key: []byte(key), Value: []byte("1"), Expiry: txn.TTL(ttl)})
	c.written[key] = c.now
	return time
}

// pass lets time pass, and checks that each key lives for its time, and reports what is left of it.
func (c *clocked) pass(d wire.Duration) {
	const precision = 200 * wire.Millisecond
	for end := c.now.Add(d); c.now < end; {
		c.run(precision)
		e := c.leader().engine
		for key, at := range c.written {
			v, left := e.Participant().Value([]byte(key)), ttl-c.now.Sub(at)
			reported := wire.Duration(int64(v.Expires) - e.Wall())
			if c.wrong == "" && (left > 10*iteration && !v.Found || v.Found && (left < -precision || max(reported-left, left-reported) > precision)) {
				c.wrong = fmt.Sprintf("%q has %d ms left: it exists: %v, with %d ms", key, left/wire.Millisecond, v.Found, reported/wire.Millisecond)
			}
		}
	}
}

// restart restarts a member, which copies the state from the others.
func (c *clocked) restart(m *member) {
	r := c.indexOf(m)
	c.members[r] = c.boot(wire.ReplicaID(r), m.disk, replica.UserSpace{})
}

// aroundAStep writes keys before, during and after a time with wrong clocks. between is called
// together with each step. It returns what went wrong.
func aroundAStep(tb testing.TB, by wire.Duration, wrong []int, between func(*clocked)) string {
	c := newClocked(tb)
	times := []txn.Timestamp{c.lock("before")}
	c.pass(wire.Second)
	c.set(by, wrong...)
	between(c)
	c.pass(wire.Second)
	times = append(times, c.lock("during"))
	c.pass(wire.Second)
	c.set(0)
	between(c)
	c.pass(wire.Second)
	times = append(times, c.lock("after"))
	c.pass(ttl + wire.Second)
	if times[0] >= times[1] || times[1] >= times[2] {
		return fmt.Sprintf("commit times %d", times)
	}
	for _, m := range c.members {
		if m.engine.Hash() != c.leader().engine.Hash() {
			return "the replicas differ"
		}
		if _, ahead := m.engine.ClockAhead(c.now); (ahead > 0) != (by > 0 && len(wrong) > 1) {
			return fmt.Sprintf("%v: the clock is ahead by %d", m.addr, ahead)
		}
	}
	return c.wrong
}

func nothing(*clocked) {}

func restartLeader(c *clocked) { c.restart(c.leader()) }

func TestATimeToLiveIsRealTime(t *testing.T) {
	for _, by := range []wire.Duration{10 * minute, 8 * 60 * minute, 3 * year, -10 * minute} {
		for _, wrong := range [][]int{{0}, {0, 1}, {1, 2}, {0, 1, 2}} {
			if why := aroundAStep(t, by, wrong, nothing); why != "" {
				t.Errorf("clocks %v wrong by %d s: %s", wrong, by/wire.Second, why)
			}
		}
	}
}

// No leader sees the steps, because they happen during elections.
func TestATimeToLiveOutlastsTheLeader(t *testing.T) {
	for _, by := range []wire.Duration{10 * minute, -10 * minute} {
		if why := aroundAStep(t, by, []int{0, 1, 2}, restartLeader); why != "" {
			t.Errorf("clocks wrong by %d s: %s", by/wire.Second, why)
		}
	}
}

// mergesAnOldProposal lets a new leader merge a proposal that seems much older than the log.
func mergesAnOldProposal(tb testing.TB) string {
	c := newClocked(tb)
	c.lock("before")
	var s txn.SessionReply
	if err := txn.SessionReplyBody.Decode(c.request(wire.KindOpenSession, wire.AppendValue(nil, &txn.OpenSession{Client: 2, First: 1})), &s); err != nil {
		tb.Fatal(err)
	}
	c.pass(wire.Second)
	leader, proposal := c.leader(), c.proposal(s.Session)
	c.set(-10*minute, 0, 1, 2)
	c.proofSkew = -10 * minute
	for _, m := range c.members {
		if m != leader {
			c.step(m) // it reads its clock
			c.step(m, c.datagram(clientAddr, c.client(wire.KindPropose, proposal.Append(nil)), c.keys.Client))
		}
	}
	c.set(0)
	c.restart(leader)
	c.pass(ttl)
	if merged := c.leader().engine.State().Merged; merged != 1 {
		tb.Fatalf("the new leader has merged %d proposals", merged)
	}
	if _, shift := c.leader().engine.Participant().Steady(); shift != 0 {
		return fmt.Sprintf("the log has a step of %d s", wire.Duration(shift)/wire.Second)
	}
	return c.wrong
}

func TestAnOldProposalIsNoStep(t *testing.T) {
	if why := mergesAnOldProposal(t); why != "" {
		t.Error(why)
	}
}

// keptByWrites changes keys with a time to live while the clocks are ahead.
func keptByWrites(tb testing.TB) string {
	c := newClocked(tb)
	c.lock("added")
	c.lock("rewritten")
	c.lock("raced")
	read := func(key string) txn.Expiry {
		return txn.Expiry(c.leader().engine.Participant().Value([]byte(key)).Expires)
	}
	before := read("raced")
	c.set(10*minute, 0, 1, 2)
	c.pass(wire.Second)
	c.write(txn.Write{Key: []byte("added"), Value: []byte("1"), Op: txn.OpAppend})
	c.write(txn.Write{Key: []byte("rewritten"), Expiry: read("rewritten")})
	c.write(txn.Write{Key: []byte("raced"), Expiry: before})
	c.set(0)
	c.pass(ttl)
	return c.wrong
}

func TestWritesThatKeepTheExpiryKeepTheTimeToLive(t *testing.T) {
	if why := keptByWrites(t); why != "" {
		t.Error(why)
	}
}

func TestAnExpiryAtATimeOfDayIgnoresSteps(t *testing.T) {
	c := newClocked(t)
	c.set(-10*minute, 0, 1, 2)
	c.run(wire.Second)
	at := txn.Timestamp(c.instant().Wall) + txn.Timestamp(ttl)
	c.write(txn.Write{Key: []byte("k"), Expiry: txn.Expiry(at)})
	c.written["k"] = c.now
	c.set(0)
	if c.pass(ttl + wire.Second); c.wrong != "" {
		t.Error(c.wrong)
	}
}
