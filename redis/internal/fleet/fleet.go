// Package fleet lets the Redis servers of a cluster act as one. They share the numbers of their
// subscribers, their settings and their scripts, and ask each other questions.
//
// Servers talk only through the store. Each writes a lease and its subscriptions, and keeps a copy
// of what all have written. All these keys are on one shard.
//
// A lease has a version of its server's subscriptions. PUBSUB, and each transaction with PUBLISH,
// reads the leases once and waits until the copy has their versions. So a confirmed subscription
// counts, and a counted one gets the message, because a subscription first gets messages, then is
// written, and then is confirmed. A server renews its lease three times in its duration.
package fleet

import (
	"context"
	"encoding/binary"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/redis/internal/encoding"
)

// Tag is the hash tag of the fleet's keys. Messages have it, too, so they need no second shard.
const Tag = "messages"

// prefix begins all keys. Dumps and backups leave out its kind.
var prefix = encoding.Reserved('l', Tag)

// One of these letters follows the prefix. Numbers have 8 bytes. Earlier versions also use 't'.
const (
	leaseKey    = 'l' // server; the value is a term and a version
	countKey    = 'c' // term, kind, name; the value is the number of subscribers
	settingKey  = 's' // name
	questionKey = 'q' // asking server, number
	answerKey   = 'a' // asking server, number, answering server, part
	unusedKey   = 'u'
)

const (
	defaultLease = 6 * time.Second
	defaultGrace = 2 * time.Second
	// retryPause is the pause after a failure.
	retryPause = 250 * time.Millisecond
	// batchKeys and batchBytes bound the subscriptions that one transaction writes or deletes.
	batchKeys  = 1024
	batchBytes = 256 << 10
)

// Config connects a fleet with its server.
type Config struct {
	DB  *client.Client // with ReservedKeys
	Log *slog.Logger
	// Go starts a goroutine for which the server waits when it stops.
	Go func(func())
	// Answer answers the question of another server.
	Answer func(question []string) ([]byte, error)
	// Apply gets all stored settings after a change, and again after it has failed. Calls do not
	// overlap.
	Apply func(settings map[string]string) error
}

// Fleet is one server's part in the fleet. It is safe for concurrent use. It does nothing before
// its first use, so a server that never has a client writes nothing.
type Fleet struct {
	Config
	// Lease is how long a server counts after its last write. Grace is how long a command waits for
	// the fleet if it can do without. Change them only before the first use.
	Lease, Grace time.Duration
	// FirstID is the number after which the server counts its connections. It is random, so the IDs
	// of different servers differ without a word between them. JavaScript's numbers can hold them.
	FirstID int64

	ctx             context.Context
	id              uint64
	started, joined sync.Once
	// These wake the goroutines that write the subscriptions and apply the settings.
	dirty, newSettings chan struct{}
	asking             chan struct{} // has an element for each question that is under way
	applying           sync.Mutex    // is held during Apply

	mu      sync.Mutex
	changed chan struct{} // is closed and replaced by update
	own     own
	mirror  mirror
	asked   map[uint64]answers // by the number of the question
	applied bool               // Apply has run
}

// New returns the fleet of a server. The server leaves it when the context ends.
func New(ctx context.Context, cfg Config) *Fleet {
	return &Fleet{
		Config: cfg, Lease: defaultLease, Grace: defaultGrace, FirstID: rand.Int64N(1 << 52), ctx: ctx, id: rand.Uint64(),
		dirty: make(chan struct{}, 1), newSettings: make(chan struct{}, 1), asking: make(chan struct{}, maxAsking),
		changed: make(chan struct{}), own: own{counts: table{}, waiting: map[subscription]bool{}}, asked: map[uint64]answers{},
	}
}

func (f *Fleet) start() {
	f.started.Do(func() {
		for _, task := range []func(){f.follow, f.keepLease, f.sweep, f.followSettings} {
			f.Go(task)
		}
	})
}

// Join waits until the other servers know this one, and it has their settings. Only the first call
// waits, and for at most Grace.
func (f *Fleet) Join() {
	f.joined.Do(func() {
		ctx, cancel := context.WithTimeout(f.ctx, f.Grace)
		defer cancel()
		_ = f.await(ctx, func() bool { return f.applied && (f.own.held || f.own.isOut()) }) // it goes on trying
	})
}

// Stamp returns the stamp of the present moment at the fleet's shard. Unlike [client.Client.Stamp]
// it needs no other shard.
func (f *Fleet) Stamp(ctx context.Context) (stamp client.Stamp, err error) {
	f.start()
	for commit, failed := range f.DB.Follow(ctx, client.WatchOptions{Prefix: key(unusedKey)}) {
		stamp, err = commit.Stamp, failed
		break
	}
	return stamp, err
}

// await waits until a condition holds. It calls done with the mutex.
func (f *Fleet) await(ctx context.Context, done func() bool) error {
	f.start()
	for {
		f.mu.Lock()
		ok, changed := done(), f.changed
		f.mu.Unlock()
		if ok {
			return nil
		}
		if !wait.For(ctx, changed) {
			return ctx.Err()
		}
	}
}

// update changes the state with the mutex, and wakes the calls of await.
func (f *Fleet) update(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
	close(f.changed)
	f.changed = make(chan struct{})
}

func key(letter byte, ns ...uint64) string { return prefix + string(letter) + string(numbers(ns...)) }

func numbers(ns ...uint64) (b []byte) {
	for _, n := range ns {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return b
}

// number returns the i-th of [numbers], or 0 if there is none.
func number[T string | []byte](b T, i int) uint64 {
	if len(b) < 8*(i+1) {
		return 0
	}
	return binary.BigEndian.Uint64([]byte(b[8*i : 8*(i+1)]))
}
