package redis

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/redis/internal/stats"
)

// statistics is what a server records about its own clients and commands.
type statistics struct {
	runID    string
	commands *stats.Table
	slowlog  slowlog
	spikes   spikes
	monitors monitors
	// perSecond is the number of commands in the last second.
	perSecond atomic.Int64
	// ended is the traffic of the connections that have ended, less all before CONFIG RESETSTAT.
	// The mutex of the server protects it.
	ended traffic
}

type traffic struct{ connections, received, sent int64 }

func (t *traffic) add(c *conn) {
	t.connections++
	t.received += c.in.received.Load()
	t.sent += c.out.sent.Load()
}

// subcommands has the subcommands that are counted separately.
var subcommands = map[string]string{
	"acl":      "whoami",
	"client":   "caching getname getredir id info kill list no-evict no-touch reply setinfo setname tracking trackinginfo unblock",
	"command":  "count docs getkeys info list",
	"config":   "get resetstat set",
	"function": "flush list",
	"latency":  "doctor graph help histogram history latest reset",
	"memory":   "usage",
	"object":   "encoding freq help idletime refcount",
	"pubsub":   "channels numpat numsub shardchannels shardnumsub",
	"script":   "exists flush kill load",
	"slowlog":  "get help len reset",
	"xgroup":   "create createconsumer delconsumer destroy help setid",
	"xinfo":    "consumers groups help stream",
}

func (st *statistics) init() {
	var id [20]byte
	_, _ = rand.Read(id[:]) // it never fails
	st.runID, st.commands = hex.EncodeToString(id[:]), stats.NewTable(commandNames(), subcommands)
	st.slowlog.slowerThan.Store(defaultSlowerThan)
	st.slowlog.resize(defaultSlowEntries)
}

// followRate keeps perSecond up to date until the context ends.
func (st *statistics) followRate(ctx context.Context) {
	for before, then := int64(0), time.Now(); wait.Sleep(ctx, time.Second); {
		calls, now := st.commands.Calls(), time.Now()
		if calls < before { // CONFIG RESETSTAT
			before = 0
		}
		st.perSecond.Store(int64(float64(calls-before)/now.Sub(then).Seconds() + 0.5))
		before, then = calls, now
	}
}

// clientCounts describes the connections of a server.
type clientCounts struct {
	connected, blocked int
	traffic            // since the start, or since CONFIG RESETSTAT
}

func (s *server) countClients() clientCounts {
	s.mu.Lock()
	defer s.mu.Unlock()
	counts := clientCounts{connected: len(s.conns), traffic: s.stats.ended}
	for _, c := range s.conns {
		if counts.add(c); c.blockedBy() != nil {
			counts.blocked++
		}
	}
	return counts
}

// resetStatistics does CONFIG RESETSTAT.
func (s *server) resetStatistics() {
	s.stats.commands.Reset()
	for _, n := range []*atomic.Int64{
		&s.transactions, &s.wrongGuesses, &s.rejected, &s.failedAuths, &s.failedHandshakes, &s.store.Hits, &s.store.Misses,
		&s.denials.Commands, &s.denials.Keys, &s.denials.Channels,
	} {
		n.Store(0)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var open traffic
	for _, c := range s.conns {
		open.add(c)
	}
	s.stats.ended = traffic{-open.connections, -open.received, -open.sent}
}
