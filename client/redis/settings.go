package redis

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"

	"github.com/anodekv/anode/client/redis/internal/command"
	"github.com/anodekv/anode/client/redis/internal/encoding"
)

// settings has the values of CONFIG GET. They belong to one server, until it stops.
type settings struct {
	mu     sync.Mutex
	values map[string]string
}

// tuning has the settings that only choose how Redis lays out its memory. They can be set and have
// no effect.
var tuning = map[string]string{
	"hash-max-listpack-entries": "128", "hash-max-listpack-value": "64", "hash-max-ziplist-entries": "128", "hash-max-ziplist-value": "64",
	"zset-max-listpack-entries": "128", "zset-max-listpack-value": "64", "zset-max-ziplist-entries": "128", "zset-max-ziplist-value": "64",
	"list-max-listpack-size": "-2", "list-max-ziplist-size": "-2", "list-compress-depth": "0", "set-max-intset-entries": "512",
}

func (s *settings) init(maxClients int) {
	s.values = map[string]string{
		"appendonly": "no", "save": "", "databases": "1", "timeout": "0", "maxmemory": "0", "maxmemory-policy": "noeviction",
		"maxclients": strconv.Itoa(maxClients), "proto-max-bulk-len": strconv.Itoa(encoding.MaxValueBytes), eventsSetting: "",
	}
	maps.Copy(s.values, tuning)
}

func (c *conn) config(args [][]byte) {
	c.s.settings.mu.Lock()
	defer c.s.settings.mu.Unlock()
	switch sub, rest := lower(args[1]), args[2:]; {
	case sub == "get" && len(rest) > 0:
		c.getSettings(rest)
	case sub == "set" && len(rest) > 0 && len(rest)%2 == 0:
		c.setSettings(rest)
	case sub == "resetstat" && len(rest) == 0:
		c.s.commands.Store(0)
		c.s.transactions.Store(0)
		c.s.rejected.Store(0)
		c.w.OK()
	default:
		c.unknownSubcommand(args)
	}
}

func (c *conn) getSettings(patterns [][]byte) {
	values := c.s.settings.values
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(values)), func(name string) bool {
		return !slices.ContainsFunc(patterns, func(p []byte) bool { return command.Match(lower(p), name) })
	})
	c.w.Map(len(names))
	for _, name := range names {
		c.w.BulkString(name)
		c.w.BulkString(values[name])
	}
}

// setSettings sets all settings or none.
func (c *conn) setSettings(pairs [][]byte) {
	values := maps.Clone(c.s.settings.values)
	for pair := range slices.Chunk(pairs, 2) {
		name, value := lower(pair[0]), string(pair[1])
		old, known := values[name]
		valid := value == old
		switch {
		case !known:
			c.w.Error(fmt.Sprintf("ERR Unknown option or number of arguments for CONFIG SET - '%.128s'", name))
			return
		case name == eventsSetting:
			value, valid = parseEvents(value)
		case tuning[name] != "":
			valid = len(value) <= maxLabel
		}
		if !valid {
			c.w.Error(fmt.Sprintf("ERR CONFIG SET failed: anode cannot set '%s' to '%.128s'", name, value))
			return
		}
		values[name] = value
	}
	if events := values[eventsSetting]; events != c.s.settings.values[eventsSetting] {
		if err := c.s.setEvents(events); err != nil {
			c.w.Error(errorReply(err))
			return
		}
	}
	c.s.settings.values = values
	c.w.OK()
}
