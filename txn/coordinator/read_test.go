package coordinator

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// beginRead reads one key of each shard. The returned function lets all shards give the same
// answer, and reports whether the read is consistent.
func beginRead(t *testing.T, c *Coordinator, linearizable bool, keys ...string) func(applied, changed wire.Op) bool {
	var raw [][]byte
	for _, key := range keys {
		raw = append(raw, []byte(key))
	}
	first := c.nonce + 1
	c.Read(0, first, txn.KeyRead{Keys: raw, ReadOptions: txn.ReadOptions{Linearizable: linearizable}})
	return func(applied, changed wire.Op) bool {
		for g := range keys {
			r := txn.ReadReply{Nonce: first + uint64(g), Values: make([]txn.Value, 1), Applied: applied, Changed: changed}
			c.Step(0, Target{Shard: wire.ShardID(g)}, wire.KindReadReply, enc(&r))
		}
		done := c.Ready().Done
		if len(done) != 1 || done[0].Result != ResultValues {
			t.Fatalf("the read has ended with %+v", done)
		}
		return done[0].Consistent
	}
}

// misjudgedRead returns a read for which Completion.Consistent is wrong, or "".
func misjudgedRead(t *testing.T) string {
	next := wire.Generation(1).Base()
	for _, r := range []struct {
		name                    string
		shards                  int
		known, applied, changed wire.Op
		linearizable, want      bool
	}{
		{"unchanged keys", 2, 10, 20, 10, true, true},
		{"changed keys", 2, 10, 20, 11, true, false},
		{"changed keys of one shard", 1, 10, 20, 11, true, true},
		{"leaders that may be deposed", 2, 10, 10, 5, false, false},
		{"answers without positions", 2, 10, 0, 0, true, false},
		{"versions that a rollback has brought back", 2, 10, next + 5, 5, true, false},
		{"the same versions later", 2, next + 5, next + 5, 5, true, true},
	} {
		c, keys := early(t)
		beginRead(t, c, false, keys...)(r.known, 0)
		answer := beginRead(t, c, r.linearizable, keys[:r.shards]...)
		beginRead(t, c, false, keys...)(r.applied, 0) // a later read overtakes it
		if answer(r.applied, r.changed) != r.want {
			return "a read of " + r.name
		}
	}
	return ""
}

func TestConsistentReads(t *testing.T) {
	if wrong := misjudgedRead(t); wrong != "" {
		t.Error(wrong)
	}
}

// Two reads of several shards could each hold a key for which the other one waits.
func TestOnlyReadsOfOneShardTakeTurns(t *testing.T) {
	c, keys := early(t)
	var raw [][]byte
	for i, key := range keys {
		raw = append(raw, []byte(key))
		c.Read(0, uint64(i), txn.KeyRead{Keys: raw, ReadOptions: txn.ReadOptions{ForUpdate: true, Age: wire.Second}})
		var r txn.ReadRequest
		if err := txn.ReadRequestBody.Decode(c.Ready().Send[0].Body, &r); err != nil || r.ForUpdate != (i == 0) || r.Age != wire.Second {
			t.Errorf("%d shards: %+v, %v", len(raw), r, err)
		}
	}
}
