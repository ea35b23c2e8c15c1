package command

import (
	"context"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
)

// A time to live counts from the commit, so until then its end moves. A time of day does not.
func TestRenameAndCopyKeepTheKindOfExpiry(t *testing.T) {
	h := start(t)
	moves := func(command string) (moves bool) {
		h.must(h.db.Update(t.Context(), func(ctx context.Context, tx *client.Txn) error {
			h.in(tx, command+" from to")
			first, err := tx.Expires(ctx, "to")
			h.must(err)
			time.Sleep(time.Millisecond)
			second, err := tx.Expires(ctx, "to")
			moves = !second.Equal(first)
			return err
		}))
		return moves
	}
	for _, command := range []string{"rename", "renamenx", "copy"} {
		for _, create := range []string{"set from v", "sadd from v"} {
			h.run("del from to", create, "pexpireat from 4102444800123")
			if moves(command) || h.do("pexpiretime to")[0] != "4102444800123" {
				t.Errorf("%s, %s: the time of day is now %v", create, command, h.do("pexpiretime to"))
			}
			for whole := true; whole; { // see moved
				h.run("del from to", create, "expire from 5000")
				h.must(h.db.Update(t.Context(), func(ctx context.Context, tx *client.Txn) error {
					at, err := tx.Expires(ctx, "from")
					whole = at.Nanosecond()%int(time.Millisecond) == 0
					return err
				}))
			}
			if !moves(command) {
				t.Errorf("%s, %s: the time to live has become a time of day", create, command)
			}
			if ttl := h.do("ttl to")[0]; len(ttl) != 4 || ttl < "4900" || ttl > "5100" {
				t.Errorf("%s, %s: the time to live is %s", create, command, ttl)
			}
		}
	}
}
