package redis

import (
	"net"

	"github.com/anodekv/anode/internal/client/link"
)

// A cluster with encryption: required serves nobody without a key, and sends nothing in plaintext.
// A server must not be a way around that, also if the cluster is switched while the server runs.

// forbids returns why the cluster's mode forbids a connection, or nothing. The permissions of a
// Unix socket stand in for a password.
func (s *server) forbids(sock net.Conn) string {
	from, byTCP := sock.RemoteAddr().(*net.TCPAddr)
	_, withTLS := sock.(secured)
	switch {
	case !byTCP || !s.required.Load():
		return ""
	case s.Password == "":
		return "the cluster requires encryption, and this server has no password: set Password in its redis.Config"
	case !withTLS && !from.IP.IsLoopback():
		return "the cluster requires encryption, and this server has no TLS: restart it with tls-cert and tls-key"
	}
	return ""
}

// followMode notes the mode of the cluster, and closes the connections that it forbids from now on.
func (s *server) followMode() {
	required := link.Client(s.db).RequiresEncryption()
	if s.required.Swap(required) || !required {
		return
	}
	for _, c := range s.connections() {
		if why := s.forbids(c.sock); why != "" {
			s.warnOfMode(why)
			c.kill()
		}
	}
}

// warnOfMode logs once why clients are refused.
func (s *server) warnOfMode(why string) {
	s.modeWarning.Do(func() { s.Log.Error("the Redis server refuses clients, because " + why) })
}
