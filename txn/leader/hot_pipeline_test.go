package leader

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
)

var pipelineScenarios = []hotScenario{
	{"the next turn gets all announced writes, and nobody else does", "announcement-has-only-turn-keys tentative-for-all-turns", func(o *hotShard) {
		o.queue(root, 1, hotKey)
		o.queue(root, 2, hotKey)
		o.expect("at first", o.values(), "1:")
		o.announce(root, 1, sets(hotKey, "a"), sets("g", "b"))
		o.ask(root, wire.KindRead, &txn.ReadRequest{Nonce: 7, Keys: [][]byte{[]byte("g")}, Turn: 2})
		o.expect("in the turn", o.values(), "2:a? 7:b?")
		o.queue(root, 3)
		o.ask(root, wire.KindRead, &txn.ReadRequest{Nonce: 8, Keys: [][]byte{[]byte(hotKey)}})
		o.ask(root, wire.KindRead, &txn.ReadRequest{Nonce: 9, Keys: [][]byte{[]byte(hotKey)}, Turn: 3})
		o.expect("others", o.values(), "8: 9:")
	}},
	{"commands are logged in the order of their announcements", "announced-order-ignored", func(o *hotShard) {
		o.line(3)
		for _, rank := range []uint64{3, 2, 1} {
			o.ask(root, wire.KindPrepare, o.lastIn(rank))
		}
		o.goOn()
		o.expect("the votes", o.heard(), "committed, committed, committed")
	}},
	{"an announcement needs the turn", "announcement-without-turn", func(o *hotShard) {
		o.queue(root, 1, hotKey)
		o.queue(root, 2, hotKey)
		o.announce(root, 2, sets(hotKey, "early"))
		o.announce(root, 1, sets(hotKey, "a"))
		o.expect("the turns", o.values(), "1: 2:a?")
		o.expect("counted", o.Traffic().PipelinedTurns, uint64(2))
	}},
	{"and the right to write", "announcement-without-right", func(o *hotShard) {
		o.warm()
		o.queue(billing, 1, hotKey)
		o.queue(root, 2, hotKey)
		o.announce(billing, 1, sets(hotKey, "a"))
		o.expect("the turns", o.values(), "1:")
	}},
	{"a value with an expiry is not handed on", "tentative-with-expiry", func(o *hotShard) {
		o.queue(root, 1, hotKey)
		o.queue(root, 2, hotKey)
		o.announce(root, 1, txn.Write{Key: []byte(hotKey), Expiry: txn.TTL(wire.Second)})
		o.expect("the turns", o.values(), "1:")
	}},
	{"a failure voids all behind it, also later ones", "failure-voids-nothing", func(o *hotShard) {
		o.line(2)
		o.queue(root, 3, hotKey)
		o.queue(root, 4, hotKey)
		second := o.lastIn(2)
		o.ask(root, wire.KindPrepare, second)
		o.ask(root, wire.KindRead, &txn.ReadRequest{Purpose: txn.PurposeEnd, Turn: 1})
		o.announce(root, 3, sets(hotKey, 3))
		o.goOn()
		o.expect("the turns", o.values(), "3:2? 4:")
		o.expect("the second", o.statusOf(second.ID), txn.StatusRefused)
	}},
	{"so does a timeout, although the client is alive", "announcement-lasts", func(o *hotShard) {
		o.line(1)
		o.after(times.DefaultRecoverAfter / 4)
		o.ask(root, wire.KindRead, &txn.ReadRequest{Purpose: txn.PurposeAlive, Turn: 1})
		o.after(times.DefaultRecoverAfter / 4)
		o.queue(root, 2, hotKey)
		o.expect("the next turn", o.values(), "2:")
	}},
	{"only a few are open", "announcements-without-bound", func(o *hotShard) {
		o.line(16)
		o.queue(root, 17, hotKey)
		o.expect("a further turn", o.values(), "")
		o.ask(root, wire.KindPrepare, o.lastIn(1))
		o.expect("after the first command", o.values(), "17:16?")
	}},
	{"it bars other writers and turns of any age, which then come next", "announcement-bars-nobody older-turn-breaks-line", func(o *hotShard) {
		o.queue(root, 5, hotKey)
		o.announce(root, 5, sets(hotKey, "a"))
		o.expect("the first turn", o.values(), "5:")
		o.expect("a put", o.as(root, wire.KindSubmit, o.submitOf(root, writes(hotKey))), "refused")
		o.queue(root, 1)
		o.queue(root, 6, hotKey)
		o.expect("other turns", o.values(), "")
		m := o.last(writes(hotKey))
		m.Turn = 5
		o.ask(root, wire.KindPrepare, m)
		o.goOn()
		o.expect("afterwards", o.values(), "1:")
	}},
	{"but not a call from within its own function", "", func(o *hotShard) {
		o.queue(root, 5, hotKey)
		o.queue(root, 4)
		o.expect("the turns", o.values(), "5: 4:")
	}},
	{"a copy of a request cannot change its keys", "", func(o *hotShard) {
		o.queue(root, 1, hotKey)
		o.queue(root, 2, hotKey)
		o.queue(root, 2)
		o.announce(root, 1, sets(hotKey, "a"))
		o.expect("the turns", o.values(), "1: 2:a?")
	}},
	{"a command does not wait for it while others wait for its locks", "follower-ignores-awaited", func(o *hotShard) {
		o.line(2)
		m := o.lastIn(2)
		o.ask(root, wire.KindPrepare, m)
		o.as(root, wire.KindRead, &txn.ReadRequest{Purpose: txn.PurposeAwaited, Turn: m.ID.Seq})
		o.expect("its status", o.statusOf(m.ID), txn.StatusRefused)
	}},
}
