package coordinator

import (
	"testing"

	"github.com/anodekv/anode/txn"
)

// Deletes may exceed the client's limits, up to the reserve.
func TestDeletesPassTheClientsOwnLimits(t *testing.T) {
	for name, change := range map[string]func(*Config){
		"open": func(cfg *Config) { cfg.MaxOpen = 3 },
		"span": func(cfg *Config) { cfg.MaxSpan = 3 },
		"held": func(cfg *Config) { cfg.MaxRecords = 3 },
	} {
		c := single(t, change)
		token := uint64(0)
		for ; token < 3; token++ {
			if !c.HasRoom(0, ClassWrite) {
				t.Errorf("%s: no room for write %d", name, token)
			}
			c.Commit(0, token, Commit{Work: putWork("k")})
		}
		c.Ready()
		if c.HasRoom(0, ClassWrite) || !c.HasRoom(0, ClassDelete) {
			t.Errorf("%s: there must be room for deletes, and not for writes", name)
		}
		c.Commit(0, token, Commit{Work: putWork("k")})
		wantDone(t, c, token, ResultOverloaded)
		for range reserve {
			token++
			c.Commit(0, token, Commit{Work: deleteWork("k")})
		}
		if r := c.Ready(); len(r.Done) != 0 || len(r.Send) != reserve {
			t.Errorf("%s: %d deletes were sent, %+v", name, len(r.Send), r.Done)
		}
		c.Commit(0, token+1, Commit{Work: deleteWork("k")})
		wantDone(t, c, token+1, ResultOverloaded)
		c.Commit(0, token+2, Commit{Work: txn.Work{Reads: []txn.Read{{Key: []byte("k")}}, Writes: []txn.Write{{Key: []byte("k"), Value: []byte("v")}}}})
		wantDone(t, c, token+2, ResultOverloaded)
	}
}
