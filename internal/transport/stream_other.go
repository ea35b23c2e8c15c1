//go:build !linux

package transport

import (
	"io"
	"net"
)

func (s *streams) setUserTimeout(net.Conn) {}

func readerOf(conn net.Conn) io.Reader { return conn }

func writeNow(net.Conn, []Datagram) int { return 0 }

func limitSegments(*net.Dialer, int) {}
