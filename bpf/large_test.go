//go:build linux

package bpf

import (
	"bytes"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/anodekv/anode/bpf/model"
	"github.com/anodekv/anode/internal/wire"
)

// Large entries are stored whole, for this process and the next, and only while there are overflow
// records for them. Test runs take packets of up to a page; bench/offloadtest sends larger ones.
func TestLargeEntries(t *testing.T) {
	dir := filepath.Join(bpfDir(t), "slot")
	k := loadKernelFor(t, Options{LogSlots: 64}) // with overflow records for 4 ops
	s, c := open(t, k, Key{replicaAddr(1), testShard}), testConfig(3, 1)
	number, err := s.Pin(dir)
	if err = errors.Join(err, s.Arm(c, 0)); err != nil {
		t.Fatal(err)
	}
	unread := map[wire.Op][]byte{}
	put := func(op wire.Op, size int, want model.Verdict) {
		t.Helper()
		unread[op] = make([]byte, size)
		_, _ = rand.Read(unread[op])
		if v, _ := hooks[int(op)%len(hooks)].run(t, k, toFollower(accept(c, testShard, op, unread[op]))); v != want {
			t.Fatalf("op %d of %d bytes: verdict %d, want %d", op, size, v, want)
		}
	}
	read := func(f wire.Frame) {
		if !bytes.Equal(f.Body, unread[f.Op]) {
			t.Errorf("op %d has changed", f.Op)
		}
		delete(unread, f.Op)
	}
	const twoRecords = 2*MaxBody + wire.HeaderSize
	for i, size := range []int{MaxBody + 1, twoRecords - 1, twoRecords, twoRecords + 1} {
		put(wire.Op(1+i), size, model.Answer)
	}
	s.Drain(read)
	put(5, MaxBody+1, model.Pass)
	put(5, MaxBody, model.Answer)
	s.Release()
	put(6, 3000, model.Answer)
	if err := ReadPinned(dir, number, testView, 1, read); !errors.Is(err, ErrNotPinned) {
		t.Errorf("op 2, whose overflow records op 6 has taken: %v", err)
	}
	if err := os.Rename(filepath.Join(dir, pinnedLog), filepath.Join(dir, pinnedOldLog)); err != nil {
		t.Fatal(err)
	}
	if err := ReadPinned(dir, number, testView, 4, read); err != nil || len(unread) > 0 {
		t.Errorf("%d entries were not read: %v", len(unread), err)
	}
}

// The size of a pinned log follows from the number of its records, also for older versions.
func TestLogSlots(t *testing.T) {
	sizes := map[int]int{1024: 1024, 1280: 1024}
	for n := 1; n <= maxLogSlots; n *= 2 {
		sizes[recordsFor(n)] = n
	}
	for records, want := range sizes {
		if got := logSlots(records); got != want {
			t.Errorf("%d records: a log of %d, want %d", records, got, want)
		}
	}
}
