package worktest_test

import (
	"fmt"
	"math/rand/v2"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// shape describes the data of a shard. The numbers are those at the size 1.
type shape struct {
	name string
	// versions are those of one key. The others count keys.
	versions, plain, deleted, expiring int
	sessions                           int
	keyBytes, valueBytes               int
	together                           bool // all keys expire at the same moment
}

// drawShapes returns each kind of data alone, and a mix. Each is large enough to fill the steps of
// a replica.
func drawShapes(seed uint64) []shape {
	r := rand.New(rand.NewPCG(seed, 0))
	about := func(n int) int { return n + r.IntN(n/2) }
	return []shape{
		{name: "versions", versions: about(6000), keyBytes: about(12), valueBytes: about(80)},
		{name: "tombstones", deleted: about(12_000), keyBytes: about(12), valueBytes: about(8)},
		{name: "expiries", expiring: about(6000), keyBytes: about(12), valueBytes: about(40)},
		{name: "one-expiry", expiring: 5000, together: true, keyBytes: 12, valueBytes: 8},
		{name: "long-keys", plain: about(1000), keyBytes: about(txn.MaxKeyBytes * 2 / 3), valueBytes: about(8)},
		{name: "long-values", plain: about(5000), keyBytes: about(12), valueBytes: about(256)},
		{name: "sessions", sessions: about(4200), keyBytes: about(12), valueBytes: about(8)},
		{name: "mix", versions: about(2000), plain: about(2000), deleted: about(2000), expiring: about(2000),
			keyBytes: about(16 << r.IntN(3)), valueBytes: about(64 << r.IntN(3))},
	}
}

// perRound is the number of requests, or of writes, that a client sends at once.
const perRound = 100

// loaded is a cluster whose shard 0 has a shape of data, and the client that writes it.
type loaded struct {
	*cluster
	shape
	size    int
	session wire.Op
	seq     uint64
	// began is a time at which the hot key has its first version, and no other key exists.
	began      txn.Timestamp
	checkpoint []byte
	savedOp    wire.Op
}

func load(c *cluster, s shape, size int) *loaded {
	l := &loaded{cluster: c, shape: s, size: size, seq: 1}
	var reply txn.SessionReply
	must(c.t, txn.SessionReplyBody.Decode(c.ask(0, wire.KindOpenSession, wire.KindSessionReply, openSession(1))[0].Body, &reply))
	l.session = reply.Session
	l.submit(l.hotWrite())
	l.began = c.state().Clock()
	for round := range size * s.sessions / perRound {
		var bodies [][]byte
		for i := range perRound {
			bodies = append(bodies, openSession(2+round*perRound+i))
		}
		c.ask(1+round, wire.KindOpenSession, wire.KindSessionReply, bodies...)
	}
	for range size * s.versions / perRound {
		all := make([][]txn.Write, perRound)
		for i := range all {
			all[i] = l.hotWrite()
		}
		l.submit(all...)
	}
	value := make([]byte, s.valueBytes)
	l.writeKeys('p', s.plain, txn.Write{Value: value})
	l.writeKeys('d', s.deleted, txn.Write{Delete: true})
	expiry := txn.Expiry(-retention)
	if s.together {
		expiry = txn.Expiry(expiry.Time(l.began))
	}
	l.writeKeys('e', s.expiring, txn.Write{Value: value, Expiry: expiry})
	return l
}

func openSession(client int) []byte {
	return txn.OpenSessionBody.Append(nil, &txn.OpenSession{Client: txn.ClientID(client), First: 1})
}

// key returns keys in no order.
func (l *loaded) key(kind byte, i int) []byte {
	return fmt.Appendf(nil, "%c%-*x", kind, l.keyBytes-1, uint32(i)*0x9e3779b1)
}

func (l *loaded) hotWrite() []txn.Write {
	return []txn.Write{{Key: l.key('a', 0), Value: make([]byte, l.valueBytes)}}
}

// writeKeys writes n keys for each unit of the size.
func (l *loaded) writeKeys(kind byte, n int, w txn.Write) {
	for round := range l.size * n / perRound {
		var writes []txn.Write
		for i := range perRound {
			w.Key = l.key(kind, round*perRound+i)
			writes = append(writes, w)
		}
		l.submit(writes)
	}
}

// submit commits some transactions.
func (l *loaded) submit(transactions ...[]txn.Write) {
	var bodies [][]byte
	lowWater := l.seq
	for _, writes := range transactions {
		s := txn.Submit{ID: txn.ID{Client: 1, Seq: l.seq}, Session: l.session, LowWater: lowWater, Work: txn.Work{Writes: writes}}
		bodies = append(bodies, txn.SubmitBody.Append(nil, &s))
		l.seq++
	}
	for _, f := range l.ask(0, wire.KindSubmit, wire.KindTxnReply, bodies...) {
		var reply txn.TxnReply
		if err := txn.TxnReplyBody.Decode(f.Body, &reply); err != nil || reply.Status != txn.StatusCommitted {
			l.t.Fatalf("%+v, %v", reply, err)
		}
	}
}
