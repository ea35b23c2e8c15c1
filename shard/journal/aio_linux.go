package journal

import (
	"errors"
	"os"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// asyncWriter writes and syncs with Linux's asynchronous I/O, one request at a time. Its goroutine
// waits for the disk in Go's network poller.
//
// A usual write blocks in a system call. For a millisecond after each of them, a thread of the
// runtime looks every 20 µs whether a goroutine needs the processor. With a thousand small writes a
// second, a node spent a third of its processor time on that, and on switching between threads.
//
// So the call that begins a request should not block, and a write does not extend its file. The
// call does not forbid blocking by RWF_NOWAIT, because XFS would refuse each write that changes the
// time of the file, and other file systems all writes.
type asyncWriter struct {
	context uintptr
	// ended is an eventfd that the system signals when a request ends. The poller reports each
	// signal, so nobody has to read them.
	ended uint32
	poll  syscall.RawConn // of ended
	// parts keeps the memory of a write alive, and on the heap, where it does not move.
	parts []unix.Iovec
}

// iocb is struct iocb of linux/aio_abi.h, for little-endian machines.
type iocb struct {
	_        uint64
	_        uint32
	rwFlags  uint32
	command  uint16
	_        uint16
	file     uint32
	data     uint64
	length   uint64
	offset   int64
	_        uint64
	flags    uint32
	signalTo uint32
}

// ioEvent is struct io_event.
type ioEvent struct {
	_      [2]uint64
	result int64
	_      int64
}

const (
	commandWrite = 8 // IOCB_CMD_PWRITEV
	flagSignal   = 1 // IOCB_FLAG_RESFD
)

// idleWriters has the asyncWriters that are not in use. They are never closed, because the system
// takes tens of milliseconds for that.
var idleWriters struct {
	sync.Mutex
	all []*asyncWriter
}

// takeAsyncWriter returns nil if the system has no asynchronous I/O, or forbids it, or if other
// processes use all there is.
func takeAsyncWriter() *asyncWriter {
	idleWriters.Lock()
	defer idleWriters.Unlock()
	if n := len(idleWriters.all); n > 0 {
		w := idleWriters.all[n-1]
		idleWriters.all = idleWriters.all[:n-1]
		return w
	}
	fd, err := unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC)
	if err != nil {
		return nil
	}
	w, f := &asyncWriter{ended: uint32(fd)}, os.NewFile(uintptr(fd), "eventfd")
	if w.poll, err = f.SyscallConn(); err == nil {
		_, _, e := unix.Syscall(unix.SYS_IO_SETUP, 1, uintptr(unsafe.Pointer(&w.context)), 0)
		if e == 0 {
			return w
		}
	}
	_ = f.Close()
	return nil
}

func (w *asyncWriter) release() {
	idleWriters.Lock()
	defer idleWriters.Unlock()
	idleWriters.all = append(idleWriters.all, w)
}

// writeAsync writes and syncs the parts, in a file for which [syncsInOneRequest] holds. It fails
// with EAGAIN if the system cannot do that asynchronously. Then they have to be written again.
func writeAsync(f *os.File, offset int64, parts ...[]byte) error {
	w := takeAsyncWriter()
	if w == nil {
		return unix.EAGAIN
	}
	defer w.release()
	w.parts = w.parts[:0]
	for i, p := range parts {
		w.parts = append(w.parts, unix.Iovec{Base: &p[0]})
		w.parts[i].SetLen(len(p))
	}
	// One request lets the drive sync this write alone (FUA), and not its whole cache.
	n, err := w.do(&iocb{command: commandWrite, rwFlags: unix.RWF_DSYNC, file: uint32(f.Fd()),
		data: uint64(uintptr(unsafe.Pointer(&w.parts[0]))), length: uint64(len(parts)), offset: offset})
	clear(w.parts)
	switch {
	case err == nil && n == totalLen(parts):
		return nil
	case err == nil, errors.Is(err, unix.EINVAL): // the write is short, or the request is unknown
		return unix.EAGAIN
	}
	return &os.PathError{Op: "write", Path: f.Name(), Err: err}
}

// do returns the result of a request when it has ended.
func (w *asyncWriter) do(request *iocb) (int, error) {
	request.flags, request.signalTo = flagSignal, w.ended
	var event ioEvent
	submitted := false
	// The request begins within Read, because Read forgets the signals before it.
	err := w.poll.Read(func(uintptr) bool {
		if submitted {
			n, _, _ := unix.RawSyscall6(unix.SYS_IO_GETEVENTS, w.context, 0, 1, uintptr(unsafe.Pointer(&event)), 0, 0)
			return n == 1
		}
		// On a frozen file system this blocks. The runtime must know about it, or the next garbage
		// collection would wait for it, and with that the whole process.
		_, _, e := unix.Syscall(unix.SYS_IO_SUBMIT, w.context, 1, uintptr(unsafe.Pointer(&request)))
		submitted, event.result = true, -int64(e)
		return e != 0
	})
	if err == nil && event.result < 0 {
		err = unix.Errno(-event.result)
	}
	return int(max(0, event.result)), err
}
