package participant

import (
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/mvcc/slab"
	"github.com/anodekv/anode/txn/topology"
	"github.com/anodekv/anode/txn/twopc"
)

// me is the client of most transactions.
const me txn.ClientID = 7

// failer is the part of testing.T that helpers need.
type failer interface {
	Helper()
	Fatalf(string, ...any)
	Errorf(string, ...any)
}

// one is a state to which a test applies commands one by one.
type one struct {
	t failer
	*State
	puts uint64
}

func newState() *State { return New(Config{Map: topology.NewMap(1)}) }

// newOne returns the state of shard 0, with the session of me open by op 1.
func newOne(t failer) *one {
	o := &one{t: t, State: newState()}
	o.do(wire.KindOpenSession, enc(&txn.OpenSession{Client: me, First: 1}))
	if len(o.sessions) != 1 || o.sessions[me].op != 1 {
		t.Fatalf("no session")
	}
	return o
}

// enc encodes a body as clients and leaders do.
func enc(v any) []byte {
	switch m := v.(type) {
	case *txn.Submit:
		return txn.SubmitBody.Append(nil, m)
	case *twopc.Prepare:
		return twopc.PrepareBody.Append(nil, m)
	}
	return wire.AppendValue(nil, v)
}

// log applies one entry.
func (o *one) log(commands ...[]byte) []Result { return o.Apply(o.Applied()+1, 0, commands, nil) }

// do applies one command. If its result is known before, it must be the same.
func (o *one) do(kind wire.Kind, body []byte) Result {
	o.t.Helper()
	b := Encode(kind, body)
	d := o.NewDecoder()
	c, bad := d.Decode(b)
	if bad != nil {
		o.t.Fatalf("%v: %s", kind, bad.Detail)
	}
	known, ok := o.Known(c)
	r := o.log(b)[0]
	if ok && (known.Status != r.Status || known.Time != r.Time || known.Session != r.Session) {
		o.t.Errorf("%v: known as %+v, applied as %+v", kind, known, r)
	}
	return r
}

func (o *one) status(kind wire.Kind, body []byte) txn.Status {
	o.t.Helper()
	return o.do(kind, body).Status
}

func (o *one) want(got, want txn.Status, what string) {
	o.t.Helper()
	if got != want {
		o.t.Errorf("%s: %v, want %v", what, got, want)
	}
}

// wantObjection expects that an outcome was not accepted.
func (o *one) wantObjection(r Result, what string) {
	o.t.Helper()
	if r.Status != 0 || r.Objection == "" {
		o.t.Errorf("%s: %+v, want an objection", what, r)
	}
}

func (o *one) wantPrepared(seqs ...uint64) {
	o.t.Helper()
	var got []uint64
	for _, id := range o.Prepared() {
		got = append(got, id.Seq)
	}
	if !slices.Equal(got, seqs) {
		o.t.Errorf("prepared: %v, want %v", got, seqs)
	}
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
		v := o.Value([]byte(k))
		w.Reads = append(w.Reads, txn.Read{Key: []byte(k), Found: v.Found, At: v.At})
	}
	return w
}

// scanned is a scan of the applied state.
func (o *one) scanned(start, end string) txn.Work {
	return txn.Work{Ranges: []txn.Range{{Start: []byte(start), End: []byte(end), At: txn.After(o.Applied())}}}
}

func join(ws ...txn.Work) (out txn.Work) {
	for _, w := range ws {
		out.Reads = append(out.Reads, w.Reads...)
		out.Ranges = append(out.Ranges, w.Ranges...)
		out.Writes = append(out.Writes, w.Writes...)
	}
	return out
}

func (o *one) has(key string) bool { return o.Value([]byte(key)).Found }

// put writes a key by a transaction of its own.
func (o *one) put(key string) {
	o.puts++
	o.log(Encode(wire.KindSubmit, submit(1_000_000+o.puts, writes(key))))
}

// checkSums recounts what the state updates with each change.
func (o *one) checkSums() {
	o.t.Helper()
	var digest uint64
	records, prepared, orphans := 0, []txn.ID{}, []txn.ID{}
	for _, s := range o.sessions {
		digest += s.digest()
		records += len(s.records)
		for i, r := range s.records {
			digest += r.digest()
			if r.status == txn.StatusYes {
				prepared = append(prepared, r.id)
			}
			if (r.prepare != nil) != (r.status == txn.StatusYes) || i > 0 && s.records[i-1].id.Seq >= r.id.Seq {
				o.t.Fatalf("record %+v", r)
			}
			if r.id.Seq < s.tooLate() && !r.needed() && !s.owes(r) {
				o.t.Fatalf("%v is below the mark %d and is kept as %v", r.id, s.lowWater, r.status)
			}
			if r.id.Seq < s.tooLate() && r.status == txn.StatusCommitted {
				orphans = append(orphans, r.id)
			}
		}
	}
	slices.SortFunc(prepared, txn.ID.Compare)
	slices.SortFunc(orphans, txn.ID.Compare)
	if !slices.Equal(orphans, append([]txn.ID{}, o.orphans.Items()...)) {
		o.t.Fatalf("orphans %v, kept %v", orphans, o.orphans.Items())
	}
	if digest != o.digest || records != o.records || !slices.Equal(prepared, append([]txn.ID{}, o.Prepared()...)) {
		o.t.Fatalf("kept digest %x, %d records, prepared %v; counted %x, %d, %v", o.digest, o.records, o.Prepared(), digest, records, prepared)
	}
}

var _ failer = (*testing.T)(nil)

func init() { slab.OverwriteFreed() }
