//go:build !race

// The race detector allocates where the product does not.

package leader

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// hotPath is the path of a put through the leader and the state of a follower.
type hotPath struct {
	leader   *one
	follower *participant.State
	submit   txn.Submit
	body     []byte
	// Each entry removes old versions, too. The command is decoded once.
	collect  participant.Collect
	commands [][]byte
	decoded  []participant.Command
}

func newHotPath(t testing.TB) *hotPath {
	p := &hotPath{leader: newOne(t), follower: newShard(t, Config{}).s, submit: txn.Submit{ID: txn.ID{Client: 7}, Session: 1}}
	p.submit.Work.Writes = []txn.Write{{Key: []byte("0123456789abcdef"), Value: make([]byte, 100)}}
	for range 1000 {
		p.put(t)
	}
	return p
}

func (p *hotPath) put(t testing.TB) {
	s := &p.submit
	s.ID.Seq++
	s.LowWater = s.ID.Seq
	p.body = txn.SubmitBody.Append(p.body[:0], s)
	p.pass(t, wire.KindSubmit, p.body)
}

var collectBytes = participant.Encode(wire.KindCollect, twopc.CollectBody.Append(nil, &twopc.Collect{}))

func (p *hotPath) pass(t testing.TB, kind wire.Kind, body []byte) {
	l := p.leader
	l.Request(0, alice, kind, body)
	p.commands = append(append(p.commands[:0], l.Ready().Propose...), collectBytes)
	p.collect.Message.Below = l.s.Clock() - 100
	op := l.s.Applied() + 1

	decoded := l.Decoded(p.commands)
	decoded[len(decoded)-1] = &p.collect
	l.Applied(l.s.Apply(op, txn.Timestamp(op), p.commands, decoded))

	p.decoded = p.decoded[:0]
	for range len(p.commands) - 1 {
		p.decoded = append(p.decoded, nil)
	}
	p.decoded = append(p.decoded, &p.collect)
	p.follower.Apply(op, txn.Timestamp(op), p.commands, p.decoded)
	if r := l.Ready(); len(r.Replies) != 1 || r.Replies[0].Kind == wire.KindRefusal {
		t.Fatalf("answered with %v", r.Replies)
	}
}

// A command allocates nothing, whatever it consists of within usual limits. Retwis reads up to ten
// keys and writes up to five.
func TestHotPathAllocations(t *testing.T) {
	p := newHotPath(t)
	for _, c := range []struct{ reads, writes int }{{0, 1}, {2, 2}, {10, 5}, {1, 0}} {
		p.submit.Work = txn.Work{}
		for i := range c.reads {
			p.submit.Work.Reads = append(p.submit.Work.Reads, txn.Read{Key: fmt.Appendf(nil, "key of a read %02d", i)})
		}
		for i := range c.writes {
			p.submit.Work.Writes = append(p.submit.Work.Writes, txn.Write{Key: fmt.Appendf(nil, "key of write %03d", i), Value: make([]byte, 100)})
		}
		for range 1000 { // fills the pools
			p.put(t)
		}
		if n := testing.AllocsPerRun(1000, func() { p.put(t) }); n != 0 {
			t.Errorf("%v allocations for a command of %d reads and %d writes", n, c.reads, c.writes)
		}
	}
	if p.leader.s.Hash() != p.follower.Hash() {
		t.Error("leader and follower do not agree")
	}
}

// The reads of a transaction are answered at once, without allocations.
func TestReadsAllocateNothing(t *testing.T) {
	p := newHotPath(t)
	key := p.submit.Work.Writes[0].Key
	request := txn.ReadRequest{Keys: [][]byte{key, []byte("absent")}}
	read := func() {
		request.Nonce++
		p.body = txn.ReadRequestBody.Append(p.body[:0], &request)
		p.leader.Request(0, alice, wire.KindRead, p.body)
		if r := p.leader.Ready(); len(r.Replies) != 1 || r.Replies[0].Kind != wire.KindReadReply {
			t.Fatalf("answered with %v", r.Replies)
		}
	}
	if n := testing.AllocsPerRun(1000, read); n != 0 {
		t.Errorf("%v allocations for a read", n)
	}
}

// confirmReads sends reads that arrive in one iteration, and confirms them.
func (p *hotPath) confirmReads(t testing.TB, request *txn.ReadRequest, reads int) {
	p.leader.answerPostponed() // resets the limit on answers, as a tick does
	for range reads {
		request.Nonce++
		p.body = txn.ReadRequestBody.Append(p.body[:0], request)
		p.leader.Request(0, alice, wire.KindRead, p.body)
	}
	r := p.leader.Ready()
	p.leader.Confirmed(r.Confirm.Number)
	if r = p.leader.Ready(); len(r.Replies) != reads || r.Replies[0].Kind != wire.KindReadReply {
		t.Fatalf("answered with %v", r.Replies)
	}
}

func TestLinearizableReadsAllocateNothing(t *testing.T) {
	p := newHotPath(t)
	request := txn.ReadRequest{Linearizable: true, Keys: [][]byte{p.submit.Work.Writes[0].Key, []byte("absent")}}
	read := func() {
		p.confirmReads(t, &request, 64)
		p.confirmReads(t, &request, 1)
	}
	for range 100 {
		read()
	}
	if n := testing.AllocsPerRun(1000, read); n != 0 {
		t.Errorf("%v allocations for 65 reads", n)
	}
}

func BenchmarkLinearizableReads(b *testing.B) {
	p := newHotPath(b)
	request := txn.ReadRequest{Linearizable: true, Keys: [][]byte{p.submit.Work.Writes[0].Key}}
	const reads = 10
	b.ReportAllocs()
	for b.Loop() {
		p.confirmReads(b, &request, reads)
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/reads, "ns/read")
}

func BenchmarkHotPath(b *testing.B) {
	p := newHotPath(b)
	b.ReportAllocs()
	for b.Loop() {
		p.put(b)
	}
}

func BenchmarkHotPathOfTwoReadsAndTwoWrites(b *testing.B) {
	p := newHotPath(b)
	work := &p.submit.Work
	work.Writes = append(work.Writes, txn.Write{Key: []byte("0123456789abcdeg"), Value: make([]byte, 100)})
	work.Reads = []txn.Read{{Key: []byte("0123456789abcdeh")}, {Key: []byte("0123456789abcdei")}}
	b.ReportAllocs()
	for b.Loop() {
		p.put(b)
	}
}
