package offloadtest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/auth/keyfile"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/server"
)

// With each of these settings, the leader's kernel answers a user's encrypted reads. It never has
// an old value, it gives nothing to a user without permission, and the kernel of the next leader
// takes over.
func TestSlowKernelsAnswerReads(t *testing.T) {
	for name, cfg := range map[string]netns.Config{
		"async":  {Durability: server.Async},
		"sync":   {Durability: server.Sync},
		"leases": leased,
		"IPv6":   {Network: netns.IPv6Cloud},
	} {
		t.Run(name, func(t *testing.T) {
			cfg.Encryption = wire.EncryptionRequired
			holds(t, cfg, answeredReads)
		})
	}
}

func answeredReads(ctx context.Context, l *netns.Lab) error {
	const key = "shop/price"
	writer, err := dial(ctx, l)
	if err != nil {
		return err
	}
	defer writer.Close()
	reader, err := dialNewUser(ctx, l, "reader", "shop/")
	if err != nil {
		return err
	}
	defer reader.Close()
	stranger, err := dialNewUser(ctx, l, "stranger", "other/")
	if err != nil {
		return err
	}
	defer stranger.Close()

	overwrite := func(letter string) error {
		for _, size := range []int{1, 100, 1200} {
			value := strings.Repeat(letter, size)
			if err := writer.Put(ctx, key, []byte(value)); err != nil {
				return err
			}
			if err := readUntilHits(ctx, reader, key, value); err != nil {
				return err
			}
			got, err := stranger.Get(ctx, key)
			if !errors.Is(err, client.ErrDenied) {
				return fmt.Errorf("a user without permission gets %d bytes, and the error %v", len(got), err)
			}
		}
		return nil
	}
	if err := overwrite("a"); err != nil {
		return err
	}
	leader, _, err := l.Roles(ctx, 0)
	if err != nil {
		return err
	}
	if err := l.Kill(ctx, leader); err != nil {
		return err
	}
	if err := overwrite("b"); err != nil {
		return fmt.Errorf("after the leader's crash: %w", err)
	}
	return l.Start(leader)
}

// dialNewUser adds a user with permissions for one prefix, and opens a client as that user.
func dialNewUser(ctx context.Context, l *netns.Lab, user, prefix string) (*client.Client, error) {
	if err := l.AddUser(ctx, user, prefix); err != nil {
		return nil, err
	}
	credential, _, err := keyfile.ReadClientKeys(l.CredentialFile(user))
	if err != nil {
		return nil, err
	}
	return client.Open(ctx, client.Config{Servers: l.Servers(), Key: credential})
}

// readUntilHits reads a key until a kernel has answered 100 times. Each read must return want.
func readUntilHits(ctx context.Context, db *client.Client, key, want string) error {
	enough := db.Stats().CachedReads + 100
	for until := time.Now().Add(patience); db.Stats().CachedReads < enough; {
		if time.Now().After(until) {
			return fmt.Errorf("kernels answer too few reads of %d bytes: %+v", len(want), db.Stats())
		}
		got, err := db.Get(ctx, key)
		if err != nil {
			return err
		}
		if string(got) != want {
			return fmt.Errorf("read %q after a put of %q", got, want)
		}
	}
	return nil
}
