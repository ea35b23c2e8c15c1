package sim

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/internal/txn/share"
	"github.com/anodekv/anode/internal/txn/short"
	"github.com/anodekv/anode/internal/txn/slots"
	"github.com/anodekv/anode/paxos/transport"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc/coordinator"
)

// process is a client process: a coordinator, its port, and its callers.
type process struct {
	s       *simulation
	callers []*client
	port    *port
	clock   clock
	layout  layout
	login   login
	merged  []txn.ID // see noteMerged
	coord   *share.Coordinator
	name    txn.ClientID // of coord
	shared  share.Stats  // that the situations have
	token   uint64
	wait    map[uint64]func(coordinator.Completion)
	planned bool
	inbox   []transport.Datagram
	out     *transport.Outbox
	torn    int // if not 0, the process crashes before it sends this many more requests
	// tickEvery is the time between two turns without messages.
	tickEvery wire.Duration
}

// client is a caller in a process. Its script is a chain of callbacks that runs one transaction at
// a time.
type client struct {
	*process
	id      int
	busy    bool
	attempt *attempt // in progress, or nil
	update  *update  // of which the attempt is a run, or nil
	rests   int      // counts the pauses that were cut short
	written int      // makes values unique
	proof   proof
	// inCrowd means that it works in bursts, and has left transactions in the present one.
	inCrowd bool
	left    int
}

// datagramBytes is the size of the datagrams of clients.
const datagramBytes = 1400

// endEvery is how often a client closes its sessions, in transactions.
const endEvery = 8

func newClient(s *simulation, id int) *client {
	c := &client{process: &process{s: s, clock: s.c.drawClock(), tickEvery: 2 * wire.Millisecond}, id: id}
	c.callers, c.out = []*client{c}, transport.NewOutbox(datagramBytes)
	addr := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 1, byte(id + 1)}), 9000)
	c.port = &port{addr: addr, host: len(s.c.hosts) + id, receive: c.receive}
	s.c.net.ports[addr] = c.port
	if links := s.c.net.narrow; links != nil {
		links.equip(c.port, true, func() bool { return true })
	}
	c.open()
	c.newCoordinator()
	c.tick()
	return c
}

func (c *client) now() wire.Time { return c.clock.read(c.s.w.now).Now }

func (c *client) tick() {
	c.restartIfOutdated()
	c.keepLoggedIn()
	c.plan()
	if c.s.c.plan.Moves && c.s.stopping && !c.working() { // the last moves can take seconds
		c.s.w.after(10*c.tickEvery, c.tick)
		return
	}
	c.s.w.after(c.tickEvery, c.tick)
}

func (c *client) receive(d transport.Datagram) {
	if len(c.inbox) < inboxLimit {
		c.inbox = append(c.inbox, d)
	}
	c.plan()
}

func (c *client) plan() {
	if c.planned {
		return
	}
	c.planned = true
	c.s.w.after(c.s.w.between(2*wire.Microsecond, 20*wire.Microsecond), func() {
		c.planned = false
		c.turn()
	})
}

// turn does what the SDK's loop does: receive, tick, complete calls, send.
func (c *client) turn() {
	defer func() {
		if p := recover(); p != nil {
			c.s.w.fail("client %d panics: %v", c.id, p)
		}
	}()
	for _, d := range c.inbox {
		c.login.each(d.Data, func(f wire.Frame) {
			if c.s.nemesis.deposal.hides(c, d.Addr, &f) {
				return
			}
			c.countDenial(&f)
			from := coordinator.Target{Group: f.Group, Replica: f.Sender}
			if c.layout.follows {
				c.coord.Saw(c.now(), f.Group, f.View)
			} else if int(f.Sender) >= c.layout.replicas(f.Group) {
				return
			}
			c.coord.Proved(c.now(), from, f.Kind, f.Chosen)
			c.coord.Step(c.now(), from, f.Kind, f.Body)
		})
	}
	c.inbox = nil
	c.coord.Tick(c.now())
	c.checkEarly()
	c.flush()
	c.countShared()
}

func (c *client) due() bool {
	at, ok := c.coord.NextDeadline()
	return ok && at <= c.now()
}

func (c *client) flush() {
	dead := false
	for !dead {
		if c.due() { // a call has arrived, or is free to go
			c.coord.Tick(c.now())
		}
		r := c.coord.Ready()
		if r.AskDirectory && c.layout.follows {
			c.askDirectory()
		}
		if len(r.Done)+len(r.Send) == 0 && !c.due() {
			break
		}
		for _, m := range r.Send {
			if dead = c.crashesNow(); dead {
				break
			}
			if int(m.To.Replica) >= c.layout.replicas(m.To.Group) || !c.layout.addrs[m.To.Group][m.To.Replica].IsValid() {
				continue // the group has become smaller, or the node has no address
			}
			if ch := c.s.c.changes; ch != nil && !c.layout.follows && c.layout.differs(&ch.present, m.To.Group) {
				c.s.c.situations[clientOutdated]++
			}
			c.s.stranger.overhear(&m)
			c.s.nemesis.deposal.sent(c, &m)
			c.noteMerged(&m)
			f := wire.Frame{Header: wire.Header{Kind: m.Kind, Cluster: c.s.c.clusterID(), Group: m.To.Group, View: m.View, Chosen: m.Proof, Sender: wire.ClientSender}, Body: m.Body}
			if err := c.login.put(c.out, c.layout.addrs[m.To.Group][m.To.Replica], &f); err != nil {
				c.s.w.fail("client %d: %v", c.id, err)
			}
		}
		for _, done := range r.Done {
			if dead {
				break // the process crashes before it can report the result
			}
			then := c.wait[done.Token]
			delete(c.wait, done.Token)
			then(done)
		}
	}
	if err := c.out.Flush(sender{c.s.c.net, c.port}); err != nil {
		c.s.w.fail("client %d: %v", c.id, err)
	}
	if dead {
		c.s.c.situations[diedSending]++
		c.crash()
	}
}

// await registers the callback of a call, and cancels the call after some time, as a caller's
// context does.
func (c *client) await(then func(coordinator.Completion)) uint64 {
	c.token++
	token := c.token
	c.wait[token] = then
	if !c.s.healed {
		patience := c.s.w.between(300*wire.Millisecond, 3*wire.Second)
		if c.inCrowd && c.s.w.chance(impatientShare) {
			patience = c.s.w.between(0, impatience)
		}
		c.s.w.after(patience, func() {
			if c.wait[token] != nil {
				c.coord.Cancel(c.now(), token)
				c.plan()
			}
		})
	}
	return token
}

// attempt is a transaction in progress, like the SDK's Txn.
type attempt struct {
	c     *client
	txn   check.Txn
	reads []txn.Read
	write []txn.Write
	sent  bool // the commit was requested
	// id is that of the commit. It has no sequence number until the caller gets an answer.
	id txn.ID
	// scanned has the scanned ranges by group.
	scanned []coordinator.Part
	value   map[string]check.Value
	adds    bool // to the sums
	// forbidden is not empty if the transaction has seen a broken invariant. It must not commit
	// then.
	forbidden string
	// consistent is what the coordinator has said about the last read.
	consistent bool
	// span is common to all its reads of keys.
	span short.Span
	// entry is that of the ledger, or nil.
	entry *entry
	// layout is that of its reads, and later that of its commit.
	layout *slots.Layout
}

func (c *client) begin() *attempt {
	c.busy = true
	c.attempt = &attempt{c: c, txn: check.Txn{Client: c.id, Start: int64(c.s.w.now)}, value: map[string]check.Value{}}
	c.attempt.layout, c.attempt.span = c.coord.Layout(), short.Always()
	if c.update.moment() != 0 {
		c.attempt.txn.Start = int64(c.update.heldSince)
	}
	return c.attempt
}

// read reads keys and then calls then. If the read fails, the transaction ends without effect.
func (a *attempt) read(linearizable bool, then func(), keys ...string) {
	raw := bytesOf(keys)
	token := a.c.awaitChecked(call{callRead, a.c.reading(raw), linearizable}, func(done coordinator.Completion) {
		if done.Result == coordinator.ResultMoved && a.c.layout.follows && len(a.reads)+len(a.scanned) == 0 {
			a.layout = a.c.coord.Layout()
			a.read(linearizable, then, keys...)
			return
		}
		if a.c.update.note(&done); done.Result != coordinator.ResultValues {
			a.end(check.Aborted)
			return
		}
		for i, v := range done.Values {
			a.reads = append(a.reads, txn.Read{Key: raw[i], Found: v.Found, At: v.At})
			// Only lists begin with a space, if somebody has appended to them unread.
			value := check.Value{Present: v.Found, Data: strings.TrimPrefix(string(v.Value), " ")}
			a.value[keys[i]] = value
			if v.Found && isExpiring(raw[i]) {
				a.c.s.c.expectExpiry(raw[i], v.Value, v.Expires, 0)
			}
			if recorded(keys[i]) {
				a.txn.Ops = append(a.txn.Ops, check.Read(keys[i], value))
			}
		}
		a.consistent, a.span = done.Consistent, a.span.And(done.Span)
		then()
	})
	if u := a.c.update; u.moment() != 0 {
		a.c.coord.ReadAt(a.c.now(), token, raw, u.held, false)
	} else if linearizable || len(a.reads)+len(a.scanned) > 0 || u != nil && u.inTurn {
		a.c.calls().Read(a.c.now(), token, raw, linearizable)
	} else if a.c.inCrowd { // a first attempt, whose read can be shared
		a.c.calls().ReadForUpdate(a.c.now(), token, raw, 0)
	} else { // these clients do not retry, so they make up an age
		a.c.calls().ReadForUpdate(a.c.now(), token, raw, wire.Duration(token%8)*wire.Millisecond)
	}
	a.c.plan()
}

func (a *attempt) put(key, value string) {
	a.write = append(a.write, txn.Write{Key: []byte(key), Value: []byte(value)})
	a.txn.Ops = append(a.txn.Ops, check.Write(key, value))
}

func (a *attempt) delete(key string) {
	a.write = append(a.write, txn.Write{Key: []byte(key), Delete: true})
	a.txn.Ops = append(a.txn.Ops, check.Delete(key))
	a.c.s.c.deleted[key] = true
}

// append appends a token to the list at a key that was read.
func (a *attempt) append(key, token string) {
	value := token
	if v := a.value[key]; v.Present {
		value = v.Data + " " + token
	}
	a.write = append(a.write, txn.Write{Key: []byte(key), Value: []byte(value)})
	a.txn.Ops = append(a.txn.Ops, check.Append(key, token))
}

// commit commits the transaction.
func (a *attempt) commit() {
	if u := a.c.update; u != nil {
		u.commit(a)
	} else {
		a.send()
	}
}

func (a *attempt) send() {
	if !a.renewLayout() {
		a.c.update.note(&coordinator.Completion{Result: coordinator.ResultMoved})
		a.end(check.Aborted)
		return
	}
	token := a.c.awaitChecked(a.committing(), func(done coordinator.Completion) {
		a.id = done.ID
		a.c.update.note(&done)
		if a.checkConflict(&done); a.c.update.resend(a, &done) {
			return
		}
		switch done.Result {
		case coordinator.ResultCommitted:
			a.countMerged(&done)
			if len(a.write) > 0 && done.Time == 0 { // the logs have not answered
				a.c.s.c.situations[earlyCommit]++
			}
			a.c.s.watcher.expectPart(&done, slices.Concat(a.write, a.entry.receipts()))
			if work := (txn.Work{Writes: a.write}); work.HasOperations() {
				a.c.operated(a, &done)
			} else {
				a.c.committed(a, done.Time)
			}
			a.c.s.c.recordExpiring(a, done.Time)
			a.end(check.Committed)
		case coordinator.ResultUnknown:
			a.endUnknown(done.ID)
		case coordinator.ResultMismatch:
			a.c.s.w.fail("client %d: an ID was used twice: %v", a.c.id, done.Cause)
		default:
			a.end(check.Aborted)
		}
	})
	a.sent, a.id = true, txn.ID{Client: a.c.name}
	if a.c.id%2 == 1 && !a.c.inCrowd && len(a.write) > 1 {
		a.readBeside(besideReads)
	}
	a.c.planCrash()
	if work := (txn.Work{Reads: a.reads, Writes: a.withReceipts()}); a.c.update != nil && a.c.update.inTurn {
		a.c.coord.CommitInTurn(a.c.now(), token, work, a.scanned, false, a.c.update.turn.Rank)
	} else if a.adds && a.c.inCrowd && share.FitsCounter(&work, sums[0]) {
		a.c.coord.CommitAtCounter(a.c.now(), token, work, sums[0], uint64(a.c.s.w.now))
	} else if len(a.scanned) > 0 {
		a.c.coord.CommitScanned(a.c.now(), token, work, a.scanned)
	} else {
		a.c.calls().Commit(a.c.now(), token, work)
	}
	a.c.plan()
}

// end records the transaction and schedules the next one.
func (a *attempt) end(outcome check.Outcome) {
	if a.forbidden != "" && outcome == check.Committed && !a.c.s.torn {
		a.c.s.w.fail("client %d: write skew: %s committed", a.c.id, a.forbidden)
	}
	a.txn.End, a.txn.Outcome = int64(a.c.s.w.now), outcome
	if a.adds {
		a.c.s.sums.count(outcome)
	}
	if e := a.entry; e != nil {
		e.end, e.outcome, e.index = a.c.s.w.now, outcome, len(a.c.s.history)
	}
	a.c.s.layouts[len(a.c.s.history)], a.c.s.ids[len(a.c.s.history)] = a.layout, a.id
	a.c.s.history = append(a.c.s.history, a.txn)
	a.c.s.report.count(outcome)
	if u := a.c.update; u != nil {
		u.ended(a, outcome)
	} else {
		a.c.done()
	}
}

// done schedules the client's next transaction.
func (c *client) done() {
	c.busy, c.attempt = false, nil
	if c.inCrowd {
		c.s.w.after(c.s.w.between(0, 10*wire.Microsecond), c.nextOfBurst)
		return
	}
	if c.token%uint64(endEvery*len(c.callers)) == 0 { // like a program that opens a new client for a few transactions
		c.coord.End(c.now())
		c.plan()
	}
	pause := 12 * wire.Millisecond
	if c.s.w.now > wire.Time(c.s.plan().Faults) {
		// The run is extended, because there were too few faults. Some plans have logs so short
		// that replicas cannot recover under full load, and hosts that recover delay the next
		// fault.
		pause *= 10
	}
	rests := c.rests
	c.s.w.after(c.s.w.between(0, pause+c.s.lull), func() {
		if rests == c.rests {
			c.next()
		}
	})
}

func (c *client) unique() string {
	c.written++
	value := fmt.Sprintf("c%d-%d", c.id, c.written)
	if a := c.s.c.access; a != nil {
		a.admin.born[value] = c.s.w.now
	}
	return value
}
