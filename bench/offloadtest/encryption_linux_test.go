package offloadtest

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/server"
)

// encrypted has a loss window in which the kernels of paused followers acknowledge some puts.
var encrypted = netns.Config{Durability: server.Async, Encryption: wire.EncryptionRequired,
	Settings: map[string]string{"election-timeout": "1s", "lease": "800ms", "loss-window": "5s"}}

// The kernels take the entries and proposals of a user with limited permissions. Then all nodes are
// killed while only the followers' kernels have the newest ones, and the leader stays away.
func TestOffloadsWithEncryption(t *testing.T) { holds(t, encrypted, killedWithEncryption) }

func killedWithEncryption(ctx context.Context, l *netns.Lab) error {
	if err := l.AddUser(ctx, "limited", "stuck"); err != nil {
		return err
	}
	leader, followers, err := takenEncrypted(ctx, l)
	if err != nil {
		return err
	}
	db, err := dialAs(ctx, l, "limited")
	if err != nil {
		return err
	}
	defer db.Close()
	if err := db.Put(ctx, "other", nil); !errors.Is(err, client.ErrDenied) {
		return fmt.Errorf("the user is not limited: %w", err)
	}
	for _, i := range followers {
		err = errors.Join(err, l.Pause(i))
	}
	const n = 20
	if done, failed := putUntilStuck(ctx, db, n); done < n || err != nil {
		return lapse("the kernels have acknowledged %d of %d puts: %w", done, n, errors.Join(err, failed))
	}
	err = l.Kill(ctx, leader)
	for _, i := range followers {
		err = errors.Join(err, l.Kill(ctx, i))
	}
	for _, i := range followers {
		err = errors.Join(err, l.Start(i))
	}
	if err != nil {
		return err
	}
	return allThere(ctx, db, n)
}

func dialAs(ctx context.Context, l *netns.Lab, user string) (*client.Client, error) {
	line, err := os.ReadFile(l.CredentialFile(user))
	if err != nil {
		return nil, err
	}
	key, err := hex.DecodeString(strings.TrimSpace(strings.TrimPrefix(string(line), "client:")))
	if err != nil {
		return nil, err
	}
	return client.Open(ctx, client.Config{Servers: l.Servers(), Key: key})
}

// shares counts what the replicas of the first shard have done, and what of that in the kernel.
type shares struct{ commands, proposals, sent, early ways }

func sharesOf(ctx context.Context, l *netns.Lab) (w shares, err error) {
	for i := range l.Nodes() {
		r := l.Replica(ctx, i, 0)
		if r == nil {
			return w, fmt.Errorf("node %d does not answer", i)
		}
		o := &r.Offload
		w.commands = ways{w.commands.fast + o.KernelCommands, w.commands.all + o.KernelCommands + o.ProcessCommands}
		w.proposals = ways{w.proposals.fast + o.Proposals, w.proposals.all + r.Requests.Recorded + r.Requests.NotRecorded}
		w.sent = ways{w.sent.fast + o.Broadcasts, w.sent.all + o.Broadcasts + o.Unicasts}
	}
	return w, nil
}

// takenEncrypted waits until the kernels do all the work for a new client, whose first commits are
// proposals, and until that client sees fast-path commits.
func takenEncrypted(ctx context.Context, l *netns.Lab) (leader int, followers []int, err error) {
	var w shares
	for round, until := 0, time.Now().Add(patience); time.Now().Before(until); round++ {
		before, err := sharesOf(ctx, l)
		if err != nil {
			return 0, nil, err
		}
		db, err := dialAs(ctx, l, "limited")
		if err != nil {
			return 0, nil, err
		}
		for i := 0; i < 40 && err == nil; i++ {
			err = db.Put(ctx, fmt.Sprint("stuck/", round, "/", i), []byte("value"))
		}
		early, proposed := db.EarlyCommits()
		if err := errors.Join(err, db.Close()); err != nil {
			return 0, nil, err
		}
		time.Sleep(election) // followers read their kernels
		if w, err = sharesOf(ctx, l); err != nil {
			return 0, nil, err
		}
		w = shares{w.commands.minus(before.commands), w.proposals.minus(before.proposals), w.sent.minus(before.sent), ways{early, proposed}}
		if min(w.commands.share(), w.proposals.share(), w.sent.share()) >= 0.99 && w.early.fast > 0 {
			return l.Roles(ctx, 0)
		}
	}
	return 0, nil, fmt.Errorf("the kernels leave work to the processes: %+v", w)
}
