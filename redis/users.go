package redis

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/users"
	"github.com/anodekv/anode/internal/auth/audit"
	"github.com/anodekv/anode/internal/auth/login"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/redis/internal/acl"
)

const (
	// usersEvery is how often a server reads the user records while a user is connected. With the
	// wait for a shard that is down, a revocation takes less than 2 s.
	usersEvery = 500 * time.Millisecond
	// usersWait is how long a read waits for all shards, unless the last one has reached none.
	usersWait = 700 * time.Millisecond
	// usersPause is the least time between two reads. Strangers can ask for one.
	usersPause = 20 * time.Millisecond
	// usersLast is how long the permissions of users last while no shard confirms them.
	usersLast = 10 * time.Second
)

// userTable is a server's copy of the user records.
type userTable struct {
	// read returns the records that it has got. It fails if no shard has confirmed them.
	read  func(context.Context) (perm.Table, error)
	every time.Duration // usersEvery, except in tests
	// wanted asks for a read. It has a buffer of one.
	wanted chan struct{}

	// mu is also held while a connection gets a user or new permissions, so that it misses no
	// change.
	mu        sync.Mutex
	records   perm.Table
	confirmed time.Time     // when the last successful read began
	err       error         // of the last read
	next      chan struct{} // is closed after the next read that begins
	warned    bool          // the log says that permissions do not bind, because no login is needed
}

func (t *userTable) init(db *client.Client) {
	t.read, t.every = readUsers(db), usersEvery
	t.wanted, t.next = make(chan struct{}, 1), make(chan struct{})
}

// readUsers returns a function for [userTable.read]. One shard is enough, because a change of users
// succeeds only when all shards have it.
func readUsers(db *client.Client) func(context.Context) (perm.Table, error) {
	reader := users.NewReader(db)
	return func(ctx context.Context) (perm.Table, error) {
		records, err := reader.Read(ctx)
		if e, ok := errors.AsType[*users.ShardsError](err); ok && e.Reached > 0 {
			return records, nil
		}
		if errors.Is(err, client.ErrUnsupported) && records.Len() == 0 { // the cluster has no users
			return records, nil
		}
		return records, err
	}
}

// followUsers keeps the permissions of the connections up to date. It returns nil when the context
// ends, or an error if the cluster denies the records to the server.
func (s *server) followUsers(ctx context.Context) error {
	t := &s.users
	tick := time.NewTicker(t.every)
	defer tick.Stop()
	for wanted := true; ; {
		if wanted {
			if err := s.updateUsers(ctx); errors.Is(err, client.ErrDenied) {
				return notAdmin(err)
			}
			wait.Sleep(ctx, usersPause)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-t.wanted:
			wanted = true
		case <-tick.C:
			wanted = len(s.connectionsOfUsers()) > 0
		}
	}
}

func notAdmin(err error) error {
	return fmt.Errorf("a Redis server needs the client key, or the credential of an admin ('anode user add NAME --admin'); "+
		"its clients log in with their own credentials: %w", err)
}

func (s *server) connectionsOfUsers() (conns []*conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.conns {
		if c.user.Load() != nil {
			conns = append(conns, c)
		}
	}
	return conns
}

// updateUsers reads the records once, and applies them to the connections.
func (s *server) updateUsers(ctx context.Context) error {
	t := &s.users
	t.mu.Lock()
	done, began, limit := t.next, time.Now(), usersWait
	if t.err != nil || t.confirmed.IsZero() {
		limit = usersLast / 2
	}
	t.next = make(chan struct{})
	t.mu.Unlock()
	defer close(done)
	reading, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	records, err := t.read(reading)

	t.mu.Lock()
	defer t.mu.Unlock()
	if t.records, t.err = t.records.Union(records), err; err == nil {
		t.confirmed = began
	}
	expired, closed := err != nil && time.Since(t.confirmed) > usersLast, 0
	for _, c := range s.connectionsOfUsers() {
		u := c.user.Load()
		if u == nil {
			continue
		}
		if r := t.records.Get(u.ID); !r.Revoked && !expired {
			u.SetPermissions(r.Permissions)
			continue
		}
		u.SetPermissions(perm.Permissions{}) // for its commands that are on their way
		if !c.ending.Load() {
			closed++
		}
		c.kill()
	}
	if closed > 0 && expired {
		s.Log.Warn("the Redis server has disconnected all users but default, because it cannot read their rights", "connections", closed, "error", err)
	} else if closed > 0 {
		s.Log.Info("the Redis server has disconnected the clients of revoked credentials", "connections", closed)
	}
	return err
}

// logInUser gives a connection the user whose credential is the password. Otherwise it says what is
// wrong, or returns an error if it cannot tell.
func (s *server) logInUser(c *conn, name string, password []byte) (who audit.Who, wrong string, err error) {
	who.Addr = c.sock.RemoteAddr()
	var secret [wire.KeySize]byte
	if len(password) != hex.EncodedLen(len(secret)) {
		return who, "the password is no credential", nil
	}
	if _, err := hex.Decode(secret[:], password); err != nil {
		return who, "the password is no credential", nil
	}
	t, credential := &s.users, login.NewCredential(secret)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.records.Get(credential.ID) == nil || time.Since(t.confirmed) > t.every {
		if err := t.refresh(s.ctx, s.Timeout/2); err != nil {
			return who, "", err
		}
	}
	r := t.records.Get(credential.ID)
	if r == nil || !credential.Matches(r) {
		return who, "unknown credential", nil
	}
	if s.Password == "" && !t.warned {
		t.warned = true
		s.Log.Warn("the Redis server has users, but default needs no password, so a client without a login, or whose AUTH has failed, " +
			"may do everything: add redis-password to the key file")
	}
	switch who.User, who.ID = r.Name, r.ID; {
	case r.Revoked:
		return who, "the credential is revoked", nil
	case r.Name != name:
		return who, "the credential is that of another user", nil
	}
	c.user.Store(acl.New(who, r.Permissions, &s.denials))
	return who, "", nil
}

// refresh waits for a new read, and returns its error. The caller holds the mutex, which is
// released meanwhile.
func (t *userTable) refresh(ctx context.Context, limit time.Duration) (err error) {
	done := t.next
	t.mu.Unlock()
	wait.Wake(t.wanted)
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if !wait.For(ctx, done) {
		err = ctx.Err()
	}
	t.mu.Lock()
	return cmp.Or(err, t.err)
}
