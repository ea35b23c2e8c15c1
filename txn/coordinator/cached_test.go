package coordinator

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/readcache"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/fastpath"
	"github.com/anodekv/anode/txn/topology"
)

// kernelShard is a client of a shard whose leader, replica 0, has a kernel.
type kernelShard struct {
	c      *Coordinator
	now    wire.Time
	token  uint64
	table  *readcache.Table
	cache  *readcache.Cache
	latest readcache.Generation
	terms  fastpath.Terms
	leased bool
	sole   bool
}

func (s *kernelShard) BeginReads(wire.View, wire.Incarnation) (*readcache.Table, readcache.Generation, error) {
	s.latest = s.table.NewGeneration()
	return s.table, s.latest, nil
}
func (*kernelShard) ExtendReads(readcache.Times) {}
func (*kernelShard) EndReads()                   {}

var (
	cachedKey   = []byte("k")
	cachedValue = txn.Value{Found: true, At: txn.Position{Op: 5, Index: 2}, Value: []byte("v"), Expires: 77}
)

// newKernelShard returns a client that has got an offer.
func newKernelShard() *kernelShard {
	cfg := testConfig(1)
	cfg.Map, cfg.CachedBytes = topology.NewMap(1), func() int { return 1400 }
	s := &kernelShard{c: New(cfg), terms: fastpath.Terms{Saves: wire.Millisecond, Members: fastpath.Members{Size: 3}}}
	s.table = readcache.NewTable(make([]readcache.Line, 8), make([]readcache.Line, 8*readcache.LinesPerBucket), new(readcache.Header))
	s.cache = readcache.New(readcache.Config{Random: rand.NewChaCha8([32]byte{}), Standing: func() (wire.View, wire.Incarnation) { return 0, 0 }})
	s.cache.Use(s)
	s.cache.Begin(0)
	s.cache.Offer(0)
	s.cache.Add(0, cachedKey, fastpath.AppendAnswer(nil, &cachedValue, 9))
	insist(s.get().kind == wire.KindRead, "the first read has a head")
	s.answer(false)
	return s
}

func insist(holds bool, otherwise string, args ...any) {
	if !holds {
		panic(fmt.Sprintf(otherwise, args...))
	}
}

// sentRead is what a client has sent for a read.
type sentRead struct {
	kind     wire.Kind
	head     readcache.Head
	request  txn.ReadRequest
	question []byte // to the followers, or nil
}

func (s *kernelShard) sent() (r sentRead) {
	for _, m := range s.c.Ready().Send {
		body := bytes.Clone(m.Body)
		if m.Kind == wire.KindConfirm {
			r.question = body
			continue
		}
		if m.Kind == wire.KindCachedRead {
			r.head, body, _ = readcache.ParseHead(body)
		}
		r.kind = m.Kind
		insist(txn.ReadRequestBody.Decode(body, &r.request) == nil, "a %v cannot be read", m.Kind)
	}
	return r
}

func (s *kernelShard) next() uint64 {
	s.token++
	return s.token
}

func (s *kernelShard) get() sentRead {
	s.c.Read(s.now, s.next(), txn.KeyRead{Keys: [][]byte{cachedKey}, ReadOptions: txn.ReadOptions{Linearizable: true}})
	return s.sent()
}

// answer answers the last read as the leader's process, which has asked its followers itself.
func (s *kernelShard) answer(had bool) {
	offer := fastpath.Offer{Had: had, Leased: s.leased, Sole: s.sole, Keys: s.cache.Offer(0).Bytes()}
	reply := txn.ReadReply{Nonce: s.c.nonce, Values: []txn.Value{cachedValue}, Applied: 9, Changed: cachedValue.At.Op, Terms: s.terms.Append(nil), Cache: offer.Append(nil)}
	s.c.Step(s.now, Target{}, wire.KindReadReply, enc(&reply))
	insist(s.c.IsComplete(s.token), "the answer of the process is not used")
	s.c.Ready()
}

// hit answers a read with the entry of a tag.
func (s *kernelShard) hit(nonce uint64, tag readcache.Tag) {
	at, found := s.table.Find(readcache.Name{Tag: tag, Generation: s.latest})
	insist(found, "the table has no entry for the tag")
	s.c.Step(s.now, Target{}, wire.KindCachedReply, readcache.AppendAnswer(nil, nonce, 0, s.table.Copy(nil, at)))
}

// confirm answers a question as a follower in a view.
func (s *kernelShard) confirm(follower wire.ReplicaID, question []byte, view wire.View) {
	a, _ := wire.ParseConfirmation(question)
	a.View = view
	s.c.Step(s.now, Target{Replica: follower}, wire.KindConfirmed, a.Append(nil))
}

// passOn lets the process answer n reads whose answers the kernel has, beside the samples.
func (s *kernelShard) passOn(n int) {
	for ; n > 0; s.answer(true) {
		r := s.get()
		insist(r.kind == wire.KindCachedRead, "a read has no head")
		if !readcache.Sampled(r.head.Nonce) {
			n--
		}
		s.confirm(1, r.question, 0)
	}
}

// overdue lets time pass until the client sends a read again.
func (s *kernelShard) overdue() sentRead {
	s.now, _ = s.c.NextDeadline()
	s.c.Tick(s.now)
	return s.sent()
}

// cachedRules are by the names of their mutants.
var cachedRules = map[string]func(*kernelShard){
	"hit-unconfirmed": func(s *kernelShard) {
		r := s.get()
		insist(r.kind == wire.KindCachedRead && r.head.Asks && r.question != nil, "the read is %+v", r)
		s.hit(r.head.Nonce, r.head.Tag)
		insist(!s.c.IsComplete(s.token), "a hit is used before a follower has confirmed the leader")
		s.confirm(1, r.question, 3)
		insist(!s.c.IsComplete(s.token), "a hit is used although the follower is in another view")
		s.confirm(2, r.question, 0)
		done := s.c.Ready().Done
		insist(len(done) == 1 && fmt.Sprint(done[0].Values) == fmt.Sprint([]txn.Value{cachedValue}) && done[0].Window.Span().From != 0, "completed: %+v", done)
		insist(s.c.Stats().CachedReads == 1, "%d hits are counted", s.c.Stats().CachedReads)
	},
	"hit-hides-loss": func(s *kernelShard) {
		afterLoss := wire.Generation(1).Base() + 1
		s.cache.Forget(cachedKey)
		s.cache.Add(0, cachedKey, fastpath.AppendAnswer(nil, &cachedValue, afterLoss))
		for _, holds := range []bool{false, true} { // the first hit is the first news of the loss
			r := s.get()
			s.confirm(1, r.question, 0)
			s.hit(r.head.Nonce, r.head.Tag)
			span := s.c.Ready().Done[0].Window.Span()
			insist(span.Holds() == holds, "a value from before a loss of data has the span %v", span)
		}
	},
	"unanswered-no-pause": func(s *kernelShard) {
		s.passOn(9)
		insist(s.get().request.Cache == 0, "the kernel passes on all reads whose answers it has, and the client goes on")
	},
	"passed-counts-as-lost": func(s *kernelShard) {
		for range 5 {
			s.passOn(8)
			r := s.get()
			insist(r.kind == wire.KindCachedRead, "the kernel has passed on some reads between hits, and the client pauses")
			s.confirm(1, r.question, 0)
			s.hit(r.head.Nonce, r.head.Tag)
			s.c.Ready()
		}
	},
	"head-always-asks": func(s *kernelShard) {
		s.terms.Saves, s.leased = 0, true
		s.get()
		s.answer(false)
		r := s.get()
		insist(r.kind == wire.KindCachedRead && !r.head.Asks && r.question == nil, "within a lease the read is %+v", r)
		s.hit(r.head.Nonce, r.head.Tag)
		insist(s.c.IsComplete(s.token), "a hit within a lease is not used")
	},
	"head-for-any-read": func(s *kernelShard) {
		keys := [][]byte{cachedKey}
		for name, read := range map[string]func(){
			"of the past": func() { s.c.Read(s.now, s.next(), txn.KeyRead{Keys: keys, ReadOptions: txn.ReadOptions{Time: 9}}) },
			"for update": func() {
				s.c.Read(s.now, s.next(), txn.KeyRead{Keys: keys, ReadOptions: txn.ReadOptions{ForUpdate: true}})
			},
			"in a turn": func() { s.c.Read(s.now, s.next(), txn.KeyRead{Keys: keys, ReadOptions: txn.ReadOptions{Pipeline: 9}}) },
			"of callers": func() {
				s.c.Read(s.now, s.next(), txn.KeyRead{Keys: keys, ReadOptions: txn.ReadOptions{Shared: true, Linearizable: true}})
			},
			"of two keys ": func() {
				s.c.Read(s.now, s.next(), txn.KeyRead{Keys: slices.Repeat(keys, 2), ReadOptions: txn.ReadOptions{Linearizable: true}})
			},
		} {
			read()
			r := s.sent()
			insist(r.kind == wire.KindRead && r.request.Cache == 0, "a read %s is %+v", name, r)
		}
	},
	"head-for-any-replica": func(s *kernelShard) {
		s.c.sender.Follows(s.now, s.c.shard(0).route, 1)
		insist(s.get().kind == wire.KindRead, "a leader that has made no offer gets a head")
	},
	"collision-waits": func(s *kernelShard) {
		other := []byte("another key")
		s.cache.Add(0, other, fastpath.AppendAnswer(nil, &cachedValue, 9))
		r, began := s.get(), s.now
		s.confirm(1, r.question, 0)
		s.hit(r.head.Nonce, s.cache.Offer(0).Tag(0, other))
		insist(!s.c.IsComplete(s.token), "the value of another key is used")
		again := s.overdue()
		insist(again.kind == wire.KindRead && !again.request.Asks && s.now == began, "after %v the next copy is %+v", s.now.Sub(began), again)
	},
	"lost-answers-no-pause": func(s *kernelShard) {
		var heads []int
		for i := range 100 {
			if s.get().kind == wire.KindCachedRead {
				heads = append(heads, i)
				insist(s.overdue().kind == wire.KindRead, "the second copy has a head")
			}
			s.c.shard(0).confirming.followers = fastpath.Followers{} // they are not silent
			s.c.shard(0).confirming.followers.SetMembers(&s.terms.Members)
			s.answer(true)
		}
		insist(slices.Equal(heads, []int{0, 4, 20, 84}), "on a network that loses all hits, these reads have a head: %v", heads)
	},
	"load-keeps-slow-path": func(s *kernelShard) {
		for _, had := range []bool{false, true} {
			for range 20 {
				r := s.get()
				s.now = s.now.Add(10 * wire.Millisecond)
				if had && r.kind == wire.KindCachedRead {
					s.confirm(1, r.question, 0)
					s.hit(r.head.Nonce, r.head.Tag)
				} else {
					s.answer(had)
				}
			}
			insist(s.c.paths.reads.Fast() == had, "slow reads, of which the kernel has the answer: %v; the fast path: %v", had, !had)
		}
	},
	"sole-reader-takes-slow-path": func(s *kernelShard) {
		for _, s.sole = range []bool{false, true} {
			for range 20 {
				s.get()
				s.now = s.now.Add(10 * wire.Millisecond)
				s.answer(false)
			}
			insist(s.c.paths.reads.Fast() == s.sole, "slow misses of the only client: %v; the fast path: %v", s.sole, !s.sole)
		}
	},
}

func playCached(rule func(*kernelShard)) string {
	return mutant.Complaint(func() { rule(newKernelShard()) })
}

func TestRulesOfCachedReads(t *testing.T) {
	for name, rule := range cachedRules {
		if wrong := playCached(rule); wrong != "" {
			t.Errorf("%s: %s", name, wrong)
		}
	}
}
