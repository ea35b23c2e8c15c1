//go:build linux

package bpf

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/internal/wire"
)

// A pinned slot outlives its process. Its maps have names in a BPF file system, so the entries that
// the programs have stored are there until the directory is removed, or the host restarts.

// The files of a pinned slot.
const (
	pinnedControls = "controls"
	pinnedConfigs  = "configs"
	pinnedLog      = "records"
	// pinnedOldLog is the log of versions without overflow records. They would misread a newer one.
	pinnedOldLog = "log"
)

// ErrNotPinned reports that a pinned slot cannot be read, so that acknowledged entries are lost.
var ErrNotPinned = errors.New("bpf: the pinned entries are not there")

// CheckPins reports why slots cannot be pinned below a directory, or nil. It creates the directory.
func CheckPins(dir string) error {
	var fs unix.Statfs_t
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := unix.Statfs(dir, &fs); err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	if fs.Type != unix.BPF_FS_MAGIC {
		return fmt.Errorf("%s is not in a BPF file system: mount one with `mount -t bpf bpf /sys/fs/bpf`", dir)
	}
	m, err := ebpf.NewMap(&ebpf.MapSpec{Type: ebpf.Array, KeySize: 4, ValueSize: 8, MaxEntries: 1})
	if err != nil {
		return explain(err)
	}
	defer m.Close()
	if err := m.Pin(filepath.Join(dir, "check-"+rand.Text())); err != nil { // containers have equal PIDs
		return explain(err)
	}
	return m.Unpin()
}

// Pin gives the slot's memory names in a directory, which replaces what was there. From then on the
// programs keep each record until [Slot.Release], so that another process can read it with
// [ReadPinned]. The result identifies the slot there, and is not 0.
func (s *Slot) Pin(dir string) (number uint64, err error) {
	if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o700)); err != nil {
		return 0, fmt.Errorf("bpf: pin the slot of %v: %w", s.key, err)
	}
	for name, m := range map[string]*ebpf.Map{pinnedControls: s.kernel.objects.Controls, pinnedConfigs: s.kernel.objects.Configs, pinnedLog: s.log} {
		if err := pin(m, filepath.Join(dir, name)); err != nil {
			return 0, fmt.Errorf("pin the slot of %v: %w", s.key, errors.Join(explain(err), os.RemoveAll(dir)))
		}
	}
	s.pinned = true
	return pinNumber(s.log, s.index)
}

// pin gives a map one more name. A Map remembers only one, so that of another slot would move.
func pin(m *ebpf.Map, path string) error {
	other, err := m.Clone()
	if err != nil {
		return err
	}
	return errors.Join(other.Pin(path), other.Close())
}

// pinNumber combines the ID of the log with the index of the slot. No other log has the same ID
// before the host restarts.
func pinNumber(log *ebpf.Map, index uint32) (uint64, error) {
	info, err := log.Info()
	if err != nil {
		return 0, err
	}
	id, ok := info.ID()
	if !ok {
		return 0, fmt.Errorf("%w: maps have no IDs", ErrUnsupported)
	}
	return uint64(id)<<32 | uint64(index), nil
}

// Release lets the programs use the records again that Drain has returned. Only a pinned slot needs
// it. The caller has stored the entries before.
func (s *Slot) Release() { s.release(loadWord(&s.control.State)) }

// ReadPinned fences a pinned slot, and passes to take the proposals that were not released, and the
// entries that follow op last in a view. It does not matter whether the process still runs. If the
// slot was armed for another view, there is nothing that is not stored elsewhere. The error is
// [ErrNotPinned] if something may be missing.
func ReadPinned(dir string, number uint64, view wire.View, last wire.Op, take func(wire.Frame)) error {
	s, err := openPinned(dir, number)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotPinned, err)
	}
	defer s.closePinned()
	s.Fence()
	w := loadWord(&s.control.State)
	if w.generation() == 0 || wire.View(s.config(configFollow, w.generation()).View) != view {
		return nil
	}
	if err := s.restProposals(w.generation(), take); err != nil {
		return err
	}
	s.base = baseOf(view)
	for op := s.base.offset(last) + 1; op <= w.op(); op++ {
		// A program that claimed the later op of this record may be writing it, under the old tag.
		if w.op()-op >= offset(len(s.entries)) {
			return fmt.Errorf("%w: op %d of view %d is overwritten", ErrNotPinned, s.base.op(op), view)
		}
		r := &s.entries[int(op)&(len(s.entries)-1)]
		if !awaitRecord(r, pack(w.generation(), op)) {
			return fmt.Errorf("%w: op %d of view %d is missing", ErrNotPinned, s.base.op(op), view)
		}
		f, whole := s.entryOf(r, pack(w.generation(), op))
		if !whole {
			return fmt.Errorf("%w: op %d of view %d is overwritten", ErrNotPinned, s.base.op(op), view)
		}
		take(f)
	}
	return nil
}

// openPinned opens the maps of a pinned slot. The result has no programs.
func openPinned(dir string, number uint64) (s *Slot, err error) {
	k := &Kernel{}
	s = &Slot{kernel: k, index: uint32(number)}
	defer func() {
		if err != nil {
			s.closePinned()
		}
	}()
	log := pinnedLog
	if _, err := os.Stat(filepath.Join(dir, pinnedOldLog)); err == nil {
		log = pinnedOldLog
	}
	for name, m := range map[string]**ebpf.Map{pinnedControls: &k.objects.Controls, pinnedConfigs: &k.objects.Configs, log: &s.log} {
		if *m, err = ebpf.LoadPinnedMap(filepath.Join(dir, name), nil); err != nil {
			return s, err
		}
	}
	if found, err := pinNumber(s.log, s.index); err != nil || found != number {
		return s, errors.Join(fmt.Errorf("%s belongs to another process", dir), err)
	}
	if err := k.share(); err != nil {
		return s, err
	}
	if err := s.shareLog(); err != nil {
		return s, err
	}
	s.control = &k.controls.of[s.index]
	return s, nil
}

func (s *Slot) closePinned() {
	s.records.unmap()
	s.kernel.controls.unmap()
	s.kernel.configs.unmap()
	for _, m := range []*ebpf.Map{s.kernel.objects.Controls, s.kernel.objects.Configs, s.log} {
		_ = m.Close() // a nil map, too
	}
}
