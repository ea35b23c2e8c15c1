package perm

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
	"github.com/anodekv/anode/internal/wire"
)

// expect ends a scenario unless a condition holds.
func expect(holds bool, format string, args ...any) {
	if !holds {
		panic(fmt.Sprintf(format, args...))
	}
}

// scenarios lists each scenario with the mutants that it must catch.
var scenarios = []struct {
	name    string
	play    func()
	catches []string
}{
	{"prefixes cover keys", prefixesCoverKeys, []string{"write-without-read", "revoked-keeps-rights"}},
	{"one prefix covers a range", onePrefixCoversARange, []string{"empty-end-is-inside"}},
	{"a revocation is final", aRevocationIsFinal, []string{"version-beats-revocation"}},
	{"the order of records does not matter", theOrderDoesNotMatter, []string{"first-of-a-version-stays"}},
	{"tables never change", tablesNeverChange, nil},
	{"a revocation finds room", aRevocationFindsRoom, []string{"revocation-needs-room"}},
	{"invalid records are refused", invalidRecordsAreRefused, []string{"reserved-prefix-allowed"}},
}

func TestScenarios(t *testing.T) {
	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			if wrong := mutant.Complaint(s.play); wrong != "" {
				t.Error(wrong)
			}
		})
	}
}

func prefixesCoverKeys() {
	r := &Record{Permissions: Permissions{Read: []string{"price/"}, Write: []string{"bill/", "tax"}}}
	for key, want := range map[string]string{
		"bill/": "rw", "bill/1": "rw", "taxes": "rw", "price/1": "r", "bill": "", "bill0": "", "xbill/": "", "\x00bill/": "", "": "",
	} {
		read, write := r.MayRead([]byte(key)), r.MayWrite([]byte(key))
		expect(read == strings.Contains(want, "r") && write == strings.Contains(want, "w"), "%q: read %v, write %v", key, read, write)
	}
	all := &Record{Permissions: Permissions{Write: []string{""}}}
	expect(all.MayWrite([]byte("\x00e")) && !all.IsAdmin(), "the empty prefix covers reserved keys, and makes no admin")
	for _, r := range []*Record{nil, {Permissions: All, Revoked: true}} {
		key := []byte("k")
		expect(!r.Valid() && !r.IsAdmin() && !r.MayRead(key) && !r.MayWrite(key) && !r.MayReadRange(key, nil), "%+v has rights", r)
	}
}

// onePrefixCoversARange compares with the definition, for all short prefixes and bounds.
func onePrefixCoversARange() {
	words := []string{""}
	for i := 0; len(words[i]) < 4; i++ {
		for _, c := range []string{"\x00", "a", "b", "c", "\xff"} {
			words = append(words, words[i]+c)
		}
	}
	for _, prefix := range []string{"", "a", "ab", "a\x00", "a\xff", "\xff", "\xff\xff", "\xffa"} {
		r := Permissions{Read: []string{prefix}}
		for _, start := range words[:31] {
			for _, end := range words[:31] {
				if end != "" && start >= end {
					continue
				}
				escapes := slices.ContainsFunc(words, func(key string) bool {
					return key >= start && (end == "" || key < end) && !strings.HasPrefix(key, prefix)
				})
				// The alphabet lacks byte 1, so it has no key between "a\x00..." and "aa".
				escapes = escapes || prefix == "a\x00" && end == "aa"
				expect(r.MayReadRange([]byte(start), []byte(end)) != escapes, "prefix %q, from %q to %q: escapes %v", prefix, start, end, escapes)
			}
		}
	}
	two := Permissions{Read: []string{"a"}, Write: []string{"b"}}
	expect(two.MayReadRange([]byte("b"), []byte("c")) && !two.MayReadRange([]byte("a"), []byte("c")), "two prefixes cover one range")
}

func aRevocationIsFinal() {
	revoked := Record{ID: 1, Name: "a", Version: 1, Revoked: true}
	later := Record{ID: 1, Name: "a", Version: 9, Permissions: All}
	expect(Table{}.Merge(revoked, later).Get(1).Revoked && Table{}.Merge(later, revoked).Get(1).Revoked, "a higher version brings a credential back")
	expect(Table{}.Merge(later, Record{ID: 1, Name: "a", Version: 8}).Get(1).Admin, "an older version wins")
}

func theOrderDoesNotMatter() {
	rng := rand.New(rand.NewPCG(1, 1))
	var records []Record
	for i := range 60 {
		records = append(records, Record{ID: wire.CredentialID(1 + i%6), Name: "a", Version: rng.Uint64N(2), Revoked: i%30 == 0,
			Permissions: Permissions{Read: []string{fmt.Sprint(i)}}})
	}
	want := Table{}.Merge(records...)
	expect(want.Len() == 6 && want.Valid() == 5, "%d records, %d valid", want.Len(), want.Valid())
	for range 20 {
		rng.Shuffle(len(records), reflect.Swapper(records))
		got := Table{}.Merge(records[:30]...).Union(Table{}.Merge(records[30:]...))
		expect(reflect.DeepEqual(got, want), "two orders lead to two tables")
		expect(!slices.ContainsFunc(records, func(r Record) bool { return got.Lacks(&r) }), "the table lacks a record that it got")
	}
}

func tablesNeverChange() {
	old := Table{}.Merge(Record{ID: 5, Name: "a"}, Record{ID: 9, Name: "b"}, Record{ID: 7, Name: "c"})
	next := old.Merge(Record{ID: 5, Name: "a", Revoked: true}, Record{ID: 6, Name: "d"}, Record{Name: "nobody"})
	names := func(t Table, after wire.CredentialID) (all string) {
		for r := range t.After(after) {
			all += r.Name
		}
		return all
	}
	expect(names(old, 0) == "acb" && old.Get(5).Valid() && old.Get(6) == nil, "the old table has changed")
	expect(names(next, 5) == "dcb" && names(next, 8) == "b" && next.Digest() != old.Digest(), "the new table has %q", names(next, 0))
	expect(next.Get(0).IsAdmin() && next.Get(0).Name == DefaultUser, "a record has replaced the default user")
}

func aRevocationFindsRoom() {
	span := func(from, to int, revoked bool) (all []Record) {
		for id := from; id < to; id++ {
			all = append(all, Record{ID: wire.CredentialID(1 + id), Name: "a", Revoked: revoked})
		}
		return all
	}
	t, err := Table{}.Admit(span(0, MaxValid+1, false)...)
	expect(err != nil && t.Valid() == MaxValid, "%d valid records: %v", t.Valid(), err)
	t, err = t.Admit(Record{ID: 2, Name: "a", Version: 1}, Record{ID: 1, Name: "a", Revoked: true}, Record{ID: 1 << 40, Name: "b"})
	expect(err == nil, "a change needs room, or a revocation makes none: %v", err)
	t, err = t.Admit(append(span(MaxValid, MaxRecords, true), span(1, 9, true)...)...)
	expect(err == nil && t.Len() == MaxRecords+1, "%d records after revocations: %v", t.Len(), err)
	_, err = t.Admit(Record{ID: 1 << 41, Name: "c"})
	expect(err != nil, "a full table takes a new credential")
}

func invalidRecordsAreRefused() {
	good := Record{ID: 1, Name: "a.B_9-x@y", Version: 3, PublicKey: [32]byte{1}, PSK: [32]byte{31: 2},
		Permissions: Permissions{Read: []string{"", "\xff\x00"}, Write: []string{strings.Repeat("w", MaxPrefixBytes-2)}, Admin: true}}
	got, err := Decode(good.Append(nil))
	expect(err == nil && reflect.DeepEqual(got, good), "decoded as %+v: %v", got, err)
	_, err = Decode(good.Append(nil)[:20])
	expect(err != nil, "half a record is decoded")
	bad := []Record{{Name: "a"}}
	for _, name := range []string{"", DefaultUser, "-a", "a b", "a\n", "ä", strings.Repeat("a", MaxNameBytes+1)} {
		bad = append(bad, Record{ID: 1, Name: name})
	}
	for _, prefixes := range [][]string{{"\x00e"}, {strings.Repeat("w", MaxPrefixBytes), "x"}, make([]string, MaxPrefixes+1)} {
		bad = append(bad, Record{ID: 1, Name: "a", Permissions: Permissions{Read: prefixes}}, Record{ID: 1, Name: "a", Permissions: Permissions{Write: prefixes}})
	}
	for _, r := range bad {
		_, err := Decode(r.Append(nil))
		expect(err != nil && !strings.ContainsAny(err.Error(), "\n\x00"), "%.80v: %q", r, err)
	}
}
