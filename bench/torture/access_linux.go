package torture

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"github.com/anodekv/anode/bench/history"
	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/auth/keyfile"
	"github.com/anodekv/anode/internal/wait"
)

const (
	// loadUser runs the load of a plan with [Plan.Access].
	loadUser = "load"
	// guestPrefix begins the keys of the users that come and go.
	guestPrefix = "guests/"
	// forbidden is the value of each write that must be denied.
	forbidden = "forbidden"
	// guestPause is the time between two reads of a user who is about to lose a right.
	guestPause = 2 * time.Millisecond
)

// loadPrefixes begin all keys of the load: those of histories, of YCSB, and of power losses.
var loadPrefixes = []string{"t", "{t", "user", runner.Prefix, roundsPrefix, unusedPrefix}

// prepareAccess gives the load a credential with limited permissions.
func (r *run) prepareAccess(ctx context.Context) (err error) {
	if err := r.lab.AddUser(ctx, loadUser, loadPrefixes...); err != nil {
		return err
	}
	r.cluster.Key, _, err = keyfile.ReadClientKeys(r.lab.CredentialFile(loadUser))
	return err
}

// admitGuests starts the process that grants and revokes permissions during a round, and returns
// the function that stops it.
func (r *run) admitGuests(ctx context.Context) (stop func() error, err error) {
	p, err := r.launch(ctx, task{Access: &accessTask{Cluster: r.admin, Program: r.lab.Program(), Dir: r.dir, Round: len(r.rounds),
		Patience: r.Plan.patience(restTime)}})
	return func() error {
		var done Accessed
		err := p.finish(&done)
		r.report.Accessed.add(done)
		return err
	}, err
}

// accessTask is the task of the client process that adds one user after the other, changes its
// permissions and revokes them. After each step it tries what the user may do, and what it may not.
type accessTask struct {
	// Cluster has the key of the user "default".
	Cluster history.Cluster `json:"cluster"`
	Program string          `json:"program"`
	// Dir receives the credentials.
	Dir   string `json:"dir"`
	Round int    `json:"round"`
	// Patience bounds the work after the end of the faults.
	Patience time.Duration `json:"patience"`

	admin *client.Client
	done  Accessed
}

// run ends when over does, which is after the repair of all faults. It finishes with the user that
// it has begun.
func (t *accessTask) run(ctx, over context.Context) (_ Accessed, err error) {
	if t.admin, err = openCluster(ctx, t.Cluster, false); err != nil {
		return t.done, err
	}
	defer t.admin.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(over, func() { time.AfterFunc(t.Patience, cancel) })
	for n := 0; n == 0 || over.Err() == nil; n++ {
		name := fmt.Sprintf("guest-%d-%d", t.Round, n)
		if err := t.visit(ctx, name); err != nil {
			return t.done, fmt.Errorf("user %s: %w", name, err)
		}
	}
	return t.done, persist(ctx, t.findForbidden)
}

// visit is the life of one user. It first has one prefix, then another one, and then none.
func (t *accessTask) visit(ctx context.Context, name string) error {
	first, second := guestPrefix+name+"/first/", guestPrefix+name+"/second/"
	file := filepath.Join(t.Dir, name+".key")
	if err := t.user(ctx, "add", name, "--write", first, "--out", file); err != nil {
		return err
	}
	key, _, err := keyfile.ReadClientKeys(file)
	if err != nil {
		return err
	}
	db, err := openCluster(ctx, history.Cluster{Servers: t.Cluster.Servers, Key: key}, false)
	if err != nil {
		return err
	}
	defer db.Close()
	if err := t.try(ctx, db, first, guestPrefix+"nobody/"); err != nil {
		return err
	}
	// The permissions of the load change, too, while it has proposals under way.
	args := []string{"set", loadUser, "--read", first}
	for _, p := range loadPrefixes {
		args = append(args, "--write", p)
	}
	err = whileReading(ctx, db, first+"a", func() error {
		return errors.Join(t.user(ctx, args...), t.user(ctx, "set", name, "--write", second))
	})
	if err != nil {
		return err
	}
	t.done.Grants += 3
	if err := t.try(ctx, db, second, first); err != nil {
		return err
	}
	return t.revoke(ctx, db, name, second)
}

// revoke revokes a user who has a watch open. The watch must end, and see no later write.
func (t *accessTask) revoke(ctx context.Context, db *client.Client, name, prefix string) error {
	ended := make(chan error, 1)
	go func() {
		ended <- persist(ctx, func(context.Context) error { return watchUntilDenied(ctx, db, prefix) })
	}()
	err := whileReading(ctx, db, prefix+"a", func() error { return t.user(ctx, "revoke", name) })
	if err != nil {
		return err
	}
	t.done.Revocations++
	err = persist(ctx, func(ctx context.Context) error { return t.admin.Put(ctx, prefix+"secret", []byte("secret")) })
	return errors.Join(err, t.denied(ctx, db, prefix, prefix), <-ended)
}

// whileReading takes a right away while its user keeps reading a key, so that a kernel has the
// answer. The next Get of the key must be denied.
func whileReading(ctx context.Context, db *client.Client, key string, takeAway func() error) error {
	get := func(ctx context.Context) error {
		_, err := db.Get(ctx, key)
		return err
	}
	reading, stop := context.WithCancel(ctx)
	var reader sync.WaitGroup
	reader.Go(func() {
		for wait.Sleep(reading, guestPause) {
			_ = get(reading) // it may or may not be denied
		}
	})
	err := takeAway()
	stop()
	reader.Wait()
	if err != nil {
		return err
	}
	err = persist(ctx, get)
	if !errors.Is(err, client.ErrDenied) {
		return errors.Join(fmt.Errorf("a repeated get of %s was not denied", key), err)
	}
	return nil
}

func watchUntilDenied(ctx context.Context, db *client.Client, prefix string) error {
	for commit, err := range db.Watch(ctx, client.WatchOptions{Prefix: prefix + "secret"}) {
		switch {
		case errors.Is(err, client.ErrDenied):
			return nil
		case errors.Is(err, client.ErrTooOld): // a power loss
			return client.ErrDataLoss
		case err != nil:
			return err
		case len(commit.Changes) > 0:
			return errors.New("a watch has seen a write after the revocation")
		}
	}
	return errors.New("a watch has ended without an error")
}

// try checks that the user can write keys with one prefix, and has no access to those with another.
func (t *accessTask) try(ctx context.Context, db *client.Client, own, other string) error {
	if err := persist(ctx, func(ctx context.Context) error { return putAll(ctx, db, "allowed", own+"a", own+"b") }); err != nil {
		return fmt.Errorf("write to %s: %w", own, err)
	}
	return t.denied(ctx, db, own, other)
}

// denied repeats each kind of access to the other prefix until it is denied. A transaction with a
// denied key must not write the user's own keys either.
func (t *accessTask) denied(ctx context.Context, db *client.Client, own, other string) error {
	for what, do := range map[string]func(context.Context) error{
		"put":         func(ctx context.Context) error { return db.Put(ctx, other+"put", []byte(forbidden)) },
		"transaction": func(ctx context.Context) error { return putAll(ctx, db, forbidden, own+"c", own+"d", other+"e") },
		"get":         func(ctx context.Context) error { _, err := db.Get(ctx, other+"a"); return err },
		"scan": func(ctx context.Context) error {
			_, err := db.Scan(ctx, client.ScanOptions{Prefix: other})
			return err
		},
	} {
		err := persist(ctx, do)
		if !errors.Is(err, client.ErrDenied) {
			return errors.Join(fmt.Errorf("a %s of %s was not denied", what, other), err)
		}
		t.done.Denials++
	}
	return nil
}

func putAll(ctx context.Context, db *client.Client, value string, keys ...string) error {
	return db.Update(ctx, func(ctx context.Context, tx *client.Txn) (err error) {
		for _, key := range keys {
			err = errors.Join(err, tx.Put(ctx, key, []byte(value)))
		}
		return err
	})
}

// findForbidden fails if a write has taken effect that must be denied.
func (t *accessTask) findForbidden(ctx context.Context) error {
	var found error
	_, err := scanAll(ctx, t.admin, guestPrefix, func(pair client.Pair) {
		if found == nil && string(pair.Value) == forbidden {
			found = fmt.Errorf("key %q has a write that had to be denied", pair.Key)
		}
	})
	return cmp.Or(found, err)
}

// persist calls do until it succeeds, or fails in a way that faults do not explain.
func persist(ctx context.Context, do func(context.Context) error) error {
	for {
		one, cancel := context.WithTimeout(ctx, settleTimeout)
		err := do(one)
		cancel()
		if err == nil || unexpected(err) != nil || !wait.Sleep(ctx, countPause) {
			return err
		}
	}
}

// user repeats a command about users until it succeeds.
func (t *accessTask) user(ctx context.Context, args ...string) error {
	for said := []byte(nil); ; {
		out, err := exec.CommandContext(ctx, t.Program, append([]string{"user"}, args...)...).CombinedOutput()
		if err == nil {
			return nil
		}
		if len(out) > 0 {
			said = bytes.TrimSpace(out)
		}
		if !wait.Sleep(ctx, retryPause) {
			return fmt.Errorf("anode user %v: %w: %s", args, err, said)
		}
	}
}
