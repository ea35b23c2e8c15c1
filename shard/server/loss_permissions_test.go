package server_test

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/users"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/local"
)

// The copy that is left has the revocation here. It could be older, so the operator is warned.
func TestSlowAnAcceptedLossKeepsUsersAndWarns(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var log bytes.Buffer
	c, err := local.Start(ctx, local.Config{Nodes: 3, Shards: 1, Encryption: wire.EncryptionRequired, Log: slog.New(slog.NewTextHandler(&log, nil))})
	must(err)
	defer c.Stop()
	db, err := client.Open(ctx, client.Config{Servers: c.Servers(), Key: c.ClientKey()})
	must(err)
	defer db.Close()
	until := func(try func() error) {
		t.Helper()
		for err := try(); err != nil; err = try() {
			if !wait.Sleep(ctx, 10*time.Millisecond) {
				t.Fatal(err)
			}
		}
	}
	until(func() error { return users.Write(ctx, db, perm.Record{ID: 1, Name: "billing", Revoked: true}) })
	c.Kill(2) // so that node 0 has everything before the next write
	must(db.Put(ctx, "k", nil))
	c.Kill(1)
	must(c.StartNode(ctx, 1))
	must(c.StartNode(ctx, 2))
	until(func() error {
		loss, err := c.Node(0).AcceptLoss(ctx, 0, nil)
		if err == nil && !loss.MayUndoRevocations {
			t.Errorf("no warning in %+v", loss)
		}
		return err
	})
	var table perm.Table
	until(func() (err error) { // the shard is closed until all of its nodes know the decision
		table, err = users.Read(ctx, db)
		return err
	})
	if r := table.Get(1); r == nil || !r.Revoked {
		t.Errorf("the record is %+v after the loss", r)
	}
	must(db.Close())
	c.KillAll()
	if !strings.Contains(log.String(), "a revocation or a change of rights can be lost") {
		t.Errorf("no warning in the log:\n%s", &log)
	}
}
