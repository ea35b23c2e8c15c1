package coordinator

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader"
	"github.com/anodekv/anode/txn/topology"
)

const (
	bankShards   = 3
	bankAccounts = 6
	bankOpening  = 100
	bankReplicas = 3
)

// bank tests coordinators and shards together. Clients move money between accounts, over a network
// that loses, duplicates, delays and reorders packets. Each shard has one state, to which every
// proposal is applied at once. The view decides under which of three replica IDs it answers.
//
//	client 0 ─┐                    ┌─ shard 0 (replica view mod 3) ─┐
//	client 1 ─┼─ loss, copies, ... ┼─ shard 1 ──────────────────────┼─ the same
//	client 2 ─┘                    └─ shard 2 ──────────────────────┘
//
// Clients crash, and others with new IDs take their place.
type bank struct {
	t       checker
	rand    *rand.Rand
	now     wire.Time
	keys    topology.Map
	shards  [bankShards]*bankShard
	clients []*bankClient
	packets []packet
	healed  bool
	trouble uint64 // chance of a fault, in percent
	// sessions is the session timeout. It is longer than any packet is delayed, or than a run
	// takes.
	sessions wire.Duration
	started  int
	// abandoned are the unfinished transactions of crashed clients.
	abandoned []abandonedTxn
	// lookedUp counts their outcomes: committed, aborted, forgotten.
	lookedUp [3]int
	// ended counts how often a client has ended its sessions.
	ended int
	// attacker says that somebody reads packets and forges outcomes.
	attacker bool
	// loses, if set, chooses further packets that never arrive.
	loses func(*packet) bool
}

type abandonedTxn struct {
	id     txn.ID
	client int
}

type bankShard struct {
	*testShard
	view wire.View
}

// packet is a datagram on its way to a shard, or back to the sender.
type packet struct {
	due    wire.Time
	target Target
	asker  wire.Addr
	back   bool
	kind   wire.Kind
	body   []byte
}

// bankAddr returns the address of a client. Each incarnation has its own.
func bankAddr(index, incarnation int) wire.Addr {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(index)}), uint16(incarnation))
}

// shardAddr returns the address of a replica.
func shardAddr(t Target) wire.Addr {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 1, byte(t.Shard)}), uint16(t.Replica))
}

func account(i int) []byte { return fmt.Appendf(nil, "account/%d", i) }

// checker is the part of testing.T that a bank needs.
type checker interface {
	Errorf(string, ...any)
	Fatalf(string, ...any)
}

func newBank(t checker, seed, trouble uint64, clients int) *bank {
	b := &bank{
		t: t, rand: rand.New(rand.NewPCG(seed, 0)),
		keys: topology.NewMap(bankShards), trouble: trouble, attacker: seed%4 == 1,
	}
	b.open([]wire.Duration{300 * wire.Millisecond, 3 * wire.Second}[b.rand.IntN(2)], clients)
	return b
}

// open gives the bank new shards with a session timeout, and further clients.
func (b *bank) open(sessions wire.Duration, clients int) {
	b.sessions = sessions
	for g := range b.shards {
		p := newTestShard(wire.ShardID(g), b.keys, leader.Config{
			SessionTimeout: b.sessions, Replicas: func(wire.ShardID) int { return bankReplicas },
		})
		p.Lead(b.now, 0)
		b.shards[g] = &bankShard{p, 0}
	}
	for i := range clients {
		b.clients = append(b.clients, b.newClient(i))
	}
}

func (b *bank) fault() bool { return !b.healed && b.rand.Uint64N(100) < b.trouble }

// put sends a packet.
func (b *bank) put(p packet) {
	b.forge(&p)
	copies := 1
	if b.fault() {
		copies = b.rand.IntN(3)
	}
	for range copies {
		p.due = b.now.Add(wire.Duration(b.rand.Int64N(int64(wire.Millisecond))))
		if b.fault() {
			p.due = p.due.Add(wire.Duration(b.rand.Int64N(int64(200 * wire.Millisecond))))
		}
		b.packets = append(b.packets, p)
	}
}

// step advances the time to the next event.
func (b *bank) step() {
	next := b.now.Add(5 * wire.Millisecond)
	for _, p := range b.packets {
		next = min(next, p.due)
	}
	b.now = max(b.now, next)
	b.deliver()
	if b.fault() && b.rand.IntN(20) == 0 {
		b.election()
	}
	for _, s := range b.shards {
		s.Tick(b.now)
		b.log(s)
	}
	for _, s := range b.clients {
		s.c.Tick(b.now)
		s.turn()
	}
}

func (b *bank) deliver() {
	var due []packet
	b.packets = slices.DeleteFunc(b.packets, func(p packet) bool {
		if p.due <= b.now {
			due = append(due, p)
			return true
		}
		return false
	})
	for _, p := range due {
		switch {
		case b.loses != nil && b.loses(&p):
		case !p.back:
			b.arrive(p)
		case p.asker.Addr().As4()[2] == 1:
			s := b.shards[p.asker.Addr().As4()[3]]
			s.InquiryReply(b.now, p.target, p.body)
			b.log(s)
		default:
			if s := b.clients[p.asker.Addr().As4()[3]]; int(p.asker.Port()) == s.incarnation {
				s.c.Step(b.now, p.target, p.kind, p.body)
				s.turn()
			}
		}
	}
}

// arrive delivers a request to a replica. Followers refuse it.
func (b *bank) arrive(p packet) {
	s := b.shards[p.target.Shard]
	if p.target.Replica != s.leader() {
		b.notHere(p, s.view)
		return
	}
	s.take(b.now, &p)
	b.log(s)
}

func (s *bankShard) take(now wire.Time, p *packet) {
	if p.kind == wire.KindInquiry {
		s.Inquiry(now, p.asker, p.body)
	} else {
		s.Request(now, p.asker, p.kind, p.body)
	}
}

func (s *bankShard) leader() wire.ReplicaID { return wire.ReplicaID(s.view % bankReplicas) }

func (b *bank) notHere(p packet, view wire.View) {
	other := &bankShard{newTestShard(p.target.Shard, b.keys, leader.Config{}), view}
	other.Follow(view)
	other.take(b.now, &p)
	for _, r := range other.Ready().Replies {
		b.put(packet{target: p.target, asker: r.To, back: true, kind: r.Kind, body: r.Body})
	}
}

// log applies what the leader proposes, until it proposes nothing more, and sends the replies.
func (b *bank) log(s *bankShard) {
	for {
		r := s.Ready()
		for _, a := range r.Replies {
			b.put(packet{target: Target{Shard: s.state.Shard(), Replica: s.leader()}, asker: a.To, back: true, kind: a.Kind, body: bytes.Clone(a.Body)})
		}
		for _, m := range r.Ask {
			b.put(packet{target: m.To, asker: shardAddr(Target{Shard: s.state.Shard(), Replica: s.leader()}), kind: m.Kind, body: m.Body})
		}
		s.Confirmed(r.Confirm.Number)
		if len(r.Propose) == 0 && r.Confirm.Reads == 0 {
			return
		}
		if len(r.Propose) > 0 {
			s.apply(txn.Timestamp(b.now), r.Propose)
		}
	}
}

// election elects a new leader of one shard.
func (b *bank) election() {
	s := b.shards[b.rand.IntN(bankShards)]
	s.view++
	s.Follow(s.view)
	b.log(s)
	s.Lead(b.now, s.view)
}

func (b *bank) value(key []byte, absent int) int {
	v := b.shards[b.keys.Of(key)].state.Value(key)
	if !v.Found {
		return absent
	}
	n, err := strconv.Atoi(string(v.Value))
	if err != nil {
		b.t.Fatalf("%v", err)
	}
	return n
}

// TestCoordinatorsAgainstParticipants checks that the sum of all accounts never changes, that each
// transfer happens as often as its client has learned, and that no transaction stays prepared.
func TestCoordinatorsAgainstParticipants(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		seed, trouble := rapid.Uint64().Draw(t, "seed"), rapid.Uint64Range(0, 25).Draw(t, "trouble")
		newBank(t, seed, trouble, rapid.IntRange(1, 4).Draw(t, "clients")).run()
	})
}

// run runs the bank under faults. Then it repairs the network, lets all clients finish, and audits
// the accounts.
func (b *bank) run() {
	for range 3000 {
		b.step()
	}
	b.healed = true
	for i := 0; !b.idle(); i++ {
		if b.step(); i > 50_000 {
			b.t.Fatalf("the clients never finish")
		}
	}
	b.audit()
}

func (b *bank) idle() bool {
	return len(b.packets) == 0 && !slices.ContainsFunc(b.clients, func(s *bankClient) bool {
		return s.onDone != nil || s.left > 0 || s.c.Unfinished() > 0
	}) && !slices.ContainsFunc(b.shards[:], func(s *bankShard) bool { return len(s.state.Prepared()) > 0 })
}

// lookUpAbandoned asks a live client for the outcomes of the abandoned transactions.
func (b *bank) lookUpAbandoned() {
	for _, e := range b.abandoned {
		other, owner := b.clients[0], b.clients[e.client]
		other.c.Outcome(b.now, other.ask(func(done Completion) {
			switch done.Result {
			case ResultCommitted:
				owner.committed++
				b.lookedUp[0]++
			case ResultConflict:
				b.lookedUp[1]++
			case ResultForgotten:
				owner.forgotten++
				b.lookedUp[2]++
			default:
				b.t.Fatalf("the outcome of %v is %v: %v", e.id, done.Result, done.Cause)
			}
		}), e.id)
		other.turn()
		for i := 0; other.onDone != nil; i++ {
			if b.step(); i > 10_000 {
				b.t.Fatalf("nobody tells what became of %v", e.id)
			}
		}
	}
}

func (b *bank) audit() {
	b.lookUpAbandoned()
	sum := 0
	for i := range bankAccounts {
		sum += b.value(account(i), bankOpening)
	}
	if sum != bankAccounts*bankOpening {
		b.t.Errorf("the bank holds %d, opened with %d", sum, bankAccounts*bankOpening)
	}
	for _, s := range b.clients {
		s.settle()
		if moved := b.value(s.tally(), 0); moved < s.committed || moved > s.committed+s.forgotten {
			b.t.Errorf("client %d moved %d times, and was told %d, %d forgotten", s.index, moved, s.committed, s.forgotten)
		}
		if n := s.c.Stats().Ignored[IgnoredContradiction]; n > 0 {
			b.t.Errorf("client %d met %d contradictions", s.index, n)
		}
	}
	for _, s := range b.shards {
		if left := s.state.Prepared(); len(left) > 0 || s.Stats().Alarms > 0 || s.Stats().Unreadable > 0 {
			b.t.Errorf("%v: prepared %v, alarms %d, unreadable %d", s.state.Shard(), left, s.Stats().Alarms, s.Stats().Unreadable)
		}
	}
}
