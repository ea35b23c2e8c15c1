package directory

import (
	"encoding/hex"
	"math/rand/v2"
	"reflect"
	"testing"
)

func TestTheOrderOfFactsDoesNotMatter(t *testing.T) {
	parts := []Directory{
		{7, 1, []uint64{5, 9}, nil},
		{7, 1, []uint64{2}, []Shard{{3, 0, true}}},
		{7, 1, nil, []Shard{{0, 1 << 16, true}, {3, 0, false}}},
		{7, 1, nil, []Shard{{0, 0, true}}},
		{8, 1, []uint64{1}, []Shard{{0, 9 << 16, true}}}, // of another founding
		{7, 2, nil, []Shard{{1, 0, true}}},               // of another layout
	}
	want := Directory{7, 1, []uint64{2, 5, 9}, []Shard{{0, 1 << 16, true}, {3, 0, true}}}
	random := rand.New(rand.NewPCG(1, 1))
	for range 50 {
		d := Directory{Founding: 7, Layout: 1}
		for _, i := range random.Perm(len(parts)) {
			before := d.Digest()
			if news := d.Merge(&parts[i]); news != (d.Digest() != before) {
				t.Fatalf("news is %v after %v: %v", news, parts[i], d)
			}
		}
		if !reflect.DeepEqual(d, want) || d.Digest() != want.Digest() {
			t.Fatalf("%v, want %v", d, want)
		}
	}
}

// stored is a file of layout 1, which every later version must read.
const stored = "616e6f6465647231b4bf64012599ace29205940701920509919303ce00010000c3"

func TestTheFileIsReadWholeOrNotAtAll(t *testing.T) {
	want := File{5, Directory{7, 1, []uint64{5, 9}, []Shard{{3, 1 << 16, true}}}}
	if got := hex.EncodeToString(want.Encode()); got != stored {
		t.Errorf("the layout has changed: %s", got)
	}
	b, _ := hex.DecodeString(stored)
	if got, err := Decode(b); err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("%v, %v", got, err)
	}
	for i := range b {
		_, cut := Decode(b[:i])
		b[i] ^= 1
		if _, changed := Decode(b); cut == nil || changed == nil {
			t.Errorf("damage at byte %d: %v, %v", i, cut, changed)
		}
		b[i] ^= 1
	}
}
