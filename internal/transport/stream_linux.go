package transport

import (
	"io"
	"net"
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// setUserTimeout makes the kernel close a connection to another node that accepts no data for
// timeouts.stuck. Otherwise the kernel would retry for a quarter of an hour after a firewall has
// begun to drop the packets. Connections of clients do not have this limit, because a busy node may
// let them wait.
func (s *streams) setUserTimeout(conn net.Conn) {
	if raw := rawOf(conn); raw != nil {
		_ = raw.Control(func(fd uintptr) { // without it the connection still works
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(s.timeouts.stuck/time.Millisecond))
		})
	}
}

// rawOf returns the socket of a connection, or nil.
func rawOf(conn net.Conn) syscall.RawConn {
	if tcp, ok := conn.(*net.TCPConn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			return raw
		}
	}
	return nil
}

// socketReader reads without telling the scheduler about the system call, see [udpConn.receive].
type socketReader struct {
	raw syscall.RawConn
	// attempt is called by the poller. It fills into, and sets n and errno.
	attempt func(fd uintptr) bool
	into    []byte
	n       uintptr
	errno   unix.Errno
}

// readerOf returns a reader of a connection, which obeys its deadlines.
func readerOf(conn net.Conn) io.Reader {
	r := &socketReader{raw: rawOf(conn)}
	if r.raw == nil {
		return conn
	}
	r.attempt = func(fd uintptr) bool {
		for r.errno = unix.EINTR; r.errno == unix.EINTR; {
			r.n, _, r.errno = unix.RawSyscall(unix.SYS_READ, fd, uintptr(unsafe.Pointer(unsafe.SliceData(r.into))), uintptr(len(r.into)))
		}
		return r.errno != unix.EAGAIN
	}
	return r
}

func (r *socketReader) Read(p []byte) (int, error) {
	r.into = p
	err := r.raw.Read(r.attempt)
	r.into = nil
	switch {
	case err != nil:
		return 0, err
	case r.errno != 0:
		return 0, os.NewSyscallError("read", r.errno)
	case r.n == 0 && len(p) > 0:
		return 0, io.EOF
	}
	return int(r.n), nil
}

// writeNow writes up to sendBatch frames and their lengths with one system call that does not wait.
// It returns how many bytes the socket took. After an error that is 0, and the next write fails,
// too.
func writeNow(conn net.Conn, frames []Datagram) (written int) {
	raw := rawOf(conn)
	if raw == nil {
		return 0
	}
	_ = raw.Control(func(fd uintptr) {
		var lengths [sendBatch][streamFormat]byte
		var parts [sendBatch][2]unix.Iovec
		for i, f := range frames {
			for k, part := range [...][]byte{streamFormat.appendPrefix(lengths[i][:0], len(f.Data), 0), f.Data} {
				parts[i][k].Base = unsafe.SliceData(part)
				parts[i][k].SetLen(len(part))
			}
		}
		message := unix.Msghdr{Iov: &parts[0][0]}
		message.SetIovlen(len(parts[0]) * len(frames))
		n, _, errno := unix.RawSyscall(unix.SYS_SENDMSG, fd, uintptr(unsafe.Pointer(&message)), unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL)
		if errno == 0 {
			written = int(n)
		}
	})
	return written
}
