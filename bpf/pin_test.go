//go:build linux

package bpf

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/bpf/model"
	"github.com/anodekv/anode/internal/wire"
)

// bpfDir returns a directory in a BPF file system of the test.
func bpfDir(t *testing.T) string {
	t.Helper()
	mount := t.TempDir()
	if err := unix.Mount("bpf", mount, "bpf", 0, ""); err != nil {
		unavailable(t, err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(mount, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	return filepath.Join(mount, "anode")
}

// readPinned returns the ops that the next process finds.
func readPinned(dir string, number uint64, view wire.View, last wire.Op) (got []wire.Op, err error) {
	err = ReadPinned(dir, number, view, last, func(f wire.Frame) { got = append(got, f.Op) })
	return got, err
}

// What the programs have acknowledged can be read until it is released, also when the slot is gone.
// Whoever reads it stops the programs.
func TestPinnedEntriesOutliveTheirSlot(t *testing.T) {
	dir := filepath.Join(bpfDir(t), "slot")
	k := loadKernelFor(t, Options{LogSlots: 4})
	s, c := open(t, k, Key{replicaAddr(1), testShard}), testConfig(3, 1)
	number, err := s.Pin(dir)
	if err != nil || number == 0 {
		t.Fatalf("number %d: %v", number, err)
	}
	if err := s.Arm(c, 4); err != nil {
		t.Fatal(err)
	}
	put := func(op wire.Op, want model.Verdict) {
		t.Helper()
		if v, _ := hooks[0].run(t, k, toFollower(accept(c, testShard, op, []byte("entry")))); v != want {
			t.Errorf("op %d: verdict %d, want %d", op, v, want)
		}
	}
	for op := wire.Op(5); op < 9; op++ {
		put(op, model.Answer)
	}
	if got := ops(s); len(got) != 4 {
		t.Fatalf("drained %d", got)
	}
	put(9, model.Pass) // the entries were read, and are stored nowhere else
	s.Release()
	put(9, model.Answer)
	if !s.Claim(10) {
		t.Fatal("op 10 was not claimed")
	}
	put(11, model.Answer)
	for last, want := range map[wire.Op][]wire.Op{10: {11}, 11: nil, 20: nil} {
		if got, err := readPinned(dir, number, testView, last); err != nil || !slices.Equal(got, want) {
			t.Errorf("after op %d there are %d, want %d: %v", last, got, want, err)
		}
	}
	put(12, model.Pass) // the slot is fenced
	if got, err := readPinned(dir, number, testView+1, 9); err != nil || len(got) > 0 {
		t.Errorf("in another view there are %d: %v", got, err)
	}
	if _, err := readPinned(dir, number+1<<32, testView, 10); !errors.Is(err, ErrNotPinned) {
		t.Errorf("the entries of another process: %v", err)
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	if _, err := readPinned(dir, number, testView, 10); !errors.Is(err, ErrNotPinned) {
		t.Errorf("entries that were removed: %v", err)
	}
}

func TestCheckPins(t *testing.T) {
	dir := bpfDir(t)
	loadKernelFor(t, Options{LogSlots: 1})
	if err := CheckPins(dir); err != nil {
		t.Error(err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left %v, %v", left, err)
	}
	if CheckPins(t.TempDir()) == nil {
		t.Error("entries could be stored in an ordinary file system")
	}
}

// A record keeps its old tag while a program writes the next entry into it. A reader that asks for
// the old one must not get a mixture.
func TestPinnedRecordThatIsBeingOverwritten(t *testing.T) {
	dir := filepath.Join(bpfDir(t), "slot")
	k := loadKernelFor(t, Options{LogSlots: 2})
	s, c := open(t, k, Key{replicaAddr(1), testShard}), testConfig(3, 1)
	number, err := s.Pin(dir)
	if err = errors.Join(err, s.Arm(c, 0)); err != nil {
		t.Fatal(err)
	}
	for op := wire.Op(1); op <= 3; op++ {
		hooks[0].run(t, k, toFollower(accept(c, testShard, op, []byte("entry"))))
		ops(s)
		s.Release()
	}
	if got, err := readPinned(dir, number, testView, 1); err != nil || !slices.Equal(got, []wire.Op{2, 3}) {
		t.Errorf("a full log has %d: %v", got, err)
	}
	s.entries[1].Tag -= 2 // op 3 is claimed and written, and its tag is not published
	if got, err := readPinned(dir, number, testView, 0); !errors.Is(err, ErrNotPinned) || len(got) > 0 {
		t.Errorf("read %d: %v", got, err)
	}
}
