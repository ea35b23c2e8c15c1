// Package redis serves the Redis protocol on top of the SDK.
//
// Each command, and each MULTI ... EXEC, is strictly serializable, over any number of shards. A
// server holds no data, so a cluster can have any number of them. The command `anode redis` runs
// one.
//
// A command that the cluster could not finish gets one of two errors. UNAVAILABLE means that it had
// no effect. UNKNOWN means that it may have taken effect.
//
// All connections and commands of a server share 1 GiB of memory, or two fifths of GOMEMLIMIT if
// that is set. A command that finds no free memory gets the error OOM, and has no effect.
package redis

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/auth/audit"
	"github.com/anodekv/anode/redis/internal/acl"
	"github.com/anodekv/anode/redis/internal/budget"
	"github.com/anodekv/anode/redis/internal/command"
	"github.com/anodekv/anode/redis/internal/fleet"
	"github.com/anodekv/anode/redis/internal/script"
)

const (
	defaultTimeout    = 10 * time.Second
	defaultMaxClients = 10_000
	// stopWait is how long running commands may take when the server stops.
	stopWait = 2 * time.Second
	// retryPause is the pause after a failure to accept a connection or to watch the cluster.
	retryPause = 100 * time.Millisecond
)

// ErrNoPassword means that other hosts could reach a server without a password.
var ErrNoPassword = errors.New("a Redis server without a password must listen on loopback")

// Config configures a server. The zero value is valid.
type Config struct {
	// Password is the password of the user "default", who may do everything. Without it, clients
	// are that user until they log in as another user. The password of another user is its
	// credential.
	Password string
	// Timeout is how long a command waits for the cluster. The default is 10 s.
	Timeout time.Duration
	// ScriptTimeout is how long one attempt of a script may take. The default is half of Timeout.
	ScriptTimeout time.Duration
	// MaxClients limits the number of connections. The default is 10,000. It is lowered if they
	// would take more than half of the server's memory.
	MaxClients int
	// Log gets the warnings and the audit log of the server. By default they are dropped.
	Log *slog.Logger
	// AlsoPassword is accepted like Password, while that is being changed.
	AlsoPassword string
}

type server struct {
	Config
	db    *client.Client
	store *command.Store
	fleet *fleet.Fleet
	addr  net.Addr
	began time.Time
	// ctx ends after the connections. tasks are the goroutines that end with it.
	ctx   context.Context
	tasks sync.WaitGroup

	budget    *budget.Budget
	shares    shares
	silences  silences
	batches   batches
	delegated delegatedKeys
	blocked   blocked
	pubsub    pubsub
	tracking  tracking
	settings  settings
	scripts   script.Cache
	hints     *command.Hints
	users     userTable
	guesses   guesses
	demands   demands
	audit     *audit.Log
	denials   acl.Denials
	stats     statistics
	keys      keyCounter

	transactions, rejected        atomic.Int64
	warnedAt                      atomic.Int64 // see warnOfScripts
	wrongGuesses                  atomic.Int64
	failedAuths, failedHandshakes atomic.Int64
	authTimeout                   time.Duration // authTimeout, except in tests
	// stallTimeout is how long a client may read nothing while its commands find no room.
	stallTimeout time.Duration
	// cutOff is set while no node has answered for cutOffAfter.
	cutOff      atomic.Pointer[error]
	cutOffAfter time.Duration

	mu     sync.Mutex
	conns  map[int64]*conn
	lastID int64
}

// Serve serves the connections of l until the context ends. Then it lets running commands finish
// for up to 2 s, closes l and all connections, and returns nil. The client must have been opened
// with ReservedKeys, and with the client key or the credential of an admin. Otherwise Serve fails
// with [client.ErrDenied]. For TLS, pass a listener from [tls.NewListener].
//
// While the cluster requires encryption, clients on TCP are served only if there is a
// [Config.Password], and those of other hosts only with TLS. Other connections are closed.
//
// If the cluster is bootstrapped again, Serve closes all connections as a restart would, and goes
// on with a client of its own from [client.Client.Reopen]. It fails if that is impossible.
func Serve(ctx context.Context, l net.Listener, db *client.Client, cfg Config) error {
	defer l.Close()
	if addr, ok := l.Addr().(*net.TCPAddr); ok && cfg.Password == "" && !addr.IP.IsLoopback() {
		return fmt.Errorf("listen at %v: %w", addr, ErrNoPassword)
	}
	if cfg.Timeout < 0 || cfg.ScriptTimeout < 0 || cfg.MaxClients < 0 {
		return fmt.Errorf("%w: Timeout, ScriptTimeout and MaxClients must not be negative", client.ErrInvalid)
	}
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	var accepting sync.WaitGroup
	defer accepting.Wait()
	listening, stop := context.WithCancel(ctx)
	defer stop()
	context.AfterFunc(listening, func() { _ = l.Close() })
	shared := &relay{l, make(chan accepted)}
	accepting.Go(func() { shared.run(listening) })

	err := serve(ctx, shared, db, cfg)
	for errors.Is(err, client.ErrRefounded) {
		cfg.Log.Warn("the cluster was founded again, and has other data: the Redis server has closed its connections, and connects again")
		if db, err = reopen(ctx, db, cfg.Log); err == nil {
			err = serve(ctx, shared, db, cfg)
			_ = db.Close()
		}
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// serve serves one bootstrap of the cluster. It returns why it has ended.
func serve(ctx context.Context, l *relay, db *client.Client, cfg Config) error {
	work, cancel := context.WithCancel(context.WithoutCancel(ctx))
	s := newServer(work, l.Addr(), db, cfg)
	defer s.tasks.Wait()
	defer cancel()

	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	s.tasks.Go(func() { s.stats.followRate(work) })
	s.tasks.Go(func() { s.countKeys(inPassing) }) // so that the first INFO has a count
	s.tasks.Go(func() { s.store.CleanUp(work, s.Log) })
	s.tasks.Go(func() { end(s.watchCluster(ctx)) })
	s.tasks.Go(func() { end(s.followUsers(ctx)) })
	var conns sync.WaitGroup
	err := s.accept(ctx, turn{l, ctx.Done(), s.fleet}, &conns)
	for _, c := range s.connections() {
		c.end()
	}
	defer time.AfterFunc(stopWait, func() {
		cancel()
		for _, c := range s.connections() {
			_ = c.sock.Close()
		}
	}).Stop()
	conns.Wait()
	return cmp.Or(context.Cause(ctx), err)
}

func newServer(ctx context.Context, addr net.Addr, db *client.Client, cfg Config) *server {
	cfg.ScriptTimeout = cmp.Or(cfg.ScriptTimeout, cfg.Timeout/2, defaultTimeout/2)
	cfg.Timeout = cmp.Or(cfg.Timeout, defaultTimeout)
	memory := newBudget()
	cfg.MaxClients = min(cmp.Or(cfg.MaxClients, defaultMaxClients), memory.Limit()/2/connBytes)
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	s := &server{Config: cfg, db: db, store: command.New(db), addr: addr, began: time.Now(), ctx: ctx, conns: map[int64]*conn{}}
	s.budget, s.store.Budget, s.stallTimeout = memory, memory, defaultTimeout
	s.cutOffAfter = max(cfg.Timeout, defaultTimeout)
	s.audit, s.authTimeout = audit.New(cfg.Log), authTimeout
	s.denials.Log = s.audit
	s.hints = command.NewHints(memory.Limit() / cacheShare)
	s.store.Replies = command.NewReplies(memory.Limit() / cacheShare)
	s.demands.hasPassword, s.demands.log = cfg.Password != "", cfg.Log
	s.demands.required.Store(extra.Of(db).RequiresEncryption())
	s.users.init(db)
	s.stats.init()
	s.keys.onRequest = onRequest
	s.shares.of = map[shardSet]*share{}
	s.batches.init()
	s.blocked.init()
	s.pubsub.init()
	s.tracking.init(memory.Limit())
	s.settings.init(cfg.MaxClients)
	s.fleet = s.newFleet()
	return s
}

// accept starts a goroutine for each connection, until l is closed.
func (s *server) accept(ctx context.Context, l net.Listener, conns *sync.WaitGroup) error {
	for failing := false; ; {
		sock, err := l.Accept()
		switch {
		case errors.Is(err, net.ErrClosed), err != nil && ctx.Err() != nil:
			return err
		case err != nil:
			if !failing {
				s.Log.Warn("cannot accept Redis clients; trying again", "error", err)
			}
			time.Sleep(retryPause)
		default:
			if c := s.admit(newSocket(sock)); c != nil {
				conns.Go(c.serve)
			}
		}
		failing = err != nil
	}
}

// admit registers a connection. If it is forbidden or there are too many, it closes the socket and
// returns nil.
func (s *server) admit(sock net.Conn) *conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	if secure, ok := sock.(*tls.Conn); ok {
		sock = secured{secure}
	}
	out := newOutput(sock)
	refusal := s.demands.refusal(sock)
	if refusal == "" && len(s.conns) >= s.MaxClients {
		refusal = "max number of clients reached"
	}
	if refusal != "" {
		s.rejected.Add(1)
		if !out.tls { // the handshake would wait for the client
			out.refuse("ERR " + refusal)
		}
		_ = sock.Close()
		return nil
	}
	s.lastID++
	c := &conn{s: s, id: s.fleet.FirstID + s.lastID, sock: sock, out: out, began: time.Now()}
	out.memory = s.budget.Account()
	c.openAccounts()
	s.conns[c.id] = c
	return c
}

func (s *server) remove(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c.id)
	s.stats.ended.add(c)
}

// connections returns all connections, the oldest first.
func (s *server) connections() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.SortedFunc(maps.Values(s.conns), func(a, b *conn) int { return cmp.Compare(a.id, b.id) })
}
