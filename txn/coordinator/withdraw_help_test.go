package coordinator

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader"
	replicated "github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/topology"
	"github.com/anodekv/anode/txn/twopc"
)

// The parties of a story. Shards have their numbers.
const (
	shardA, shardB, shardC = 0, 1, 2
	owner, outsider        = 3, 4
)

// story follows one transaction over real leaders with disks. Messages take no time, unless the
// test delays them. A story panics if anybody can see both outcomes.
type story struct {
	now     wire.Time
	keys    topology.Map
	shards  [3]*storyShard
	clients map[int]*Coordinator
	queue   []message
	// delays chooses the messages that wait in delayed. sent has all messages.
	delays        func(message) bool
	delayed, sent []message
	token         uint64
	done          map[uint64]Completion

	// The transaction has these shards, and its caller this token.
	among  []int
	caller uint64
	id     txn.ID
	// committed and aborted say who has seen that outcome.
	committed, aborted string
}

type message struct {
	from, to int
	kind     wire.Kind
	body     []byte
}

func (m message) touches(party int) bool { return m.from == party || m.to == party }

func (m message) withdraws() bool {
	var r twopc.Resolve
	return m.kind == wire.KindResolve && twopc.ResolveBody.Decode(m.body, &r) == nil && r.Withdraw != twopc.Secret{}
}

func (m message) binds() bool {
	var q twopc.Inquiry
	return m.kind == wire.KindInquiry && twopc.InquiryBody.Decode(m.body, &q) == nil && q.Bind
}

type storyShard struct {
	*testShard
	log    []storyEntry
	onDisk int // entries
	hangs  bool
	full   bool // the log accepts nothing
	locked bool // by the transaction, at the last look
}

type storyEntry struct {
	time     txn.Timestamp
	commands [][]byte
}

var storyLeader = leader.Config{LockTimeout: wire.Second, SessionTimeout: 60 * wire.Second}

// newStory returns shards whose logs begin at a level without withdrawals, and a client that has a
// session at each.
func newStory() *story {
	s := &story{now: wire.Time(wire.Second), keys: topology.NewMap(3), clients: map[int]*Coordinator{}, done: map[uint64]Completion{}}
	for g := range s.shards {
		s.shards[g] = &storyShard{testShard: newEmptyShard(wire.ShardID(g), s.keys, storyLeader)}
		s.shards[g].Lead(s.now, 0)
		for _, level := range []wire.Level{feature.Withdraw - 1, feature.Newest} {
			s.shards[g].append(s.now, [][]byte{raiseTo(level)})
		}
	}
	for _, party := range []int{owner, outsider} {
		cfg := testConfig(uint64(party))
		cfg.Client, cfg.Map, cfg.Secret[1] = txn.ClientID(party), s.keys, byte(party)
		cfg.Replicas = func(wire.ShardID) int { return 1 }
		s.clients[party] = New(cfg)
	}
	s.write(owner, "first", shardA, shardB, shardC)
	s.pass(wire.Millisecond)
	return s
}

func (s *story) key(name string, shard int) []byte {
	for i := 0; ; i++ {
		if key := fmt.Append(nil, name, i); int(s.keys.Of(key)) == shard {
			return key
		}
	}
}

// call starts an operation of a client, and returns its token.
func (s *story) call(party int, start func(c *Coordinator, token uint64)) uint64 {
	s.token++
	start(s.clients[party], s.token)
	s.settle()
	return s.token
}

func (s *story) write(party int, name string, shards ...int) uint64 {
	var keys []string
	for _, g := range shards {
		keys = append(keys, string(s.key(name, g)))
	}
	return s.call(party, func(c *Coordinator, token uint64) { c.Commit(s.now, token, Commit{Work: putWork(keys...)}) })
}

// begin sends the transaction.
func (s *story) begin(shards ...int) {
	c := s.clients[owner]
	s.among, s.id, s.caller = shards, txn.ID{Client: owner, Seq: c.nextSeq}, s.token+1
	s.write(owner, "k", shards...)
}

// heat makes a shard vote last on the transaction.
func (s *story) heat(shard int) {
	hot, k := &s.clients[owner].hot, hashOf(s.key("k", shard))
	hot.cells = new([hotCells]keyHash)
	*hot.cell(k) = k
}

// await lets another client read the transaction's key at a shard.
func (s *story) await(shard int) uint64 {
	return s.call(outsider, func(c *Coordinator, token uint64) {
		c.Read(s.now, token, txn.KeyRead{Keys: [][]byte{s.key("k", shard)}, ReadOptions: txn.ReadOptions{Linearizable: true}})
	})
}

// leave ends the context of the transaction's caller, who then asks for the outcome.
func (s *story) leave() {
	s.clients[owner].Cancel(s.now, s.caller)
	s.caller = s.token + 1
	s.call(owner, func(c *Coordinator, token uint64) { c.Outcome(s.now, token, s.id) })
}

// delay replaces the choice of messages that wait. Those that it does not choose arrive now.
func (s *story) delay(which func(message) bool) {
	s.delays, s.queue, s.delayed = which, append(s.queue, s.delayed...), nil
	s.settle()
}

// lose is delay after the loss of the messages that have waited.
func (s *story) lose(which func(message) bool) {
	s.delayed = nil
	s.delay(which)
}

func (s *story) pass(d wire.Duration) {
	for end := s.now.Add(d); s.now < end; {
		s.now = min(end, s.now.Add(5*wire.Millisecond))
		for _, shard := range s.shards {
			shard.SetTime(s.now, txn.Timestamp(s.now))
			shard.Tick(s.now)
		}
		s.clients[owner].Tick(s.now)
		s.clients[outsider].Tick(s.now)
		s.settle()
	}
}

// settle delivers messages until there are none.
func (s *story) settle() {
	for s.collect(); len(s.queue) > 0; s.collect() {
		m := s.queue[0]
		s.queue = s.queue[1:]
		from := Target{Shard: wire.ShardID(m.from)}
		switch {
		case s.delays != nil && s.delays(m):
			s.delayed = append(s.delayed, m)
		case m.to >= owner:
			s.clients[m.to].Step(s.now, from, m.kind, m.body)
		case m.kind == wire.KindInquiry:
			s.shards[m.to].Inquiry(s.now, bankAddr(m.from, 1), m.body)
		case m.kind == wire.KindInquiryReply:
			s.shards[m.to].InquiryReply(s.now, from, m.body)
		case m.kind == wire.KindRollbackInquiry:
			s.shards[m.to].RollbackInquiry(s.now, bankAddr(m.from, 1), m.body)
		case m.kind == wire.KindRollbackReply:
			s.shards[m.to].RollbackReply(s.now, from, m.body)
		default:
			s.shards[m.to].Request(s.now, bankAddr(m.from, 1), m.kind, m.body)
		}
	}
}

func (s *story) send(from, to int, kind wire.Kind, body []byte) {
	m := message{from, to, kind, bytes.Clone(body)}
	s.queue, s.sent = append(s.queue, m), append(s.sent, m)
}

// collect lets all parties do what they have ready.
func (s *story) collect() {
	for _, party := range []int{owner, outsider} {
		r := s.clients[party].Ready()
		for _, m := range r.Send {
			s.send(party, int(m.To.Shard), m.Kind, m.Body)
		}
		for _, done := range r.Done {
			s.done[done.Token] = done
			if done.ID == s.id && (done.Result == ResultCommitted || done.Result == ResultConflict) {
				s.see(done.Result == ResultCommitted, fmt.Sprint("client ", party))
			}
		}
	}
	for g := range s.shards {
		for s.iterate(g) {
			s.look(g)
		}
	}
}

// iterate makes one iteration of a shard, and reports whether it has applied an entry.
func (s *story) iterate(g int) bool {
	shard := s.shards[g]
	if !shard.hangs {
		shard.onDisk = len(shard.log)
	}
	shard.SetDiskOp(shard.state.Applied() - wire.Op(len(shard.log)-shard.onDisk))
	r := shard.Ready()
	for _, a := range r.Replies {
		s.send(g, int(a.To.Addr().As4()[3]), a.Kind, a.Body)
	}
	for _, m := range r.Ask {
		s.send(g, int(m.To.Shard), m.Kind, m.Body)
	}
	shard.Confirmed(r.Confirm.Number)
	if shard.full {
		for _, command := range r.Propose {
			shard.NotProposed(command)
		}
	} else if len(r.Propose) > 0 {
		shard.append(s.now, r.Propose)
	}
	return len(r.Propose) > 0 || r.Confirm.Reads > 0
}

func (shard *storyShard) append(now wire.Time, commands [][]byte) {
	e := storyEntry{time: txn.Timestamp(now)}
	for _, c := range commands {
		e.commands = append(e.commands, bytes.Clone(c))
	}
	shard.log = append(shard.log, e)
	shard.apply(e.time, commands)
}

// look notes the outcome that a reader at a shard would see.
func (s *story) look(g int) {
	shard := s.shards[g]
	was := shard.locked
	shard.locked = s.locks(g)
	if found := shard.state.Value(s.key("k", g)).Found; found || was && !shard.locked {
		s.see(found, fmt.Sprint("shard ", g))
	}
	if shard.Alarms() > 0 {
		panic(fmt.Sprint("an alarm at shard ", g))
	}
}

func (s *story) see(committed bool, who string) {
	if committed {
		s.committed = who
	} else {
		s.aborted = who
	}
	if s.committed != "" && s.aborted != "" {
		panic(fmt.Sprintf("%s has seen a commit, and %s an abort", s.committed, s.aborted))
	}
}

func (s *story) locks(shard int) bool { return slices.Contains(s.shards[shard].state.Prepared(), s.id) }

// restart lets a shard begin a new generation with the first entries of its log.
func (s *story) restart(g, entries int, restore func(*replicated.State, wire.Op, [][]byte)) {
	fresh := newEmptyShard(wire.ShardID(g), s.keys, storyLeader)
	for _, e := range s.shards[g].log[:entries] {
		fresh.state.Apply(fresh.state.Applied()+1, e.time, e.commands, nil)
	}
	restore(fresh.state, wire.Generation(1).Base()+1, nil)
	fresh.Lead(s.now, 0)
	s.shards[g] = &storyShard{testShard: fresh}
	s.pass(10 * wire.Millisecond)
}

func (s *story) losePower(g int) { s.restart(g, s.shards[g].onDisk, (*replicated.State).RestoreCold) }

func (s *story) acceptLoss(g, entries int) { s.restart(g, entries, (*replicated.State).RestoreCopy) }

func (s *story) want(ok bool, otherwise string) {
	if !ok {
		panic(otherwise)
	}
}

// ends lets all messages arrive. The caller must get a result, and all shards must agree with it.
func (s *story) ends(want Result) {
	for _, shard := range s.shards {
		shard.hangs, shard.full = false, false
	}
	s.delay(nil)
	s.pass(3 * wire.Second)
	s.want(s.done[s.caller].Result == want, fmt.Sprintf("the caller gets %v, want %v", s.done[s.caller].Result, want))
	for _, g := range s.among {
		s.want(!s.locks(g), fmt.Sprintf("shard %d keeps its locks", g))
		s.want(s.shards[g].state.Value(s.key("k", g)).Found == (want == ResultCommitted), fmt.Sprintf("shard %d disagrees", g))
	}
	s.want(s.clients[owner].Unfinished() == 0, "the client never finishes")
}
