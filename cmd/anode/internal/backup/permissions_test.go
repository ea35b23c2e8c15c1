package backup

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/anodekv/anode/cmd/anode/internal/dump"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/gate"
	"github.com/anodekv/anode/txn/participant"
)

// The log has denied transactions, too. Replay begins at the empty state, or at a checkpoint that
// has the user and its session.
func TestReplayDeniesWhatTheShardHasDenied(t *testing.T) {
	for _, checkpoint := range []bool{false, true} {
		w := newWorld(t, 1, 1)
		m, user := w.shards[0], perm.Record{ID: 5, Name: "billing", Permissions: perm.Permissions{Write: []string{"bill/"}}}
		client, session := txn.ClientOf(user.ID, 1), wire.Op(0)
		store := func() {
			m.add(wire.KindSetUser, perm.SetUserBody.Append(nil, &perm.SetUser{Records: []perm.Encoded{user.Encoded()}}), func(participant.Result) {})
		}
		put := func(key string) {
			w.seq++
			s := txn.Submit{ID: txn.ID{Client: client, Seq: w.seq}, Session: session, Credential: user.ID,
				Work: txn.Work{Writes: []txn.Write{{Key: []byte(key), Value: fmt.Append(nil, w.seq)}}}}
			m.add(wire.KindSubmit, txn.SubmitBody.Append(nil, &s), func(participant.Result) {})
		}
		store()
		m.add(wire.KindOpenSession, txn.OpenSessionBody.Append(nil, &txn.OpenSession{Client: client, First: 1, Credential: user.ID, Salt: 1}),
			func(r participant.Result) { session = r.Session })
		w.log(m)
		if w.sync(); checkpoint {
			w.checkpoint(m)
		}
		put("bill/1")
		put("tax/1")
		user.Version, user.Write = 1, []string{"tax/"}
		store()
		put("bill/1")
		put("tax/2")
		user.Revoked = true
		store()
		put("tax/2")
		w.settle()

		into, path := t.TempDir(), w.dumpPath()
		w.backUp(into)
		a, err := Open(into)
		if err == nil {
			_, err = dumpTo(a, time.Time{}, path)
		}
		if err != nil {
			t.Fatal(err)
		}
		if got, want := read(t, path), (map[string]string{"bill/1": "1 until 0", "tax/2": "4 until 0"}); !maps.Equal(got, want) {
			t.Errorf("with a checkpoint %v: %v, want %v", checkpoint, got, want)
		}
	}
}

// The revocation has reached only one shard. It is in the log, or also in the last checkpoint.
func TestAllRevocationsOfABackupApply(t *testing.T) {
	for _, checkpoint := range []bool{false, true} {
		w, into := newWorld(t, 3, 2), t.TempDir()
		store := func(m *member, user perm.Record) {
			m.add(wire.KindSetUser, perm.SetUserBody.Append(nil, &perm.SetUser{Records: []perm.Encoded{user.Encoded()}}), func(participant.Result) {})
			w.settle()
		}
		store(w.shards[0], perm.Record{ID: 5, Name: "leaked"})
		store(w.shards[0], perm.Record{ID: 6, Name: "kept"})
		at := timeOf(w.now + 10_000)
		w.now += 1e9
		store(w.shards[1], perm.Record{ID: 5, Name: "leaked", Revoked: true})
		w.backUp(into)
		if checkpoint {
			w.checkpoint(w.shards[1])
		}
		w.settle()

		s, _ := dumpOfBackup(w, into, at)
		if len(s.Users) != 2 || !s.Users[0].Record().Revoked || s.Users[1].Record().Revoked {
			t.Errorf("with a checkpoint %v: %+v", checkpoint, s.Users)
		}
	}
}

func TestABackupKnowsThatARestoreHadNotEnded(t *testing.T) {
	w := newWorld(t, 3, 2)
	for _, g := range []gate.Gate{{Restore: 1, Client: 7}, {Restore: 1}} {
		w.shards[1].add(wire.KindSetGate, gate.SetBody.Append(nil, &gate.Set{Gate: g}), func(participant.Result) {})
		w.settle()
		at := timeOf(w.now + 10_000)
		w.now += 1e9
		w.settle()
		if _, a := dumpOfBackup(w, t.TempDir(), at); a.Restoring != g.Closed() {
			t.Errorf("at the gate %+v: restoring is %v", g, a.Restoring)
		}
	}
}

func dumpOfBackup(w *world, into string, at time.Time) (dump.Summary, *Archive) {
	w.t.Helper()
	w.backUp(into)
	a, err := Open(into)
	if err != nil {
		w.t.Fatal(err)
	}
	s, err := dumpTo(a, at, w.dumpPath())
	if err != nil {
		w.t.Fatal(err)
	}
	return s, a
}
