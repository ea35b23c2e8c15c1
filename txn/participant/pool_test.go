package participant

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// A snapshot may use the records of a session that was not copied since it was taken.
func TestRecordsOfASnapshotAreNotReused(t *testing.T) {
	for _, copied := range []uint64{0, 1} {
		s := newState()
		s.snapshots = 1
		r := &record{id: txn.ID{Client: 1, Seq: 2}}
		of := &session{client: 1, op: 1, lowWater: 9, copied: copied, records: []*record{r}}
		s.prune(of)
		reused := len(s.pool.records) == 1
		if reused != (copied == 1) || reused && (s.pool.getRecord() != r || r.id.Seq != 0) || !reused && r.id.Seq != 2 {
			t.Errorf("copied after snapshot %d: reused %v, %+v", copied, reused, r)
		}
	}
}

func TestListsOfASubmitAreReused(t *testing.T) {
	var pool commandPool
	body := func(reads, writes int) []byte {
		work := txn.Work{Reads: make([]txn.Read, reads), Writes: make([]txn.Write, writes)}
		for i := range work.Writes {
			work.Writes[i].Key = []byte("k")
		}
		return txn.SubmitBody.Append(nil, &txn.Submit{Work: work})
	}
	decode := func(b []byte) txn.Work {
		c := pool.submits.get()
		if err := txn.SubmitBody.DecodeShared(b, &c.Message); err != nil {
			t.Fatal(err)
		}
		defer pool.put(c)
		return c.Message.Work
	}
	first := decode(body(10, 5))
	if second := decode(body(1, 0)); &second.Reads[0] != &first.Reads[0] || first.Writes[4].Key != nil {
		t.Error("they are not, or contain old values")
	}
	if third := decode(body(10, 5)); &third.Reads[0] != &first.Reads[0] || &third.Writes[0] != &first.Writes[0] {
		t.Error("a smaller submit in between lost the lists")
	}
	decode(body(maxPooledEntries+1, 1))
	if last := decode(body(1, 1)); cap(last.Reads) > maxPooledEntries {
		t.Errorf("a list of %d reads is kept", cap(last.Reads))
	}
}

// preparedChanges reports whether a prepared transaction changes while it is in use: when the log's
// memory is reused, or when later ones are prepared while a snapshot or a result refers to it.
func preparedChanges(t *testing.T) bool {
	o := newOne(t)
	command := Encode(wire.KindPrepare, prepare(1, writes("a")))
	o.log(command)
	clear(command)
	inSnapshot := &o.Snapshot().sessions.tree.Items()[0].records[0].prepare.Work
	o.do(wire.KindCommit, commit(1))
	o.do(wire.KindPrepare, prepare(2, writes("b")))
	released := o.log(Encode(wire.KindCommit, commit(2)), Encode(wire.KindPrepare, prepare(3, writes("c"))))[0].Released
	return string(inSnapshot.Writes[0].Key) != "a" || string(released.Writes[0].Key) != "b"
}

func TestAPreparedTransactionIsNotReusedWhileInUse(t *testing.T) {
	if preparedChanges(t) {
		t.Error("it has changed")
	}
}
