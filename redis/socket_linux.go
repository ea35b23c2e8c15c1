//go:build !race

package redis

import (
	"io"
	"net"
	"syscall"
	"unsafe"
)

// socket is a TCP connection that does not announce its system calls to Go's scheduler. They never
// block, but a write takes so long that the scheduler would often move the other goroutines to
// another thread. The race detector needs the usual calls.
type socket struct {
	net.Conn
	raw     syscall.RawConn
	in, out transfer
}

// transfer is a read or a write.
type transfer struct {
	buf   []byte
	n     int
	errno syscall.Errno
	// try returns false if the socket is not ready. It is made once, to avoid allocations.
	try func(fd uintptr) bool
}

func newSocket(conn net.Conn) net.Conn {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return conn
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return conn
	}
	s := &socket{Conn: conn, raw: raw}
	s.in.init(syscall.SYS_READ)
	s.out.init(syscall.SYS_WRITE)
	return s
}

func (t *transfer) init(call uintptr) {
	t.try = func(fd uintptr) bool {
		for {
			n, _, errno := syscall.RawSyscall(call, fd, uintptr(unsafe.Pointer(unsafe.SliceData(t.buf))), uintptr(len(t.buf)))
			if t.n, t.errno = int(n), errno; errno != syscall.EINTR {
				return errno != syscall.EAGAIN
			}
		}
	}
}

func (t *transfer) result(err error) (int, error) {
	switch t.buf = nil; {
	case err != nil:
		return 0, err
	case t.errno != 0:
		return 0, t.errno
	case t.n == 0:
		return 0, io.EOF
	}
	return t.n, nil
}

func (s *socket) Read(b []byte) (int, error) {
	s.in.buf = b
	return s.in.result(s.raw.Read(s.in.try))
}

func (s *socket) Write(b []byte) (sum int, err error) {
	for n := 0; sum < len(b) && err == nil; sum += n {
		s.out.buf = b[sum:]
		n, err = s.out.result(s.raw.Write(s.out.try))
	}
	return sum, err
}
