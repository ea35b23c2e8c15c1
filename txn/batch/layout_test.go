package batch

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/slots"
)

func callsStayInTheirLayout() {
	c, p := start()
	work := p.updating("v", c.key(0, "a"))
	tokens := []uint64{p.commit(work), p.put("v", c.key(0, "b")), p.read(true, c.key(0, "c")), p.read(true, c.key(0, "d"))}
	p.SetLayout(c.now, slots.NewLayout(c.keys, testShards+1, nil))
	p.settle()
	p.expect(coordinator.ResultMoved, tokens...)
	p.expectSent(0, wire.KindSubmit, wire.KindRead)
}

func movingKeysDelayOnlyTheirCallers() {
	c, p := start()
	p.SetLayout(c.now, slots.NewLayout(c.keys, testShards, slots.Entries{{Shard: 1, Version: 7}}))
	moving := []uint64{p.put("v", c.key(1, "a")), p.read(true, c.key(1, "b"))}
	put, read := p.put("v", c.key(0, "c")), p.read(true, c.key(0, "d"))
	p.settle()
	p.expect(0, moving...)
	p.expect(coordinator.ResultCommitted, put)
	p.expect(coordinator.ResultValues, read)
}
