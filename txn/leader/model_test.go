package leader

import (
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
	"pgregory.net/rapid"
)

// someWork generates reads and writes of a client.
func someWork(t *rapid.T, s *participant.State) (w txn.Work) {
	key := rapid.Custom(func(t *rapid.T) []byte { return []byte{byte(rapid.IntRange('a', 'e').Draw(t, "key"))} })
	seen := wire.Op(rapid.IntRange(int(max(s.Applied(), 4)-4), int(s.Applied())).Draw(t, "seen"))
	for _, k := range rapid.SliceOfN(key, 0, 2).Draw(t, "reads") {
		r := txn.Read{Key: k, At: txn.After(seen)}
		if v, ok := s.Store().At(k, txn.After(seen)); ok && !v.Deleted {
			r.Found, r.At = true, v.At
		}
		w.Reads = append(w.Reads, r)
	}
	if rapid.IntRange(0, 3).Draw(t, "scan") == 0 {
		w.Ranges = append(w.Ranges, txn.Range{Start: key.Draw(t, "start"), At: txn.After(seen)})
	}
	for _, k := range rapid.SliceOfN(key, 1, 2).Draw(t, "writes") {
		w.Writes = append(w.Writes, txn.Write{Key: k, Value: []byte("v"), Delete: rapid.Bool().Draw(t, "delete")})
	}
	return w
}

// requests generates the requests of a client. Some are retransmitted or contradictory.
type requests struct {
	before [][]byte
	mark   uint64
}

func (r *requests) next(t *rapid.T, s *participant.State) []byte {
	if len(r.before) > 0 && rapid.IntRange(0, 5).Draw(t, "again") == 0 {
		return rapid.SampledFrom(r.before).Draw(t, "which")
	}
	low := max(r.mark, 1)
	seq := uint64(rapid.IntRange(int(max(low, 3)-2), int(low)+6).Draw(t, "seq"))
	mark := uint64(rapid.IntRange(0, int(min(seq, low+1))).Draw(t, "mark"))
	r.mark = max(r.mark, mark)
	var b []byte
	switch rapid.IntRange(0, 6).Draw(t, "kind") {
	case 0, 1:
		b = participant.Encode(wire.KindSubmit, enc(&txn.Submit{ID: tid(seq), Session: 1, LowWater: mark, Work: someWork(t, s)}))
	case 2, 3:
		members := []twopc.Member{{Shard: 0, Session: 1}, {Shard: 5, Session: 2}}
		b = participant.Encode(wire.KindPrepare, enc(&twopc.Prepare{ID: tid(seq), LowWater: mark, Members: members, Work: someWork(t, s), Secrets: hashes}))
	case 4:
		b = participant.Encode(wire.KindCommit, commit(seq))
	case 5:
		b = participant.Encode(wire.KindAbort, abort(seq))
	default:
		b = participant.Encode(wire.KindResolve, resolve(seq))
	}
	r.before = append(r.before, b)
	return b
}

// TestReplicasAgree sends a leader requests, copies of them and reads, advances the time, and
// changes the view. A follower only applies the log. After every op both must have the same hash.
// Only an outcome in the log may withdraw a yes-vote. At the end no request is waiting.
func TestReplicasAgree(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		leader, follower := newOne(t), newShard(t, Config{}).s
		var client requests
		apply := func() {
			n := rapid.IntRange(0, len(leader.pending)).Draw(t, "batch")
			batch := leader.pending[:n:n]
			leader.pending = leader.pending[n:]
			if rapid.IntRange(0, 9).Draw(t, "noise") == 0 {
				batch = append(batch, rapid.SliceOf(rapid.Byte()).Draw(t, "bytes"))
			}
			proposed := txn.Timestamp(rapid.IntRange(0, 100).Draw(t, "time"))
			voted := leader.s.Prepared()
			leader.logAt(proposed, batch...)
			follower.Apply(follower.Applied()+1, proposed, batch, nil)
			if leader.s.Hash() != follower.Hash() {
				t.Fatalf("replicas differ after op %d", follower.Applied())
			}
			keepVotes(t, leader.s, voted, batch)
		}
		for step := range rapid.IntRange(1, 80).Draw(t, "steps") {
			switch rapid.IntRange(0, 9).Draw(t, "what") {
			case 0, 1, 2:
				apply()
			case 3:
				leader.send(wire.KindRead, readAs(uint64(step), rapid.Bool().Draw(t, "linearizable"), "a", "c"))
			case 4:
				leader.now = leader.now.Add(wire.Duration(rapid.IntRange(0, 6).Draw(t, "ms")) * wire.Millisecond)
				leader.Tick(leader.now)
				leader.takeReady()
			case 5:
				if rapid.IntRange(0, 4).Draw(t, "view change") == 0 {
					leader.Follow(leader.view + 1)
					leader.Lead(leader.now, leader.view+2)
					leader.takeReady()
				}
			default:
				b := client.next(t, leader.s)
				leader.send(wire.Kind(b[0]), b[1:])
			}
		}
		leader.Tick(leader.now.Add(wire.Second))
		leader.takeReady()
		for len(leader.pending) > 0 {
			apply()
		}
		leader.restored()
		if s := leader.Stats(); s.Waiting+s.InFlight != 0 || leader.claims()+leader.order.Contenders()+leader.confirm.bytes != 0 {
			t.Fatalf("left behind: %+v", s)
		}
	})
}

// keepVotes expects that each transaction that had voted yes is still prepared, or that its outcome
// is in the batch.
func keepVotes(t *rapid.T, s *participant.State, voted []txn.ID, batch [][]byte) {
	d, prepared := s.NewDecoder(), s.Prepared()
	for _, id := range voted {
		ended := slices.Contains(prepared, id)
		for _, b := range batch {
			c, bad := d.Decode(b)
			if bad != nil || c.ID() != id {
				continue
			}
			switch c.(type) {
			case *participant.Commit, *participant.Abort:
				ended = true
			}
		}
		if !ended {
			t.Fatalf("%v is no longer prepared, and nothing in the log says why", id)
		}
	}
}
