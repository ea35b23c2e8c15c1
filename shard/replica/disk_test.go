package replica_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
)

func somePromise(view wire.View) paxos.Promise {
	return paxos.Promise{Cluster: 7, Group: 3, Replica: 1, Incarnation: 12, View: view}
}

func savedFile(t testing.TB, p paxos.Promise) *replica.PromiseFile {
	t.Helper()
	file := &replica.PromiseFile{Path: filepath.Join(t.TempDir(), "promise")}
	t.Cleanup(file.Close)
	if err := file.Save(p); err != nil {
		t.Fatal(err)
	}
	return file
}

func content(t testing.TB, file *replica.PromiseFile) []byte {
	t.Helper()
	b, err := os.ReadFile(file.Path)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// replace overwrites the content of a file that a replica may have open.
func replace(t testing.TB, file *replica.PromiseFile, b []byte) {
	t.Helper()
	if err := os.WriteFile(file.Path, b, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestDisksKeepWhatWasSavedLast(t *testing.T) {
	file := &replica.PromiseFile{Path: filepath.Join(t.TempDir(), "promise")}
	defer file.Close()
	for _, disk := range []replica.Disk{file, &replica.MemoryDisk{}} {
		if _, written, err := disk.Load(); written || err != nil {
			t.Errorf("%v: an empty disk says %v, %v", disk, written, err)
		}
		for view := range wire.View(5) {
			if err := disk.Save(somePromise(view)); err != nil {
				t.Fatal(err)
			}
			if view%2 == 0 {
				continue // two saves without a load between them
			}
			if p, written, err := disk.Load(); !reflect.DeepEqual(p, somePromise(view)) || !written || err != nil {
				t.Errorf("%v: %+v, %v, %v", disk, p, written, err)
			}
		}
	}
}

// A save writes one block and then the other. After a crash at any point one block is complete, and
// the next start finds the old promise or the new one.
func TestCrashWhileSavingLeavesAPromise(t *testing.T) {
	file := savedFile(t, somePromise(1))
	before := content(t, file)
	if err := file.Save(somePromise(2)); err != nil {
		t.Fatal(err)
	}
	after := content(t, file)
	const block = 4096
	if len(before) != 2*block || len(after) != len(before) || !bytes.Equal(after[:block], after[block:]) {
		t.Fatalf("the file has %d bytes, and then %d", len(before), len(after))
	}
	for _, first := range []int{0, block} {
		for n := 0; n < block; n += 1 + n/40 { // the promise is at the beginning
			torn := bytes.Clone(before)
			copy(torn[first:], after[first:][:n])
			replace(t, file, torn)
			if p, written, err := file.Load(); p.View != 1 && p.View != 2 || !written || err != nil {
				t.Fatalf("%d bytes of the first block: %+v, %v, %v", n, p, written, err)
			}
			torn = bytes.Clone(after)
			copy(torn[first:][:block], before[first:])
			copy(torn[first:], after[first:][:n])
			replace(t, file, torn)
			if p, written, err := file.Load(); p.View != 2 || !written || err != nil {
				t.Fatalf("%d bytes of the second block: %+v, %v, %v", n, p, written, err)
			}
		}
	}
	if err := file.Save(somePromise(3)); err != nil {
		t.Fatal(err)
	}
	if p, _, err := file.Load(); p.View != 3 || err != nil {
		t.Errorf("after a torn block: %+v, %v", p, err)
	}
}

// A crash while the file is created leaves no promise file. The remains do not prevent the next
// attempt.
func TestCrashWhileTheFileIsMade(t *testing.T) {
	file := &replica.PromiseFile{Path: filepath.Join(t.TempDir(), "promise")}
	defer file.Close()
	if err := os.WriteFile(file.Path+".new", make([]byte, 5000), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, written, err := file.Load(); written || err != nil {
		t.Fatalf("written %v, %v", written, err)
	}
	if err := file.Save(somePromise(3)); err != nil {
		t.Fatal(err)
	}
	if p, _, err := file.Load(); p.View != 3 || err != nil {
		t.Errorf("%+v, %v", p, err)
	}
}

// A running replica can save its promise when the disk is full, and when the process has no file
// descriptors left.
func TestASaveTakesNeitherSpaceNorADescriptor(t *testing.T) {
	file := savedFile(t, somePromise(1))
	size := func() (int64, int64) {
		var s syscall.Stat_t
		if err := syscall.Stat(file.Path, &s); err != nil {
			t.Fatal(err)
		}
		return s.Size, s.Blocks
	}
	bytes, blocks := size()
	if blocks*512 < bytes {
		t.Errorf("a file of %d bytes has %d blocks: not all of its space is reserved", bytes, blocks)
	}
	limited(t, syscall.RLIMIT_NOFILE, 0, func() {
		if f, err := os.Open(file.Path); err == nil {
			f.Close()
			t.Error("the limit has no effect")
		}
		for view := range wire.View(4) {
			if err := file.Save(somePromise(2 + view)); err != nil {
				t.Error(err)
			}
		}
	})
	if b, n := size(); b != bytes || n != blocks {
		t.Errorf("the file has grown from %d bytes in %d blocks to %d in %d", bytes, blocks, b, n)
	}
	if p, _, err := file.Load(); p.View != 5 || err != nil {
		t.Errorf("%+v, %v", p, err)
	}
}

// limited runs f under a lower resource limit of the process.
func limited(t *testing.T, what int, n uint64, f func()) {
	t.Helper()
	var was syscall.Rlimit
	if err := syscall.Getrlimit(what, &was); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Setrlimit(what, &syscall.Rlimit{Cur: n, Max: was.Max}); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := syscall.Setrlimit(what, &was); err != nil {
			t.Fatal(err)
		}
	}()
	f()
}

// A save that fails leaves the old promise in place, and the next save works.
func TestFailedSaveChangesNothing(t *testing.T) {
	file := savedFile(t, somePromise(1))
	for view := wire.View(2); view < 6; view++ {
		limited(t, syscall.RLIMIT_FSIZE, 0, func() { // no write to any file
			if err := file.Save(somePromise(view)); !errors.Is(err, syscall.EFBIG) || !strings.Contains(err.Error(), file.Path) {
				t.Errorf("the error %v does not name the file", err)
			}
		})
		other := &replica.PromiseFile{Path: file.Path}
		if p, _, err := other.Load(); p.View != view-1 || err != nil {
			t.Errorf("%+v, %v", p, err)
		}
		other.Close()
		if err := file.Save(somePromise(view)); err != nil {
			t.Fatal(err)
		}
	}
}

// One damaged block does no harm, because the other has the same content. If both are damaged, the
// replica does not start.
func TestEveryDamageToAPromiseIsFound(t *testing.T) {
	file := savedFile(t, somePromise(76))
	if err := file.Save(somePromise(77)); err != nil {
		t.Fatal(err)
	}
	whole := content(t, file)
	found := func(what string, b []byte) {
		t.Helper()
		replace(t, file, b)
		p, written, err := file.Load()
		if !errors.Is(err, replica.ErrBadPromise) || written || !strings.Contains(err.Error(), file.Path) {
			t.Errorf("%s: %+v, %v, %v", what, p, written, err)
		}
		if _, err := replica.Boot(file, paxos.Promise{Cluster: 7, Group: 3, Replica: 1}); !errors.Is(err, replica.ErrBadPromise) {
			t.Errorf("%s: it boots, %v", what, err)
		}
		if !bytes.Equal(content(t, file), b) {
			t.Errorf("%s: the evidence was altered", what)
		}
	}
	half := len(whole) / 2
	for i := 0; i < half; i += 1 + i/40 {
		b := bytes.Clone(whole)
		b[i] ^= 1 << (i % 8)
		for _, one := range [][]byte{b, append(bytes.Clone(b[half:]), b[:half]...)} {
			replace(t, file, one)
			if p, _, err := file.Load(); p.View != 77 || err != nil {
				t.Fatalf("byte %d of one block: %+v, %v", i, p, err)
			}
		}
		b[half+i] ^= 1 << (i % 8)
		found(fmt.Sprintf("byte %d of both blocks", i), b)
	}
	for _, n := range []int{0, 7, 8, 100, half, len(whole) - 1} {
		found(fmt.Sprintf("cut to %d bytes", n), whole[:n])
	}
	found("a byte more", append(bytes.Clone(whole), 0))
	found("zeros", make([]byte, len(whole)))
}

// Earlier builds numbered views in another way. Their files are refused with what to do, and stay
// as they are.
func TestAPromiseOfAnEarlierBuildIsRefused(t *testing.T) {
	file := savedFile(t, somePromise(9))
	for _, magic := range []string{"anodepr2", "anodepr3"} {
		old := content(t, file)
		copy(old, magic)
		copy(old[len(old)/2:], magic)
		replace(t, file, old)
		_, err := replica.Boot(file, paxos.Promise{Cluster: 7, Group: 3, Replica: 1})
		if !errors.Is(err, replica.ErrOldPromise) || errors.Is(err, replica.ErrBadPromise) || !strings.Contains(err.Error(), "restore the dump") {
			t.Errorf("%s: %v", magic, err)
		}
		if !bytes.Equal(content(t, file), old) {
			t.Errorf("%s: the file was altered", magic)
		}
	}
}

// A block has room for far more than a promise needs. A promise that is too large is refused with
// an error that names the problem.
func TestAPromiseThatDoesNotFitIsRefused(t *testing.T) {
	file := savedFile(t, somePromise(1))
	p := somePromise(2)
	p.Formation.Members = slices.Repeat([]uint64{1 << 63}, 400)
	if err := file.Save(p); err != nil {
		t.Errorf("400 members: %v", err)
	}
	p.Formation.Members = slices.Repeat([]uint64{1 << 63}, 500)
	if err := file.Save(p); err == nil || !strings.Contains(err.Error(), "does not fit") {
		t.Errorf("500 members: %v", err)
	}
	if q, _, err := file.Load(); err != nil || len(q.Formation.Members) != 400 {
		t.Errorf("%d members, %v", len(q.Formation.Members), err)
	}
}

func TestBootBeginsANewLife(t *testing.T) {
	file := &replica.PromiseFile{Path: filepath.Join(t.TempDir(), "promise")}
	defer file.Close()
	p, err := replica.Boot(file, paxos.Promise{Cluster: 7, Group: 3, Replica: 1})
	if err != nil || p.Incarnation != 1 || p.Cluster != 7 || p.Group != 3 || p.Replica != 1 {
		t.Fatalf("%+v, %v", p, err)
	}
	if saved, written, err := file.Load(); !written || err != nil || !reflect.DeepEqual(saved, p) {
		t.Errorf("it has begun an incarnation that its disk does not know: %+v, %v, %v", saved, written, err)
	}
	// An incarnation that may have promised something is followed by the next one.
	p.Formation.Stage, p.View = paxos.Served, 5
	if err := file.Save(p); err != nil {
		t.Fatal(err)
	}
	q, err := replica.Boot(file, paxos.Promise{Cluster: 7, Group: 3, Replica: 1})
	if err != nil || q.Incarnation != 2 || q.View != 5 {
		t.Errorf("%+v, %v", q, err)
	}
}

func TestBootRefusesThePromiseOfAnother(t *testing.T) {
	for name, change := range map[string]func(*paxos.Promise){
		"cluster": func(p *paxos.Promise) { p.Cluster = 8 },
		"group":   func(p *paxos.Promise) { p.Group = 4 },
		"replica": func(p *paxos.Promise) { p.Replica = 2 },
	} {
		p := somePromise(1)
		change(&p)
		file := savedFile(t, p)
		_, err := replica.Boot(file, paxos.Promise{Cluster: 7, Group: 3, Replica: 1})
		if !errors.Is(err, replica.ErrForeignPromise) || errors.Is(err, replica.ErrBadPromise) || !strings.Contains(err.Error(), file.Path) {
			t.Errorf("another %s: %v", name, err)
		}
		if q, _, err := file.Load(); err != nil || !reflect.DeepEqual(p, q) {
			t.Errorf("another %s: its promise was changed to %+v, %v", name, q, err)
		}
	}
}
