package client

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
	"github.com/anodekv/anode/txn/turn"
	"github.com/anodekv/anode/txn/watch"
)

// MisreadStamp returns a stamp whose text or generations are wrong, or "". Its cluster was
// bootstrapped with two shards, and has four.
func MisreadStamp() string {
	l := slots.NewLayout(topology.NewMap(2), 4, nil)
	for generations, text := range map[string]string{"11xx": "1", "1xxx": "1.x", "111x": "1.1.1", "1100": "1.1.0.0", "xxx2": "x.x.x.2"} {
		var shards []watch.Shard
		for g, digit := range generations {
			shards = append(shards, watch.Shard{ID: wire.ShardID(g), Generation: wire.Generation(digit - '0'), Known: digit != 'x'})
		}
		s := Stamp{generations: generationsOf(l, shards)}
		if s.generations != text || !slices.EqualFunc(s.shards(l), shards, func(a, b watch.Shard) bool { return a == b || !a.Known && !b.Known }) {
			return fmt.Sprint(generations, " becomes ", s.generations, s.shards(l))
		}
	}
	return ""
}

func TestStampsOfAddedShards(t *testing.T) {
	if wrong := MisreadStamp(); wrong != "" {
		t.Error(wrong)
	}
}

// MisjudgedLockedScan returns what is wrong, or "". Only shard 0 knows the timestamp of a locked
// snapshot, so a scan of all shards must read the present.
func MisjudgedLockedScan() string {
	released := slots.Entries{{Version: 3, Changed: 100, Slots: slots.All().Minus(slots.OfKey([]byte("moves")))}}
	for name, l := range map[string]*slots.Layout{
		"at rest":       slots.NewLayout(topology.NewMap(2), 2, nil),
		"during a move": slots.NewLayout(topology.NewMap(1), 2, released),
	} {
		n, b := contention{atLockedSnapshot: true, turn: &ownTurn{layout: l}}, buffer{readTime: readTime{at: 7}}
		n.turn.addAt(0, turn.Key([]byte("stays")), true, false)
		cur := cursor{slots: slots.All(), request: txn.ScanRequest{Time: b.at}}
		if err := n.beforeScan(context.Background(), &b, &cur); err != nil || b.at != 0 || cur.request.Time != 0 {
			return fmt.Sprintf("%s, the scan reads at %d: %v", name, cur.request.Time, err)
		}
	}
	return ""
}

func TestAScanOfFurtherShardsLeavesTheLockedSnapshot(t *testing.T) {
	if wrong := MisjudgedLockedScan(); wrong != "" {
		t.Error(wrong)
	}
}

func TestCopiesLoseTheKeysThatOthersHaveTaken(t *testing.T) {
	slot := slots.OfKey([]byte("moves"))
	released := slots.Entry{Version: 3, Changed: 100, Slots: slots.All().Minus(slot)}
	taken := slots.Entry{Shard: 1, Version: 4, Changed: 101, Slots: slot}
	for _, c := range []struct {
		entries slots.Entries
		left    int
	}{{slots.Entries{released}, 2}, {slots.Entries{taken}, 1}, {slots.Entries{released, taken}, 1}} {
		s := shardCursor{pairs: []txn.Pair{{Key: []byte("moves")}, {Key: []byte("stays")}}}
		s.next.Copy = true
		cur := cursor{layout: slots.NewLayout(topology.NewMap(1), 2, c.entries)}
		if cur.dropForeign(&s); len(s.pairs) != c.left {
			t.Errorf("with the facts %v, %d keys are left", c.entries, len(s.pairs))
		}
	}
}

func TestTheCopyOfASourceBeatsThatOfItsTarget(t *testing.T) {
	released := slots.Entries{{Shard: 1, Version: 3, Changed: 100}}
	cur := cursor{layout: slots.NewLayout(topology.NewMap(2), 2, released), shards: make([]shardCursor, 2), copies: []Copy{{Shard: 0}, {Shard: 1}}}
	for g, value := range []string{"old", "new"} {
		cur.shards[g].next.Shard, cur.shards[g].pairs = wire.ShardID(g), []txn.Pair{{Key: []byte("k"), Value: []byte(value)}}
	}
	cur.readCopies()
	if p, err := cur.peek(t.Context()); err != nil || string(p.Value) != "new" {
		t.Errorf("got %v: %v", p, err)
	}
}
