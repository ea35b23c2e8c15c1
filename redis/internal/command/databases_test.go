package command

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/redis/internal/encoding"
)

// at returns a harness for another database.
func (h *harness) at(db encoding.DB) *harness { return &harness{Store: h.Store, t: h.t, selected: db} }

func TestANameHasOneShardInAllDatabases(t *testing.T) {
	h, seen := start(t), map[string]bool{}
	for _, name := range split(numbered("# a}b# {#} {#}x #{#} {}# a{b{#}} {# \x00{#} \x00\xe1\x00\x01#", 4)) {
		for db := range encoding.DB(encoding.Databases) {
			key := encoding.Key(db, name)
			if got, ok := encoding.Name(key); !ok || got != string(name) || encoding.Database(key) != db || seen[key] {
				t.Errorf("%q of database %d is stored as %q", name, db, key)
			}
			seen[key] = true
			if shard := h.db.ShardOf(encoding.Key(0, name)); h.db.ShardOf(key) != shard || h.db.ShardOf(encoding.NewID(key).Elements()) != shard {
				t.Errorf("%q of database %d is on another shard", name, db)
			}
		}
	}
}

func TestCommandsOnAllKeysStayInTheirDatabase(t *testing.T) {
	h := start(t)
	one, last := h.at(1), h.at(15)
	for _, run := range []func(*harness, string) []string{(*harness).do, func(h *harness, line string) []string { return flatten(h.run(line)[0]) }} {
		h.run("mset k 0 \x00 0")
		one.run("mset k 1 k{t}1 1 k{t}2 1 x{t} 1", "sadd s a")
		last.run("set only 15")
		want := func(h *harness, line, want string) {
			t.Helper()
			if got := strings.Join(slices.Sorted(slices.Values(run(h, line))), " "); got != want {
				t.Errorf("%s in database %d: got %q, want %q", line, h.selected, got, want)
			}
		}
		want(h, "keys *", "\x00 k")
		want(one, "keys k*", "k k{t}1 k{t}2")
		want(one, "keys k{t}*", "k{t}1 k{t}2")
		want(one, "scan 0 type set", "0 s")
		want(last, "randomkey", "only")
		want(one, "dbsize", "5")
		want(one, "flushdb", "OK")
		want(one, "dbsize", "0")
		want(h, "dbsize", "2")
		want(h, "flushdb", "OK")
		want(last, "dbsize", "1")
		h.run("set k 0")
		want(one, "flushall", "OK")
		want(h, "dbsize", "0")
		want(last, "dbsize", "0")
	}
}

func TestAMovedCollectionKeepsItsElementsAndItsExpiry(t *testing.T) {
	h := start(t)
	h.run("hset h f v", "expireat h 4000000000", "move h 3")
	h.at(3).run("copy h h db 4")
	h.must(newCleaner(h.Store).pass(t.Context()))
	h.wantStored(2, 2)
	h.want("exists h", "0")
	for _, db := range []encoding.DB{3, 4} {
		h.at(db).want("hgetall h", "f v")
		h.at(db).want("expiretime h", "4000000000")
	}
}

func TestACursorWorksAtEveryServer(t *testing.T) {
	h := start(t)
	for _, db := range []encoding.DB{0, 7} {
		names := strings.Fields(numbered("k# {t}#", 6))
		h.at(db).run("mset " + strings.Join(names, " v ") + " v")
		var got []string
		for cursor := ""; cursor != "0"; {
			server := &harness{Store: New(h.db), t: t, selected: db}
			reply := server.do(fmt.Sprintf("scan 0%s count 5", cursor))
			cursor, got = reply[0], append(got, reply[1:]...)
			if strings.HasPrefix(cursor, "ERR") {
				t.Fatal(cursor)
			}
		}
		if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(names))) {
			t.Errorf("database %d has %q", db, got)
		}
	}
}

func TestOldCursorsMakeRoom(t *testing.T) {
	h := start(t)
	other := &harness{Store: New(h.db), t: t}
	h.cursors.maxBytes = 3 * (cursorBytes + len("k2"))
	h.run("mset" + numbered("k# v", 5))
	var cursors []string
	for range 6 {
		cursors = append(cursors, h.do("scan 0 count 2")[0])
	}
	for _, server := range []*harness{h, other} {
		server.want("scan "+cursors[2], "ERR invalid cursor*")
		server.want("scan "+cursors[3], "0 k2 k3 k4")
		server.want("scan 12345", "ERR invalid cursor*")
	}
	if n := h.countStored("\x00l"); n != 3 {
		t.Errorf("the cluster has %d cursors", n)
	}
	newest := h.cursors.cursor(h.cursors.first + 2)
	if at, err := h.db.Begin().Expires(t.Context(), cursorKey(newest)); err != nil || at.IsZero() {
		t.Errorf("a cursor outlives its server for ever: %v", err)
	}
}
