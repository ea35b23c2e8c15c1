package redis

import (
	"context"
	"encoding/hex"
	"errors"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/users"
	"github.com/anodekv/anode/internal/auth/login"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/local"
)

// A server follows the records of a real cluster. It runs only with an admin's credential.
func TestUsersOfACluster(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cluster, err := local.Start(ctx, local.Config{Nodes: 1, Shards: 2, Encryption: wire.EncryptionRequired})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Stop)
	open := func(key []byte) *client.Client {
		db, err := client.Open(ctx, client.Config{Servers: cluster.Servers(), Key: key, ReservedKeys: true})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { db.Close() })
		return db
	}
	db := open(cluster.ClientKey())
	write := func(name string, r perm.Permissions, revoked bool) (secret [wire.KeySize]byte) {
		secret = secretOf(name)
		credential := login.NewCredential(secret)
		record := credential.Record(name, r)
		record.Revoked = revoked
		if err := users.Write(ctx, db, record); err != nil {
			t.Fatal(err)
		}
		return secret
	}
	ann, server := write("ann", annsPermissions, false), write("server", perm.All, false)
	if err := Serve(ctx, listen(t), open(ann[:]), Config{}); !errors.Is(err, client.ErrDenied) {
		t.Errorf("with a limited credential: %v", err)
	}

	l, own, done := listen(t), open(server[:]), make(chan error)
	go func() { done <- Serve(ctx, l, own, Config{Timeout: patience, Password: "secret"}) }()
	c := dial(t, l.Addr())
	c.do("AUTH ann "+hex.EncodeToString(ann[:]), "OK", "HSET w/h f v", "1", "GET x", noRead+"x' key", "SUBSCRIBE w/c", "[subscribe w/c 1]")
	write("ann", annsPermissions, true)
	c.expect("closed")
	write("server", perm.All, true)
	if err := <-done; !errors.Is(err, client.ErrDenied) {
		t.Errorf("with a revoked credential: %v", err)
	}
}
