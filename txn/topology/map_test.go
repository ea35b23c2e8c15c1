package topology

import (
	"fmt"
	"strings"
	"testing"
)

// The hashes are published test values of XXH64 with seed 0. Slots must never change: with another
// hash, a running cluster would not find its keys.
func TestSlotsFollowXXH64(t *testing.T) {
	for tag, hash := range map[string]uint64{
		"":       0xef46db3751d8e999,
		"a":      0xd24ec4f1a98c6e5b,
		"as":     0x1c330fb2d66be179,
		"asd":    0x631c37ce72a97393,
		"asdf":   0x415872f599cea71e,
		"xxhash": 0x32dd38952c4bc720,
		"Call me Ishmael. Some years ago--never mind how long precisely-": 0x02a2e85470d6fd96,
		"Nobody inspects the spammish repetition":                         0xfbcea83c8a378bf1,
	} {
		if got, want := slotOf([]byte(tag)), uint32(hash%16384); got != want {
			t.Errorf("%q has slot %d, want %d", tag, got, want)
		}
	}
}

func TestHashTag(t *testing.T) {
	long := strings.Repeat("x", 300)
	for _, c := range []struct {
		key, tag string
		marked   bool
	}{
		{"", "", false},
		{"account", "account", false},
		{"user:{42}:cart", "42", true},
		{"{42}", "42", true},
		{"{a}{b}", "a", true},
		{"{{a}}", "{a", true},
		{"}{a}", "a", true},
		{"{}", "{}", false},
		{"{}{a}", "{}{a}", false},
		{"a{b", "a{b", false},
		{"a}b", "a}b", false},
		{"}{", "}{", false},
		{"{\x00}", "\x00", true},
		// Reserved keys.
		{"\x00", "\x00", false},
		{"\x00k\x00", "\x00k\x00", false},
		{"\x00k\x00\x00", "", true},
		{"\x00k\x00\x00{a}", "", true},
		{"\x00k\x00\x03a}b", "a}b", true},
		{"\x00k\x00\x03a}brest{c}", "a}b", true},
		{"\x00k\x00\x04{a}", "\x00k\x00\x04{a}", false}, // the tag is cut off
		{"\x00k\x01\x2c" + long + "rest", long, true},
	} {
		if tag, marked := hashTag([]byte(c.key)); string(tag) != c.tag || marked != c.marked {
			t.Errorf("%q has the tag %q, %v, want %q, %v", c.key, tag, marked, c.tag, c.marked)
		}
	}
}

// At bootstrap, shard g of n owns the slots s with s*n/16384 = g, rounded down.
func TestEachShardOwnsItsPartOfTheSlots(t *testing.T) {
	if m := NewMap(3); m.owner(0) != 0 || m.owner(5461) != 0 || m.owner(5462) != 1 || m.owner(10922) != 1 || m.owner(10923) != 2 || m.owner(16383) != 2 {
		t.Error("three shards do not own 5462, 5461 and 5461 slots in a row")
	}
	for _, shards := range []uint32{1, 2, 3, 7, 64, 1000, Slots - 1, Slots} {
		m, counts := NewMap(shards), make([]int, shards)
		for slot := range uint32(Slots) {
			counts[m.owner(slot)]++
		}
		for g, n := range counts {
			if low := Slots / int(shards); n < low || n > low+1 {
				t.Errorf("shard %d of %d owns %d slots", g, shards, n)
			}
		}
	}
}

func TestKeysSpreadEvenly(t *testing.T) {
	const keys, shards = 40_000, 8
	m := NewMap(shards)
	for _, form := range []string{"account/%d", "user:{%d}:cart", "\x00k\x00\x05%05d"} {
		var counts [shards]int
		for i := range keys {
			counts[m.Of(fmt.Appendf(nil, form, i))]++
		}
		for s, n := range counts {
			if n < keys/shards*9/10 || n > keys/shards*11/10 {
				t.Errorf("%q: shard %d owns %d of %d keys: %v", form, s, n, keys, counts)
			}
		}
	}
}

// If a prefix has an owner, the owner has all keys that begin with it.
func TestThePrefixOfATagHasAnOwner(t *testing.T) {
	m := NewMap(64)
	for prefix, owned := range map[string]bool{
		"": false, "user:": false, "user:{4": false, "{}": false, "a}": false,
		"user:{42}": true, "user:{42}:": true, "{a}{b": true, "\x00k\x00\x02ab": true, "\x00k\x00\x03ab": false,
	} {
		owner, ok := m.OfPrefix([]byte(prefix))
		if ok != owned {
			t.Errorf("%q: owned: %v, want %v", prefix, ok, owned)
		}
		owners := map[ID]bool{}
		for i := range 200 {
			owners[m.Of(fmt.Appendf(nil, "%s%d}{%d}", prefix, i, i))] = true
		}
		if owned && (len(owners) != 1 || !owners[owner]) || !owned && len(owners) == 1 {
			t.Errorf("%q belongs to %v, and longer keys to %v", prefix, owner, owners)
		}
	}
}
