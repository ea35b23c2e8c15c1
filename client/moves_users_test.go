package client_test

import (
	"errors"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/users"
	"github.com/anodekv/anode/internal/auth/login"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/local"
)

// All clients are opened before the second shard exists.
func TestUsersAndMonitorsAcrossAMove(t *testing.T) {
	t.Parallel()
	ctx := within(t, 2*patience)
	cluster, err := local.Start(ctx, local.Config{Nodes: 1, Shards: 1, MaxShards: 2, Encryption: wire.EncryptionRequired})
	must(t, err)
	t.Cleanup(cluster.Stop)
	open := func(key []byte) *client.Client {
		db, err := client.Open(ctx, client.Config{Servers: cluster.Servers(), Key: key})
		must(t, err)
		t.Cleanup(func() { db.Close() })
		return db
	}
	monitor, err := client.OpenMonitor(ctx, client.Config{Servers: cluster.Servers(), Key: cluster.ClientKey()})
	must(t, err)
	defer monitor.Close()
	root, secret, key := open(cluster.ClientKey()), [wire.KeySize]byte{1}, new(split).key(1, "bill")
	must(t, root.Put(ctx, key, nil, client.WithTTL(time.Hour)))
	credential := login.NewCredential(secret)
	user := credential.Record("billing", perm.Permissions{Write: []string{key}})
	must(t, users.Write(ctx, root, user))
	db := open(secret[:])
	snapshot, err := db.Snapshot(ctx)
	must(t, err)

	must(t, cluster.Rebalance(ctx, 2))

	must(t, errors.Join(db.Delete(ctx, key), second(snapshot.Get(ctx, key))))
	user.Revoked = true
	must(t, users.Write(ctx, root, user))
	wantRevokedWrite(ctx, t, db, root, key)
	eventually(t, "the monitor knows both shards", func() bool {
		status, err := monitor.Status(ctx)
		return err == nil && len(status.Topology.Groups) == 2
	})

	secret[0]++ // an admin that revokes itself can confirm no layout afterwards
	credential = login.NewCredential(secret)
	admin := credential.Record("admin", perm.Permissions{Admin: true})
	must(t, users.Write(ctx, root, admin))
	admin.Revoked = true
	err = users.Write(ctx, open(secret[:]), admin)
	if e, ok := errors.AsType[*users.ShardsError](err); ok && e.Reached < 2 && errors.Is(e.Failed[0], login.ErrRevoked) {
		return // its client has closed itself before both shards had answered
	}
	must(t, err)
}
