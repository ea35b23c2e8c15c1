package redis

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"sync"

	"github.com/anodekv/anode/redis/internal/command"
	"github.com/anodekv/anode/redis/internal/encoding"
	"github.com/anodekv/anode/redis/internal/fleet"
)

// sharedSetting is a setting that CONFIG SET can change. The cluster stores it for all servers.
type sharedSetting struct {
	initial string
	// parse returns a value in the form that CONFIG GET shows, or what is wrong with it.
	parse func(value string) (canonical, problem string)
	// apply, if not nil, runs at every server after each change. It is retried if it fails.
	apply func(s *server, value string) error
}

var sharedSettings = map[string]sharedSetting{
	eventsSetting:      {parse: parseEvents, apply: (*server).setEvents},
	trackedKeysSetting: integerSetting(defaultTrackedKeys, 0, math.MaxInt64, (*server).setTrackedKeys),
	"latency-monitor-threshold": integerSetting(0, 0, math.MaxInt64,
		func(s *server, n int64) { s.stats.spikes.threshold.Store(n) }),
	"slowlog-log-slower-than": integerSetting(defaultSlowerThan, -1, math.MaxInt64,
		func(s *server, n int64) { s.stats.slowlog.slowerThan.Store(n) }),
	"slowlog-max-len": integerSetting(defaultSlowEntries, 0, maxSlowEntries,
		func(s *server, n int64) { s.stats.slowlog.resize(int(n)) }),
}

// settings has the values of CONFIG GET.
type settings struct {
	mu     sync.Mutex
	values map[string]string
	// failed has the settings whose apply has failed. Only applySettings uses it.
	failed map[string]bool
}

// tuning has the settings that only choose how Redis lays out its memory. They can be set and have
// no effect.
var tuning = map[string]string{
	"hash-max-listpack-entries": "512", "hash-max-listpack-value": "64", "hash-max-ziplist-entries": "512", "hash-max-ziplist-value": "64",
	"zset-max-listpack-entries": "128", "zset-max-listpack-value": "64", "zset-max-ziplist-entries": "128", "zset-max-ziplist-value": "64",
	"list-max-listpack-size": "-2", "list-max-ziplist-size": "-2", "list-compress-depth": "0", "set-max-intset-entries": "512",
	"stream-node-max-entries": "100", "stream-node-max-bytes": "4096",
}

func init() {
	for name, initial := range tuning {
		sharedSettings[name] = sharedSetting{initial: initial, parse: parseTuning}
	}
}

func parseTuning(value string) (canonical, problem string) {
	if len(value) > maxLabel {
		return "", fmt.Sprintf("a value has at most %d bytes", maxLabel)
	}
	return value, ""
}

func (s *settings) init(maxClients int) {
	s.values = map[string]string{
		"appendonly": "no", "save": "", "databases": "16", "timeout": "0", "maxmemory": "0", "maxmemory-policy": "noeviction",
		"maxclients": strconv.Itoa(maxClients), "proto-max-bulk-len": strconv.Itoa(encoding.MaxValueBytes),
	}
	for name, setting := range sharedSettings {
		s.values[name] = setting.initial
	}
	s.failed = map[string]bool{}
}

// setting returns the value of a setting.
func (s *server) setting(name string) string {
	s.settings.mu.Lock()
	defer s.settings.mu.Unlock()
	return s.settings.values[name]
}

func (s *settings) all() map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.values)
}

// swap sets a value, and returns the old one.
func (s *settings) swap(name, value string) (old string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	old, s.values[name] = s.values[name], value
	return old
}

// applySettings takes over the settings that the cluster stores.
func (s *server) applySettings(stored map[string]string) (failures error) {
	for name, setting := range sharedSettings {
		value, ok := stored[name]
		if !ok {
			value = setting.initial
		}
		if old := s.settings.swap(name, value); setting.apply != nil && (old != value || s.settings.failed[name]) {
			err := setting.apply(s, value)
			s.settings.failed[name], failures = err != nil, errors.Join(failures, err)
		}
	}
	return failures
}

func (c *conn) config(args [][]byte) {
	switch sub, rest := lower(args[1]), args[2:]; {
	case sub == "get" && len(rest) > 0:
		c.getSettings(rest)
	case sub == "set" && len(rest) > 0 && len(rest)%2 == 0:
		c.setSettings(rest)
	case sub == "resetstat" && len(rest) == 0:
		c.s.resetStatistics()
		c.w.OK()
	default:
		c.unknownSubcommand(args)
	}
}

func (c *conn) getSettings(patterns [][]byte) {
	values := c.s.settings.all()
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(values)), func(name string) bool {
		return !slices.ContainsFunc(patterns, func(p []byte) bool { return command.Match(lower(p), name) })
	})
	c.w.Map(len(names))
	for _, name := range names {
		c.w.BulkString(name)
		c.w.BulkString(values[name])
	}
}

// setSettings sets all settings or none. One that is not shared can be set only to its value.
func (c *conn) setSettings(pairs [][]byte) {
	values, changes := c.s.settings.all(), map[string]string{}
	for pair := range slices.Chunk(pairs, 2) {
		name, value, problem := lower(pair[0]), string(pair[1]), ""
		old, known := values[name]
		_, repeated := changes[name]
		switch setting, shared := sharedSettings[name]; {
		case !known:
			c.w.Error(fmt.Sprintf("ERR Unknown option or number of arguments for CONFIG SET - '%.128s'", name))
			return
		case repeated:
			problem = "duplicate parameter"
		case shared:
			changes[name], problem = setting.parse(value)
		case value != old:
			problem = fmt.Sprintf("anode cannot set it to '%.128s'", value)
		}
		if problem != "" {
			c.w.Error(fmt.Sprintf("ERR CONFIG SET failed (possibly related to argument '%s') - %s", name, problem))
			return
		}
	}
	ctx, cancel := context.WithTimeout(c.s.ctx, c.s.Timeout)
	defer cancel()
	var err error
	if len(changes) > 0 {
		err = c.s.fleet.Configure(ctx, changes)
	}
	switch {
	case errors.Is(err, fleet.ErrNotApplied):
		c.w.Error("UNKNOWN " + err.Error())
	case err != nil:
		c.w.Error(errorReply(err))
	default:
		c.w.OK()
	}
}
