package command

import (
	"testing"
	"time"
)

// The server knows the shard's time only as of its last answer, which may have been delayed. So no
// command may turn a new time to live into a time of day.
func TestALaterCommandKeepsANewTimeToLive(t *testing.T) {
	h, ctx := start(t), t.Context()
	for _, lines := range [][]string{
		{"SET a 1 EX 100", "INCR a"},
		{"SET a 1 EX 100", "SET a 2 KEEPTTL"},
		{"DEL a", "SADD a x", "EXPIRE a 100", "SADD a y"},
	} {
		tx := h.db.Begin()
		for _, line := range lines {
			h.in(tx, line)
		}
		beforeCommit := time.Now()
		h.must(tx.Commit(ctx))
		at, err := h.db.Begin().Expires(ctx, "a")
		h.must(err)
		if at.Before(beforeCommit.Add(100 * time.Second)) {
			t.Errorf("%q: the key lives for %v", lines, at.Sub(beforeCommit))
		}
	}
}
