package adminsock

import (
	"fmt"
	"net"
	"os/user"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// shorten returns a path of the same file that fits into the address of a socket. It is valid until
// release is called.
func shorten(path string) (short string, release func()) {
	if len(path) >= len(unix.RawSockaddrUnix{}.Path) {
		if fd, err := unix.Open(filepath.Dir(path), unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0); err == nil {
			return fmt.Sprintf("/proc/self/fd/%d/%s", fd, filepath.Base(path)), func() { _ = unix.Close(fd) }
		}
	}
	return path, func() {}
}

// Peer returns the Unix user at the other end of a connection, as attributes for a log.
func Peer(conn *net.UnixConn) (attrs []any) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return nil
	}
	_ = raw.Control(func(fd uintptr) { // it fails if the connection is closed
		if peer, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED); err == nil {
			attrs = []any{"uid", peer.Uid, "pid", peer.Pid}
		}
	})
	if attrs != nil {
		if u, err := user.LookupId(fmt.Sprint(attrs[1])); err == nil { // containers have no names
			attrs = append(attrs, "unix_user", u.Username)
		}
	}
	return attrs
}
