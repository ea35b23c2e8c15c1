package leader

import (
	"bytes"
	"math"
	"net/netip"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/mvcc/slab"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/topology"
	"github.com/anodekv/anode/txn/twopc"
)

// The addresses of two clients, and the client of most transactions.
var (
	alice = netip.MustParseAddrPort("10.0.0.1:1000")
	bob   = netip.MustParseAddrPort("10.0.0.2:1000")
)

const me txn.ClientID = 7

type failer interface {
	Helper()
	Fatalf(string, ...any)
	Errorf(string, ...any)
}

// one is a shard with a leader. A test decides when its proposals become entries of the log.
type one struct {
	awaited      []uint64   // the transactions whose votes were repeated, because requests wait
	awaitedLevel wire.Level // in the last of those reports

	t failer
	*Leader
	s       *participant.State
	now     wire.Time
	pending [][]byte
	tickets []uint64 // that were issued
	replies []Reply
	puts    uint64
	from    wire.Addr // the sender of requests, if it is not alice
}

func newShard(t failer, cfg Config) *one { return newShardOf(t, cfg, 1) }

// newShardOf returns the first of some shards, at the newest feature level.
func newShardOf(t failer, cfg Config, shards uint32) *one {
	return newShardAt(t, cfg, shards, feature.Newest)
}

// newShardAt returns a shard whose only entry has raised the feature level, and has opened the
// session of me.
func newShardAt(t failer, cfg Config, shards uint32, level wire.Level) *one {
	s := participant.New(participant.Config{Map: topology.NewMap(shards)})
	s.Apply(1, 0, firstEntry(level), nil)
	return &one{t: t, s: s, Leader: New(&s.Reader, cfg)}
}

func firstEntry(level wire.Level) [][]byte {
	return [][]byte{
		participant.Encode(wire.KindLevel, enc(&twopc.Level{To: level})),
		participant.Encode(wire.KindOpenSession, enc(&txn.OpenSession{Client: me, First: 1})),
	}
}

// newOne returns the leader of shard 0, with the session of me open by op 1.
func newOne(t failer) *one {
	o := newShard(t, Config{})
	o.Lead(0, 3)
	return o
}

func enc(v any) []byte { return wire.AppendValue(nil, v) }

// takeReady moves what Ready returns into the fields.
func (o *one) takeReady() {
	r := o.Ready()
	o.keep(&r)
	if r.Confirm.Reads > 0 {
		o.tickets = append(o.tickets, r.Confirm.Number)
	}
}

// keep copies proposals and replies, because tests use them later than others may.
func (o *one) keep(r *Ready) {
	for _, b := range r.Propose {
		o.pending = append(o.pending, bytes.Clone(b))
	}
	for _, a := range r.Replies {
		if m := new(txn.TxnReply); a.Kind == wire.KindTxnReply && txn.TxnReplyBody.Decode(a.Body, m) == nil && m.Awaited {
			o.awaited, o.awaitedLevel = append(o.awaited, m.ID.Seq), m.Level
			continue
		}
		o.replies = append(o.replies, Reply{a.To, a.Kind, bytes.Clone(a.Body), a.Ticket})
	}
}

// send sends a request. Its command does not become an entry yet.
func (o *one) send(kind wire.Kind, body []byte) {
	from := o.from
	if !from.IsValid() {
		from = alice
	}
	o.sendFrom(from, kind, body)
}

func (o *one) sendFrom(from wire.Addr, kind wire.Kind, body []byte) {
	o.Request(o.now, from, kind, body)
	o.takeReady()
}

// flush makes one entry of everything that is proposed, until nothing is.
func (o *one) flush() {
	for len(o.pending) > 0 {
		batch := o.pending
		o.pending = nil
		o.log(batch...)
	}
}

// apply applies one entry, as the engine does.
func (o *one) apply(proposed txn.Timestamp, commands ...[]byte) {
	o.Leader.Applied(o.s.Apply(o.s.Applied()+1, proposed, commands, o.Decoded(commands)))
}

func (o *one) logAt(proposed txn.Timestamp, commands ...[]byte) {
	o.apply(proposed, commands...)
	o.takeReady()
}

func (o *one) log(commands ...[]byte) { o.logAt(0, commands...) }

// do sends a request, lets the log continue, and returns the last reply.
func (o *one) do(kind wire.Kind, body []byte) Reply {
	o.t.Helper()
	o.send(kind, body)
	o.flush()
	if len(o.replies) == 0 {
		o.t.Fatalf("%v: no reply", kind)
	}
	return o.replies[len(o.replies)-1]
}

// status does the same, and expects the status of a transaction.
func (o *one) status(kind wire.Kind, body []byte) txn.Status {
	o.t.Helper()
	return o.txnReply(o.do(kind, body)).Status
}

func (o *one) txnReply(r Reply) (out txn.TxnReply) {
	o.t.Helper()
	if err := txn.TxnReplyBody.Decode(r.Body, &out); r.Kind != wire.KindTxnReply || err != nil {
		o.t.Fatalf("%v: %v, want the status of a transaction", r.Kind, err)
	}
	return out
}

func (o *one) refusal(r Reply) (out txn.Refusal) {
	o.t.Helper()
	if err := txn.RefusalBody.Decode(r.Body, &out); r.Kind != wire.KindRefusal || err != nil {
		o.t.Fatalf("%v: %v, want a refusal", r.Kind, err)
	}
	return out
}

func (o *one) want(got, want txn.Status, what string) {
	o.t.Helper()
	if got != want {
		o.t.Errorf("%s: %v, want %v", what, got, want)
	}
}

func (o *one) wantPrepared(seqs ...uint64) {
	o.t.Helper()
	var got []uint64
	for _, id := range o.s.Prepared() {
		got = append(got, id.Seq)
	}
	if !slices.Equal(got, seqs) {
		o.t.Errorf("prepared: %v, want %v", got, seqs)
	}
}

// wantPending expects that these transactions are proposed, in this order.
func (o *one) wantPending(seqs ...uint64) {
	o.t.Helper()
	var got []uint64
	for _, b := range o.pending {
		d := o.s.NewDecoder()
		c, _ := d.Decode(b)
		got = append(got, c.ID().Seq)
	}
	if !slices.Equal(got, seqs) {
		o.t.Errorf("proposed: %v, want %v", got, seqs)
	}
}

// waits returns how many requests wait.
func (o *one) waits() int { return o.Stats().Waiting }

// record returns the record of a transaction of me, or nil.
func (o *one) record(seq uint64) *participant.Record {
	r, ok := o.s.Find(tid(seq))
	if !ok {
		return nil
	}
	return &r
}

// session returns a client's session if it is open.
func (o *one) session(client txn.ClientID) (twopc.Expire, bool) {
	for _, s := range o.s.IdleSessions(math.MinInt64, nil) {
		if s.Client == client {
			return s, true
		}
	}
	return twopc.Expire{}, false
}

// orphans returns how many commits may be forgotten. Orphans returns each of them twice.
func (o *one) orphans() int { return len(slices.Collect(o.s.Orphans(txn.ID{}))) / 2 }

// restored returns a follower that has received a snapshot of the state. The state must agree with
// it.
func (o *one) restored() *one {
	o.t.Helper()
	to := newShard(o.t, o.cfg)
	staging, snapshot := to.s.Stage(), o.s.Snapshot()
	var cursor []byte
	for last := false; !last; {
		data, next, end, err := snapshot.Piece(cursor, 1<<16)
		if err == nil {
			err = staging.Add(data)
		}
		if err != nil {
			o.t.Fatalf("%v", err)
		}
		cursor, last = next, end
	}
	if err := staging.Complete(); err != nil {
		o.t.Fatalf("%v", err)
	}
	to.s.Restore(staging)
	to.Restored()
	return to
}

func tid(seq uint64) txn.ID { return txn.ID{Client: me, Seq: seq} }

func submit(seq uint64, w txn.Work) []byte {
	return enc(&txn.Submit{ID: tid(seq), Session: 1, LowWater: 1, Work: w})
}

// ours are the secrets of the transactions of these tests, and hashes their hashes.
var (
	ours   = struct{ commit, abort twopc.Secret }{twopc.Secret{1}, twopc.Secret{2}}
	hashes = twopc.SecretHashes{Commit: ours.commit.Hash(), Abort: ours.abort.Hash()}
)

// prepare is of shards 0, the shard under test, and 5.
func prepare(seq uint64, w txn.Work) []byte {
	members := []twopc.Member{{Shard: 0, Session: 1}, {Shard: 5, Session: 9}}
	return enc(&twopc.Prepare{ID: tid(seq), LowWater: 1, Members: members, Work: w, Secrets: hashes})
}

func commit(seq uint64) []byte { return enc(&twopc.Commit{ID: tid(seq), Secret: ours.commit}) }

func abort(seq uint64) []byte {
	return enc(&twopc.Abort{ID: tid(seq), Because: 5, Secret: ours.abort})
}

func resolve(seq uint64) []byte { return enc(&twopc.Resolve{ID: tid(seq), Session: 1}) }

// writes puts "v" under keys, and deletes deletes them.
func writes(keys ...string) (w txn.Work) {
	for _, k := range keys {
		w.Writes = append(w.Writes, txn.Write{Key: []byte(k), Value: []byte("v")})
	}
	return w
}

func deletes(keys ...string) (w txn.Work) {
	for _, k := range keys {
		w.Writes = append(w.Writes, txn.Write{Key: []byte(k), Delete: true})
	}
	return w
}

// saw reads keys as a client does, from the applied state.
func (o *one) saw(keys ...string) (w txn.Work) {
	for _, k := range keys {
		v := o.s.Value([]byte(k))
		w.Reads = append(w.Reads, txn.Read{Key: []byte(k), Found: v.Found, At: v.At})
	}
	return w
}

// scanned is a scan of the applied state.
func (o *one) scanned(start, end string) txn.Work {
	return txn.Work{Ranges: []txn.Range{{Start: []byte(start), End: []byte(end), At: txn.After(o.s.Applied())}}}
}

func join(ws ...txn.Work) (out txn.Work) {
	for _, w := range ws {
		out.Reads = append(out.Reads, w.Reads...)
		out.Ranges = append(out.Ranges, w.Ranges...)
		out.Writes = append(out.Writes, w.Writes...)
	}
	return out
}

func (o *one) has(key string) bool { return o.s.Value([]byte(key)).Found }

// put writes a key by a transaction of its own.
func (o *one) put(key string) {
	o.puts++
	o.log(participant.Encode(wire.KindSubmit, submit(1_000_000+o.puts, writes(key))))
}

var _ failer = (*testing.T)(nil)

// claims returns the number of transactions with claims.
func (l *Leader) claims() int {
	n, _ := l.order.Claimed()
	return n
}

func init() { slab.OverwriteFreed() }
