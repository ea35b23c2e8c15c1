package redis

import (
	"context"
	"net"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/local"
	node "github.com/anodekv/anode/shard/server"
)

// farListener makes its clients look like those of another host.
type farListener struct{ net.Listener }

type farConn struct{ net.Conn }

func (l farListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return farConn{conn}, err
}

func (farConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1} }

// When its cluster begins to require encryption, a server stops serving in plaintext, and without a
// password.
func TestAServerFollowsTheModeOfItsCluster(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cluster, err := local.Start(ctx, local.Config{Nodes: 1, Shards: 1, Encryption: wire.EncryptionOn, Durability: node.Async})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Stop)
	start := func(l net.Listener, password string) net.Addr {
		db, err := client.Open(ctx, client.Config{Servers: cluster.Servers(), Key: cluster.ClientKey(), ReservedKeys: true})
		if err != nil {
			t.Fatal(err)
		}
		done := make(chan error)
		go func() { done <- Serve(ctx, l, db, Config{Timeout: patience, Password: password}) }()
		t.Cleanup(func() { <-done; db.Close() })
		return l.Addr()
	}
	near, far, open := start(listen(t), "secret"), start(farListener{listen(t)}, "secret"), start(listen(t), "")
	toNear, toFar, toOpen := dial(t, near), dial(t, far), dial(t, open)
	toNear.do("AUTH secret", "OK", "SET k v", "OK")
	toFar.do("AUTH secret", "OK", "GET k", "v", "SUBSCRIBE c", "[subscribe c 1]")
	toOpen.do("GET k", "v")

	cluster.Kill(0)
	cluster.SetEncryption(wire.EncryptionRequired)
	if err := cluster.StartNode(ctx, 0); err != nil {
		t.Fatal(err)
	}
	toFar.expect("closed")
	toOpen.expect("closed")
	toNear.do("GET k", "v")
	const refusal = "ERR the cluster requires encryption, and this server has no "
	dial(t, far).expect(refusal + "TLS: restart it with tls-cert and tls-key")
	dial(t, open).expect(refusal + "password: set Password in its redis.Config")
	dial(t, start(farListener{listen(t)}, "secret")).expect(refusal + "TLS: restart it with tls-cert and tls-key")
}
