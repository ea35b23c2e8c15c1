// Package adminsock opens the Unix socket at which a node takes the commands of operators, and
// connects to it. The permissions of its file decide who may give commands.
package adminsock

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"syscall"
)

// Name is the name of the socket in a data directory.
const Name = "admin.sock"

// Headers of HTTP, by which the admin port sends a command on to the socket.
const (
	// PathHeader has the escaped path of the socket.
	PathHeader = "Anode-Socket"
	// InstanceHeader has a random name of the running node. The path can belong to another node
	// where the command runs, so the socket refuses a request that names another instance.
	InstanceHeader = "Anode-Instance"
)

// Listener is an open socket. Close leaves its file.
type Listener struct {
	*net.UnixListener
	path string
	file fs.FileInfo
}

// Listen opens a socket that only its owner and root can use. It replaces a socket that is left
// over, so the caller must have locked the directory.
func Listen(ctx context.Context, path string) (*Listener, error) {
	if old, err := os.Lstat(path); err == nil && old.Mode().Type() == fs.ModeSocket {
		_ = os.Remove(path) // if it stays, the next step fails
	}
	// On Linux the file gets the mode of the socket, and is never open to others.
	config := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) { _ = syscall.Fchmod(int(fd), 0o600) })
	}}
	short, release := shorten(path)
	defer release()
	opened, err := config.Listen(ctx, "unix", short)
	if err != nil {
		return nil, named("listen at", path, err)
	}
	l := &Listener{UnixListener: opened.(*net.UnixListener), path: path}
	l.SetUnlinkOnClose(false)
	if err = os.Chmod(path, 0o600); err == nil {
		l.file, err = os.Lstat(path)
	}
	if err != nil {
		_ = l.Close()
		return nil, err
	}
	return l, nil
}

// InPlace reports whether the path still leads to this socket.
func (l *Listener) InPlace() bool {
	now, err := os.Lstat(l.path)
	return err == nil && os.SameFile(now, l.file)
}

// Remove removes the file of the socket, unless another one has its path.
func (l *Listener) Remove() {
	if l.InPlace() {
		_ = os.Remove(l.path) // the next start replaces what is left
	}
}

// Dial connects to a socket.
func Dial(ctx context.Context, path string) (net.Conn, error) {
	if _, err := os.Stat(path); err != nil {
		return nil, named("connect to", path, err)
	}
	short, release := shorten(path)
	defer release()
	conn, err := new(net.Dialer).DialContext(ctx, "unix", short)
	if err != nil {
		return nil, named("connect to", path, err)
	}
	return conn, nil
}

// named returns an error with the path that the user knows.
func named(op, path string, err error) error {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		err = errno
	}
	return &fs.PathError{Op: op, Path: path, Err: err}
}
