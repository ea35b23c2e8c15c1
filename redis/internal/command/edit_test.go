package command

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/auth/audit"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/redis/internal/acl"
	"github.com/anodekv/anode/redis/internal/resp"
)

type unlimited struct{}

func (unlimited) Add(int) error { return nil }

// metered begins a transaction that adopts the memory of its writes, as those of a server do.
func (h *harness) metered() *client.Txn {
	tx := h.db.Begin()
	h.t.Cleanup(tx.Rollback)
	extra.Of(tx).SetMeter(unlimited{})
	return tx
}

func TestManyEditsSeldomCopyAString(t *testing.T) {
	const edits = 2000
	h := start(t)
	for _, lines := range [][]string{
		{"append k %08d"},
		{"setbit k %d0 1", "getbit k %d"},
		{"setrange k %d0 x", "expire k 100%d"},
		{"bitfield k set u8 #%d0 7", "set other %d"},
	} {
		tx, copied := h.metered(), 0
		var value []byte
		for i := range edits {
			for _, line := range lines {
				h.in(tx, fmt.Sprintf(line, i+1000))
			}
			now, err := tx.Get(t.Context(), "k")
			h.must(err)
			if value == nil || &now[0] != &value[0] {
				copied += len(now)
			}
			value = now
		}
		if copied > 10*len(value) {
			t.Errorf("%q: copied %d bytes for a string of %d", lines, copied, len(value))
		}
	}
}

// Commands in one transaction edit in place, and must give the same as each in its own.
func TestEditsInPlaceChangeNoResult(t *testing.T) {
	h, rng := start(t), rand.New(rand.NewPCG(5, 6))
	forms := []string{
		"append K xyN", "append K xyN", "setrange K N z", "setbit K N0 1", "setbit K N0 0", "setbit K N 2",
		"bitfield K incrby i13 N 77 overflow fail incrby u3 N 5 get i64 N", "bitfield K set u8 N 1 bad",
		"setrange K 0 \x00\xffA", "setrange K 1 b", "set K " + strings.Repeat("s", 300), "getset K N",
		"copy K K replace", "copy K K replace", "rename K K", "bitop or K K", "expire K 1000", "persist K",
		"sort numbers by nosort get K* store list", "lrange list 0 -1", "mget {k}a1 {k}b1",
	}
	var lines []string
	for range 1000 {
		line := forms[rng.IntN(len(forms))]
		for strings.Contains(line, "K") {
			line = strings.Replace(line, "K", []string{"{k}a1", "{k}b1"}[rng.IntN(2)], 1)
		}
		lines = append(lines, strings.NewReplacer("N", fmt.Sprint(rng.IntN(600)), "1*", "*").Replace(line))
	}
	h.run("rpush numbers 1")
	tx := h.metered()
	var together []string
	for _, line := range lines {
		together = append(together, h.in(tx, line))
	}
	tx.Rollback()
	for i, line := range lines {
		if alone := h.run(line)[0]; alone != together[i] {
			t.Fatalf("command %d, %q: %q, want %q", i, line, together[i], alone)
		}
	}
}

func TestAnEditLeavesForksAndTheReadValueAlone(t *testing.T) {
	h, old := start(t), strings.Repeat("a", 1000)
	h.run("set k " + old)
	tx := h.metered()
	read, err := tx.Get(t.Context(), "k")
	h.must(err)
	for range 3 {
		h.in(tx, "setrange k 0 b")
	}
	fork := tx.Fork()
	defer fork.Rollback()
	h.in(tx, "setrange k 1 c")
	h.in(fork, "setrange k 2 d")
	got := flatten(h.in(tx, "getrange k 0 2"))[0] + " " + flatten(h.in(fork, "getrange k 0 2"))[0]
	if got != "bca bad" || string(read) != old {
		t.Errorf("the two have %q, and the read value begins with %.3q", got, read)
	}
}

// Connections share transactions, so the string may be editable for another user.
func TestADeniedEditChangesNothing(t *testing.T) {
	h := start(t)
	tx := h.metered()
	h.in(tx, "setrange k 1000 a")
	h.in(tx, "setrange k 0 a")
	reader := acl.New(audit.Who{User: "reader"}, perm.Permissions{Read: []string{"k"}}, &acl.Denials{})
	var w resp.Writer
	args := split("setrange k 0 b")
	_, err := h.Run(t.Context(), tx, reader, 0, Lookup(args[0]), args, &w)
	h.must(err)
	if got := flatten(h.in(tx, "getrange k 0 0"))[0]; got != "a" || !strings.HasPrefix(string(w.Buf), "-NOPERM") {
		t.Errorf("the reply was %q, and the string begins with %q", w.Buf, got)
	}
}
