package batch

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/leader"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/topology"
	"github.com/anodekv/anode/txn/twopc"
)

const (
	testShards = 3
	// trip is the round trip that clients measure.
	trip = wire.Millisecond
)

// expect ends a scenario unless a condition holds.
func expect(holds bool, format string, args ...any) {
	if !holds {
		panic(fmt.Sprintf(format, args...))
	}
}

// cluster has real shards with one replica each, which apply their proposals without a log. Time
// passes and messages arrive only when a scenario says so.
type cluster struct {
	now     wire.Time
	keys    topology.Map
	shards  []*testShard
	clients []*client
	// asked has the inquiries of each shard. Only recoverTransactions delivers them.
	asked [testShards][]coordinator.Outgoing
}

type testShard struct {
	*leader.Leader
	state *participant.State
	// edit changes its answers to reads.
	edit func(*txn.ReadReply)
}

func newCluster() *cluster {
	c := &cluster{now: wire.Time(wire.Second), keys: topology.NewMap(testShards)}
	for g := range wire.ShardID(testShards) {
		state := participant.New(participant.Config{Shard: g, Map: c.keys})
		state.Apply(1, 1, [][]byte{participant.Encode(wire.KindLevel, twopc.LevelBody.Append(nil, &twopc.Level{To: feature.Newest}))}, nil)
		s := &testShard{Leader: leader.New(&state.Reader, leader.Config{Replicas: func(wire.ShardID) int { return 1 }}), state: state}
		s.Lead(c.now, 0)
		c.shards = append(c.shards, s)
	}
	return c
}

// key returns a key of a shard.
func (c *cluster) key(g int, name any) string {
	for i := 0; ; i++ {
		if key := fmt.Sprint(name, "-", i); int(c.keys.Of([]byte(key))) == g {
			return key
		}
	}
}

func (c *cluster) value(key string) string {
	return string(c.shards[c.keys.Of([]byte(key))].state.Value([]byte(key)).Value)
}

// work lets a shard do what is due, and delivers its answers.
func (c *cluster) work(g wire.ShardID) {
	s := c.shards[g]
	s.SetTime(c.now, txn.Timestamp(c.now))
	s.Tick(c.now)
	for {
		r := s.Ready()
		c.asked[g] = append(c.asked[g], r.Ask...)
		for _, m := range r.Replies {
			if m.Kind == wire.KindInquiryReply {
				c.shards[m.To.Port()].InquiryReply(c.now, coordinator.Target{Shard: g}, m.Body)
				continue
			}
			if reply := new(txn.ReadReply); m.Kind == wire.KindReadReply && s.edit != nil {
				expect(txn.ReadReplyBody.Decode(m.Body, reply) == nil, "this is not the answer to a read")
				s.edit(reply)
				m.Body = txn.ReadReplyBody.Append(nil, reply)
			}
			c.clients[m.To.Port()].Step(c.now, coordinator.Target{Shard: g}, m.Kind, m.Body)
		}
		s.Confirmed(r.Confirm.Number)
		if len(r.Propose) > 0 {
			s.Applied(s.state.Apply(s.state.Applied()+1, txn.Timestamp(c.now), r.Propose, s.Decoded(r.Propose)))
		} else if r.Confirm.Reads == 0 {
			return
		}
	}
}

// recoverTransactions lets the shards settle what is prepared, without any client.
func (c *cluster) recoverTransactions() {
	for range 100 {
		c.now = c.now.Add(100 * wire.Millisecond)
		for g := range wire.ShardID(testShards) {
			c.work(g)
			for _, m := range c.asked[g] {
				c.shards[m.To.Shard].Inquiry(c.now, netip.AddrPortFrom(netip.MustParseAddr("10.0.0.2"), uint16(g)), m.Body)
				c.work(m.To.Shard)
			}
			c.asked[g] = nil
		}
	}
}

// wait lets time pass.
func (c *cluster) wait(d wire.Duration) {
	c.now = c.now.Add(d)
	for g := range c.shards {
		c.work(wire.ShardID(g))
	}
	for _, p := range c.clients {
		p.iterate()
	}
}

type client struct {
	*Coordinator
	cluster *cluster
	addr    wire.Addr
	tokens  uint64
	done    map[uint64]coordinator.Completion
	// sent has the requests since the last call of forget, and flying those that have not arrived.
	sent, flying []coordinator.Outgoing
}

// newClient returns an idle client that has sessions, and has measured the round trip.
func (c *cluster) newClient(change ...func(*Config)) *client {
	n := len(c.clients)
	cfg := Config{DatagramBytes: 1400, Config: coordinator.Config{
		Client: txn.ClientID(n + 1), Map: c.keys, Replicas: func(wire.ShardID) int { return 1 },
		Rand: rand.New(rand.NewPCG(1, 1)), Secret: [32]byte{1, byte(n)},
	}}
	for _, f := range change {
		f(&cfg)
	}
	var p *client
	cfg.RankAt = func(wire.Time, string) uint64 { return p.tokens }
	p = &client{Coordinator: New(cfg), cluster: c, done: map[uint64]coordinator.Completion{},
		addr: netip.AddrPortFrom(netip.MustParseAddr("10.0.0.1"), uint16(n))}
	c.clients = append(c.clients, p)
	for g := range testShards {
		p.put("v", c.key(g, "first"))
		p.settle()
	}
	p.load.roundTrip = roundTrip{}
	p.load.roundTrip.add(trip)
	p.load.roundTrip.add(trip)
	p.forget()
	return p
}

// start returns a cluster of the newest level with one client.
func start(change ...func(*Config)) (*cluster, *client) {
	c := newCluster()
	return c, c.newClient(change...)
}

// caller returns the client's address and its ticket, if it has a credential.
func (p *client) caller() wire.Caller {
	return wire.Caller{Addr: p.addr, Ticket: wire.Ticket{Credential: p.cfg.Credential, Random: uint64(p.cfg.Credential)}}
}

func (p *client) forget() { p.sent = nil }

// iterate is what an owner does after messages and calls.
func (p *client) iterate() {
	for {
		p.Tick(p.cluster.now)
		p.ready()
		if due, ok := p.NextDeadline(); !ok || due > p.cluster.now {
			return
		}
	}
}

func (p *client) ready() {
	r := p.Ready()
	for _, m := range r.Send {
		m.Body = bytes.Clone(m.Body)
		p.sent, p.flying = append(p.sent, m), append(p.flying, m)
	}
	for _, done := range r.Done {
		_, twice := p.done[done.Token]
		expect(!twice && done.Token <= p.tokens, "token %d is completed twice, or was never used", done.Token)
		done.Values = slices.Clone(done.Values)
		p.done[done.Token] = done
	}
}

// arrive lets one request arrive, and its answers, without an iteration of the client.
func (p *client) arrive(i int) {
	m := p.flying[i]
	p.flying = slices.Delete(p.flying, i, i+1)
	s := p.cluster.shards[m.To.Shard]
	s.RequestFrom(p.cluster.now, p.caller(), m.Kind, m.Body)
	p.cluster.work(m.To.Shard)
}

// deliver runs iterations, and lets the selected requests arrive, until there are no more.
func (p *client) deliver(selected func(coordinator.Outgoing) bool) {
	for p.iterate(); slices.ContainsFunc(p.flying, selected); p.iterate() {
		p.arrive(slices.IndexFunc(p.flying, selected))
	}
}

// settle lets all requests arrive, also those that wait for others.
func (p *client) settle() {
	all := func(coordinator.Outgoing) bool { return true }
	p.deliver(all)
	if p.Unfinished() > 0 {
		p.cluster.wait(2 * trip)
		p.deliver(all)
	}
}

func to(g wire.ShardID) func(coordinator.Outgoing) bool {
	return func(m coordinator.Outgoing) bool { return m.To.Shard == g }
}

func ofKind(kinds ...wire.Kind) func(coordinator.Outgoing) bool {
	return func(m coordinator.Outgoing) bool { return slices.Contains(kinds, m.Kind) }
}

// requests returns the sent requests of some kinds.
func (p *client) requests(kinds ...wire.Kind) []coordinator.Outgoing {
	return slices.DeleteFunc(slices.Clone(p.sent), func(m coordinator.Outgoing) bool { return !slices.Contains(kinds, m.Kind) })
}

func readOf(m coordinator.Outgoing) (r txn.ReadRequest) {
	expect(txn.ReadRequestBody.Decode(m.Body, &r) == nil, "this is not a read")
	return r
}

func bytesOf(keys []string) (raw [][]byte) {
	for _, key := range keys {
		raw = append(raw, []byte(key))
	}
	return raw
}

func (p *client) newToken() uint64 {
	p.tokens++
	return p.tokens
}

func (p *client) read(linearizable bool, keys ...string) uint64 {
	p.tokens++
	p.Read(p.cluster.now, p.tokens, txn.KeyRead{Keys: bytesOf(keys), ReadOptions: txn.ReadOptions{Linearizable: linearizable}})
	return p.tokens
}

func (p *client) readForUpdate(age wire.Duration, keys ...string) uint64 {
	p.tokens++
	p.Read(p.cluster.now, p.tokens, txn.KeyRead{Keys: bytesOf(keys), ReadOptions: txn.ReadOptions{ForUpdate: true, Age: age}})
	return p.tokens
}

func (p *client) commit(work txn.Work) uint64 {
	p.tokens++
	p.Commit(p.cluster.now, p.tokens, coordinator.Commit{Work: work})
	return p.tokens
}

func writing(value string, keys ...string) (w txn.Work) {
	for _, key := range keys {
		w.Writes = append(w.Writes, txn.Write{Key: []byte(key), Value: []byte(value)})
	}
	return w
}

func (p *client) put(value string, keys ...string) uint64 { return p.commit(writing(value, keys...)) }

// updating reads keys, and returns the work that writes them if they are unchanged.
func (p *client) updating(value string, keys ...string) txn.Work {
	token := p.read(false, keys...)
	p.settle()
	w := writing(value, keys...)
	for i, v := range p.done[token].Values {
		w.Reads = append(w.Reads, txn.Read{Key: []byte(keys[i]), Found: v.Found, At: v.At})
	}
	p.forget()
	return w
}

// lock leaves a transaction prepared that writes a key. Its Commit is in flight.
func (p *client) lock(key string) {
	c := p.cluster
	p.put("locked", key, c.key((int(c.keys.Of([]byte(key)))+1)%testShards, key))
	p.deliver(ofKind(wire.KindPrepare))
}

func (p *client) outcome(id txn.ID) coordinator.Result {
	p.tokens++
	p.Outcome(p.cluster.now, p.tokens, id)
	p.settle()
	return p.done[p.tokens].Result
}

// expect ends the scenario unless some calls have a result. 0 means that they are not complete.
func (p *client) expect(want coordinator.Result, tokens ...uint64) {
	for _, token := range tokens {
		expect(p.done[token].Result == want, "call %d has the result %v, want %v", token, p.done[token].Result, want)
	}
}

// expectSent ends the scenario unless so many requests of some kinds were sent.
func (p *client) expectSent(want int, kinds ...wire.Kind) {
	got := len(p.requests(kinds...))
	expect(got == want, "%d requests of the kinds %v were sent, want %d", got, kinds, want)
}
