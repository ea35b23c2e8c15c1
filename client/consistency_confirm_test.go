package client_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
)

// trustsAnUnconfirmedRead reads a quiet shard, and then a key that this client knows to be newer
// at another one. Only ticks can admit that, and only if followers confirm the first read.
func trustsAnUnconfirmedRead(t *testing.T) (wrong string) {
	synctest.Test(t, func(t *testing.T) {
		d := newDistant(t, 2, 3, time.Millisecond)
		c, quiet, fresh := d.open(), d.keyAt(0, "~"), d.keyAt(1, "~")
		d.gets(c, 5, 1)
		var silent atomic.Bool
		d.tap.Store(new(func(_ wire.Addr, p transport.Datagram) {
			if silent.Load() && wire.KindOf(p.Data) == wire.KindConfirm {
				clear(p.Data)
			}
		}))
		for _, want := range []uint64{2, 3} {
			silent.Store(false)
			d.must(c.Put(t.Context(), fresh, nil))
			_, err := c.Get(t.Context(), fresh)
			d.must(err)
			silent.Store(want == 3)
			before := c.Stats().Operations
			d.must(c.View(t.Context(), func(ctx context.Context, tx *client.Txn) error {
				err := inSteps(quiet, fresh)(ctx, tx)
				if calls := c.Stats().Operations - before; calls != want {
					wrong = fmt.Sprintf("silent followers: %v; %d calls, want %d", silent.Load(), calls, want)
				}
				return err
			}))
		}
	})
	return wrong
}

func TestTicksNeedFollowers(t *testing.T) {
	if wrong := trustsAnUnconfirmedRead(t); wrong != "" {
		t.Error(wrong)
	}
}
