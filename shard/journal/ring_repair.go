package journal

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime/debug"
	"unsafe"
)

// Somebody can remove or truncate the file of a ring. A removed ring still works, but the next
// process would not find it. An access to a truncated one is a fault, which would end the process.
// So each function that uses a ring defers [ring.catch].

// errRingBroken is returned in place of a fault. The replica waits for a new ring.
var errRingBroken = fmt.Errorf("%w: its shared memory was truncated", ErrFull)

// catch turns a fault in the ring into an error. Use it like this:
//
//	defer r.catch(debug.SetPanicOnFault(true), &err)
func (r *ring) catch(panicOnFault bool, err *error) {
	debug.SetPanicOnFault(panicOnFault)
	r.caught(recover(), err)
}

// caught handles the result of recover. All panics but a fault in the ring go on.
func (r *ring) caught(v any, err *error) {
	if v == nil {
		return
	}
	begin := uintptr(unsafe.Pointer(unsafe.SliceData(r.memory)))
	if fault, ok := v.(interface{ Addr() uintptr }); !ok || fault.Addr()-begin >= uintptr(len(r.memory)) {
		panic(v)
	}
	r.broken.Store(true)
	*err = errRingBroken
}

// usable reports whether the ring has its contents. A file that was truncated and extended again
// causes no fault, but has only zeros.
func (r *ring) usable() bool { return !r.broken.Load() && r.magic == ringMagic }

// check returns what has happened to the file of the ring, or nil.
func (r *ring) check(path string) error {
	mapped, err := r.file.Stat()
	if err == nil && mapped.Size() < int64(len(r.memory)) || r.probe() != nil {
		r.broken.Store(true)
		return fmt.Errorf("the shared memory %s was truncated", path)
	}
	switch there, missing := os.Stat(path); {
	case errors.Is(missing, fs.ErrNotExist):
		return fmt.Errorf("the shared memory %s was removed, as systemd-logind does at a logout "+
			"unless logind.conf says RemoveIPC=no", path)
	case err == nil && missing == nil && !os.SameFile(mapped, there):
		return fmt.Errorf("the shared memory %s was replaced", path)
	}
	return nil
}

func (r *ring) probe() (err error) {
	defer r.catch(debug.SetPanicOnFault(true), &err)
	if !r.usable() {
		return errRingBroken
	}
	return nil
}

// copyTo gives an empty ring the window of r.
func (r *ring) copyTo(next *ring) (err error) {
	defer r.catch(debug.SetPanicOnFault(true), &err)
	if !r.usable() {
		return errRingBroken
	}
	next.start(r.journal, r.begin.Load())
	next.write(r.begin.Load(), r.contents())
	next.end.Store(r.end.Load())
	return nil
}

// RepairRing checks that the next process would find the ring, and makes a new one otherwise. The
// results are the same as for [Journal.RepairFiles], which must be called next, by the same
// goroutine. inReplica runs a function in the replica's goroutine and waits for it, or never runs
// it.
func (j *Journal) RepairRing(inReplica func(func())) (lost, err error) {
	w := j.writer
	w.busy.Lock()
	defer w.busy.Unlock()
	if j.cfg.Ring == "" || j.ended.Load() {
		return nil, nil
	}
	if lost = j.ring.check(j.cfg.Ring); lost == nil {
		return nil, nil
	}
	next, err := newRing(j.cfg.Ring, j.dir.Path(), j.cfg.RingBytes, j.id.Journal, 0)
	if err != nil {
		return lost, err
	}
	old := j.ring
	if inReplica(func() { j.switchRing(next) }); j.ring != next {
		next.unmap()
		_ = os.Remove(j.cfg.Ring + unfinished)
		return lost, ErrClosed
	}
	old.unmap()
	w.rouse()
	// Only now does the ring have all that was acknowledged.
	return lost, os.Rename(j.cfg.Ring+unfinished, j.cfg.Ring)
}

// switchRing continues the stream in another ring. Both the replica and the writer stand still.
//
// If the records of the old ring are lost, the stream continues behind all positions that it can
// have had. The next process sees that gap, and needs a checkpoint behind it.
func (j *Journal) switchRing(next *ring) {
	w := j.writer
	if j.ring.copyTo(next) != nil {
		j.Suspend()
		j.partial = partial{}
		w.segments.close()
		w.segments.position += uint64(len(next.data))
		next.start(j.id.Journal, w.segments.position)
		w.synced.Store(w.segments.position)
	}
	next.pinned.Store(j.pinned)
	j.ring, w.ring = next, next
}
