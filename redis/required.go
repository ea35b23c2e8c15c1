package redis

import (
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
)

// demands holds a server to what its cluster demands. A cluster with encryption: required serves
// nobody without a key, and sends nothing in plaintext. A server must not be a way around that,
// also if the cluster is switched while the server runs. Any goroutine may call the methods.
type demands struct {
	hasPassword bool
	log         *slog.Logger

	required atomic.Bool
	warning  sync.Once
}

// refusal returns why the cluster's mode forbids a connection, or nothing. It logs the first one.
// The permissions of a Unix socket stand in for a password.
func (d *demands) refusal(sock net.Conn) (why string) {
	from, byTCP := sock.RemoteAddr().(*net.TCPAddr)
	_, withTLS := sock.(secured)
	switch {
	case !byTCP || !d.required.Load():
		return ""
	case !d.hasPassword:
		why = "the cluster requires encryption, and this server has no password: set Password in its redis.Config"
	case !withTLS && !from.IP.IsLoopback():
		why = "the cluster requires encryption, and this server has no TLS: restart it with tls-cert and tls-key"
	default:
		return ""
	}
	d.warning.Do(func() { d.log.Error("the Redis server refuses clients, because " + why) })
	return why
}

// follow notes the mode of the cluster, and closes the connections that it forbids from now on.
func (d *demands) follow(required bool, open func() []*conn) {
	if before := d.required.Swap(required); before || !required {
		return
	}
	for _, c := range open() {
		if d.refusal(c.sock) != "" {
			c.kill()
		}
	}
}
