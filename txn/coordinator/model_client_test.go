package coordinator

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// bankClient moves money, one transaction at a time. Each transaction also increments a counter of
// the client, so that a transfer that happens twice shows.
type bankClient struct {
	b           *bank
	index       int
	incarnation int
	c           *Coordinator
	token       uint64
	answers     map[uint64]int
	onDone      func(Completion)
	committed   int
	// forgotten counts abandoned transfers with an outcome that nobody knows any more.
	forgotten int
	unknown   []txn.ID
	left      int
}

func (b *bank) newClient(i int) *bankClient {
	s := &bankClient{b: b, index: i, left: 20}
	s.start()
	return s
}

// start starts a new incarnation of a client, with a new ID.
func (s *bankClient) start() {
	b := s.b
	b.started++
	s.incarnation, s.answers, s.onDone = b.started, map[uint64]int{}, nil
	s.c = New(Config{
		Client: txn.ClientID(b.started), Map: b.keys, Replicas: func(wire.ShardID) int { return bankReplicas },
		Rand: rand.New(rand.NewPCG(b.rand.Uint64(), 1)), SessionIdle: b.sessions / 4, Secret: [32]byte{byte(b.started), byte(b.started >> 8), 1},
	})
}

// crash replaces a client by a new incarnation. Its packets are still on their way.
func (s *bankClient) crash() {
	for _, d := range s.c.launched.list[s.c.launched.popped:] {
		if d.stage != stageFinished && d.outcome.Result == 0 {
			s.b.abandoned = append(s.b.abandoned, abandonedTxn{s.c.id(d), s.index})
			s.unknown = slices.DeleteFunc(s.unknown, func(id txn.ID) bool { return id == s.c.id(d) })
		}
	}
	for _, id := range s.unknown {
		s.b.abandoned = append(s.b.abandoned, abandonedTxn{id, s.index})
	}
	s.unknown = nil
	s.start()
}

// turn sends what the coordinator returns, and begins the next transaction when one is complete.
func (s *bankClient) turn() {
	for {
		r := s.c.Ready()
		for _, m := range r.Send {
			s.b.put(packet{target: m.To, asker: bankAddr(s.index, s.incarnation), kind: m.Kind, body: bytes.Clone(m.Body)})
		}
		for _, done := range r.Done {
			if s.answers[done.Token]++; s.answers[done.Token] > 1 {
				s.b.t.Fatalf("token %d is answered twice", done.Token)
			}
			if done.Token == s.token {
				then := s.onDone
				s.onDone = nil
				then(done)
			}
		}
		if s.onDone == nil && s.left > 0 {
			if s.b.fault() && s.b.rand.IntN(2) == 0 {
				s.c.End(s.b.now)
				s.b.ended++
			}
			s.left--
			s.transfer()
			continue
		}
		if len(r.Send)+len(r.Done) == 0 {
			break
		}
	}
	if s.onDone != nil && s.b.fault() {
		switch s.b.rand.IntN(20) {
		case 0, 1:
			s.c.Cancel(s.b.now, s.token)
		case 2:
			s.crash()
		}
	}
}

func (s *bankClient) ask(then func(Completion)) uint64 {
	s.token++
	s.onDone = then
	return s.token
}

func (s *bankClient) tally() []byte { return fmt.Appendf(nil, "moved/%d", s.index) }

// transfer moves money between two accounts: it reads both and the counter, and writes all three.
func (s *bankClient) transfer() {
	from := s.b.rand.IntN(bankAccounts)
	to := (from + 1 + s.b.rand.IntN(bankAccounts-1)) % bankAccounts
	keys := [][]byte{account(from), account(to), s.tally()}
	opening := [3]int{bankOpening, bankOpening, 0}
	change := [3]int{-1, 1, 1}
	s.c.Read(s.b.now, s.ask(func(done Completion) {
		if done.Result != ResultValues {
			return
		}
		var w txn.Work
		for i, v := range done.Values {
			n := opening[i]
			if v.Found {
				n, _ = strconv.Atoi(string(v.Value))
			}
			w.Reads = append(w.Reads, txn.Read{Key: keys[i], Found: v.Found, At: v.At})
			w.Writes = append(w.Writes, txn.Write{Key: keys[i], Value: strconv.AppendInt(nil, int64(n+change[i]), 10)})
		}
		s.c.Commit(s.b.now, s.ask(s.ended), Commit{Work: w})
	}), txn.KeyRead{Keys: keys})
}

func (s *bankClient) ended(done Completion) {
	switch done.Result {
	case ResultCommitted:
		s.committed++
	case ResultUnknown:
		s.unknown = append(s.unknown, done.ID)
	case ResultConflict, ResultCancelled:
	default:
		s.b.t.Fatalf("a transfer ended with %v: %v", done.Result, done.Cause)
	}
}

// settle asks for the outcomes of transactions that ended with ResultUnknown.
func (s *bankClient) settle() {
	for _, id := range s.unknown {
		s.c.Outcome(s.b.now, s.ask(func(done Completion) {
			switch done.Result {
			case ResultCommitted:
				s.committed++
			case ResultConflict:
			default:
				if done.Result == ResultForgotten && s.b.sessions < wire.Second {
					s.forgotten++ // its session expired while it was under way
					return
				}
				s.b.t.Fatalf("the outcome of %v is still %v: %v", id, done.Result, done.Cause)
			}
		}), id)
		s.turn()
	}
}
