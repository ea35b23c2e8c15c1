package server_test

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/users"
	"github.com/anodekv/anode/internal/auth/login"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/server"
)

func billingRecord() perm.Record {
	credential := login.NewCredential(billingKey)
	return credential.Record("billing", perm.Permissions{Write: []string{"bill/"}})
}

// startEncrypted starts a node that serves only logins, unless change says otherwise.
func (c *cluster) startEncrypted(name string, change func(*server.Config)) {
	c.tb.Helper()
	cfg := c.config(name)
	cfg.Encryption = wire.EncryptionRequired
	change(&cfg)
	n, err := server.Start(within(c.tb, patience), cfg)
	if err != nil {
		c.tb.Fatal(err)
	}
	c.nodes[name] = n
}

// openBilling returns a client that logs in at one node.
func (c *cluster) openBilling(node int) *client.Client {
	c.tb.Helper()
	db, err := client.Open(within(c.tb, patience), client.Config{Servers: c.servers()[node : node+1], Key: billingKey[:]})
	if err != nil {
		c.tb.Fatal(err)
	}
	c.tb.Cleanup(func() { db.Close() })
	return db
}

// awaitUsers waits until the status of each replica has the digest of some records.
func (c *cluster) awaitUsers(records ...perm.Record) {
	c.tb.Helper()
	m, want := c.monitor(c.servers()...), perm.Table{}.Merge(records...).Digest()
	c.eventually("all replicas have the records", func() bool {
		for _, n := range c.look(m) {
			if n.Node == nil || len(n.Replicas) != len(c.topology.ReplicasOn(n.Name)) {
				return false
			}
			for _, r := range n.Replicas {
				if r.Users != want {
					return false
				}
			}
		}
		return true
	})
}

// On five nodes, most of which have only one of the shards, a user is added, narrowed and revoked.
// Each change holds when its command returns, although the leaders read under leases.
func TestPermissionsHoldWhenTheCommandReturns(t *testing.T) {
	c, log := newCluster(t, layOut(5, 2, 3), bothKeys), &logbook{}
	c.timing.Lease = 200 * wire.Millisecond
	for _, n := range c.topology.Nodes {
		c.startEncrypted(n.Name, func(cfg *server.Config) { cfg.Log = slog.New(slog.NewTextHandler(log, nil)) })
	}
	admin, ctx, record := c.open(), within(t, patience), billingRecord()
	want := func(what string, err, kind error) {
		t.Helper()
		if !errors.Is(err, kind) {
			t.Fatalf("%s: %v, want %v", what, err, kind)
		}
	}
	want("add", users.Write(ctx, admin, record), nil)
	keys := []string{keyIn(c.topology, 0, "bill/"), keyIn(c.topology, 1, "bill/")}
	var db *client.Client
	for node := range c.topology.Nodes {
		db = c.openBilling(node)
		want("a put", db.Put(ctx, keys[node%2], []byte("v")), nil)
	}
	_, err := db.Get(ctx, "tax/1")
	want("another key", err, client.ErrDenied)
	_, err = users.Read(ctx, db)
	want("the records", err, client.ErrDenied)
	table, err := users.Read(ctx, admin)
	if want("the records for an admin", err, nil); table.Len() != 1 || table.Get(record.ID).PSK != record.PSK {
		t.Fatalf("%d records", table.Len())
	}

	from, err := db.Stamp(ctx)
	want("a stamp", err, nil)
	ended := make(chan error, 1)
	go func() {
		for commit, err := range db.Watch(ctx, client.WatchOptions{Prefix: "bill/", After: from}) {
			if err == nil {
				t.Errorf("the watch shows %v", commit)
			}
			ended <- err
			return
		}
	}()
	record.Version, record.Write = 2, keys[:1]
	want("narrow", users.Write(ctx, admin, record), nil)
	want("a later write", admin.Put(ctx, keys[1], []byte("secret")), nil)
	want("the watch", <-ended, client.ErrDenied)
	want("the key that is left", db.Put(ctx, keys[0], nil), nil)
	want("the other key", db.Put(ctx, keys[1], nil), client.ErrDenied)

	record.Revoked = true
	want("revoke", users.Write(ctx, admin, record), nil)
	_, err = db.Get(ctx, keys[0])
	want("a read", err, client.ErrDenied)
	if err = db.Put(ctx, keys[0], nil); errors.Is(err, client.ErrOutcomeUnknown) && errors.Is(err, login.ErrRevoked) {
		err = db.Put(ctx, keys[0], nil) // the client has closed itself during the first write
	}
	want("a write", err, client.ErrDenied)
	c.awaitUsers(record)
	for _, line := range []string{"audit=denied user=billing", "request=Read key=tax/1", "request=Watch key=bill/", "request=Submit key=" + keys[1],
		"audit=user user=default", "version=2 revoked=true"} {
		if log.count(line) == 0 {
			t.Errorf("the log lacks %q:\n%s", line, log.text())
		}
	}
}

func TestUsersNeedEncryption(t *testing.T) {
	for name, test := range map[string]struct {
		nodes  int
		change func(*server.Config)
		kind   error
		text   string
	}{
		"off": {1, func(cfg *server.Config) { cfg.Encryption = wire.EncryptionOff }, client.ErrUnsupported, "set encryption to on"},
		"one node off": {3, func(cfg *server.Config) {
			if cfg.Name == "n2" {
				cfg.Encryption = wire.EncryptionOff
			}
		}, users.ErrOff, "off on n2"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCalmCluster(t, layOut(test.nodes, 1, test.nodes))
			for _, n := range c.topology.Nodes {
				c.startEncrypted(n.Name, test.change)
			}
			ctx := within(t, patience)
			admin, err := client.Open(ctx, client.Config{Servers: c.servers()[:1], Key: clientKey[:]})
			if err != nil {
				t.Fatal(err)
			}
			defer admin.Close()
			// A node that is too busy to answer in time counts as down, and does not stop a write.
			c.eventually("the write is refused", func() bool { err = users.Write(ctx, admin, billingRecord()); return err != nil })
			if !errors.Is(err, test.kind) || !strings.Contains(err.Error(), test.text) {
				t.Errorf("%v, want %q", err, test.text)
			}
		})
	}
}
