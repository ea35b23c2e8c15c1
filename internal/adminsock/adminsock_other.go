//go:build !linux

package adminsock

import "net"

func shorten(path string) (short string, release func()) { return path, func() {} }

// Peer returns nothing: only Linux names the user at the other end of a connection.
func Peer(*net.UnixConn) (attrs []any) { return nil }
