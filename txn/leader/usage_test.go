package leader

import (
	"net/netip"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/turn"
	"github.com/anodekv/anode/txn/usage"
)

func TestTheHolderIsBlamedAndNotTheWaiter(t *testing.T) {
	put := func(o *one) { o.send(wire.KindSubmit, submit(2, writes("k"))) }
	queue := func(o *one) { o.take(20, turn.ForAttempt, "k", "k"); o.take(30, turn.ForAttempt, "k", "k") }
	for name, c := range map[string]struct{ hold, wait func(*one) }{
		"a write lock": {func(o *one) { o.prepareIn(0, 1, writes("k")) }, put},
		"a read lock":  {func(o *one) { o.prepareIn(0, 1, o.saw("k")) }, put},
		"a range lock": {func(o *one) { o.prepareIn(0, 1, o.scanned("a", "z")) }, put},
		"a claim":      {func(o *one) { o.send(wire.KindPrepare, prepare(1, writes("k"))) }, put},
		"a turn":       {func(o *one) { o.take(10, turn.ForAttempt, "k", "k") }, queue},
	} {
		o := newOne(t)
		c.hold(o)
		o.from = netip.MustParseAddrPort("10.9.9.9:9")
		c.wait(o)
		for range 10 {
			o.pass(20 * wire.Millisecond)
		}
		all := o.Usage().Clients
		if all[usage.Client{Host: wire.HostOf(alice)}].Waited < 100*wire.Millisecond || all[usage.Client{Host: wire.HostOf(o.from)}].Waited != 0 {
			t.Errorf("%s: %v", name, all)
		}
	}
}
