//go:build !linux || race

package redis

import "net"

func newSocket(conn net.Conn) net.Conn { return conn }
