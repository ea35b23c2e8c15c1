package redis

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/anodekv/anode/redis/internal/command"
	"github.com/anodekv/anode/redis/internal/encoding"
)

const (
	syntaxError = "ERR syntax error"
	notInteger  = "ERR value is not an integer or out of range"
)

// serverCommand is a command about the connection or the server. Package command has the others.
type serverCommand struct {
	name  string
	arity int
	flags serverFlags
	run   func(*conn, [][]byte) // nil for PUBLISH and EVAL, which are parts of a transaction
}

type serverFlags uint8

const (
	beforeAuth           serverFlags = 1 << iota // needs no password
	notQueued                                    // runs at once after MULTI
	notInMulti                                   // is refused after MULTI
	whileSubscribed                              // is allowed for subscribers with RESP2
	runsScript                                   // is a variant of EVAL
	inScripts                                    // may be called by scripts; it uses no state of a connection
	changesSubscriptions                         // is a variant of SUBSCRIBE or UNSUBSCRIBE
)

// serverCommands is filled by init, because COMMAND refers to it.
var serverCommands = map[string]*serverCommand{}

func init() {
	for _, cmd := range []serverCommand{
		{"acl", -2, 0, (*conn).acl},
		{"auth", -2, beforeAuth, (*conn).auth},
		{"client", -2, 0, (*conn).client},
		{"command", -1, 0, (*conn).command},
		{"config", -2, 0, (*conn).config},
		{"discard", 1, notQueued, (*conn).discard},
		{"echo", 2, inScripts, func(c *conn, args [][]byte) { c.w.Bulk(args[1]) }},
		{"eval", -3, runsScript, nil},
		{"eval_ro", -3, runsScript, nil},
		{"evalsha", -3, runsScript, nil},
		{"evalsha_ro", -3, runsScript, nil},
		{"exec", 1, notQueued, (*conn).exec},
		{"function", -2, 0, (*conn).function},
		{"hello", -1, beforeAuth | notInMulti, (*conn).hello},
		{"info", -1, inScripts, (*conn).info},
		{"latency", -2, 0, (*conn).latency},
		{"monitor", 1, 0, (*conn).monitor},
		{"multi", 1, notQueued, (*conn).beginMulti},
		{"ping", -1, inScripts | whileSubscribed, (*conn).ping},
		{"psubscribe", -2, notInMulti | whileSubscribed | changesSubscriptions, patterns.subscribe},
		{"publish", 3, inScripts, nil},
		{"pubsub", -2, inScripts, (*conn).pubsub},
		{"punsubscribe", -1, notInMulti | whileSubscribed | changesSubscriptions, patterns.unsubscribe},
		{"quit", -1, beforeAuth | notQueued | whileSubscribed, func(c *conn, _ [][]byte) { c.w.OK(); c.end() }},
		{"reset", 1, beforeAuth | notQueued | whileSubscribed, (*conn).resetAll},
		{"role", 1, 0, (*conn).role},
		{"script", -2, 0, (*conn).script},
		{"select", 2, inScripts, (*conn).selectDB},
		{"slowlog", -2, inScripts, (*conn).slowlog},
		{"spublish", 3, inScripts, nil},
		{"ssubscribe", -2, notInMulti | whileSubscribed | changesSubscriptions, shardChannels.subscribe},
		{"subscribe", -2, notInMulti | whileSubscribed | changesSubscriptions, channels.subscribe},
		{"sunsubscribe", -1, notInMulti | whileSubscribed | changesSubscriptions, shardChannels.unsubscribe},
		{"time", 1, inScripts, (*conn).time},
		{"unsubscribe", -1, notInMulti | whileSubscribed | changesSubscriptions, channels.unsubscribe},
		{"unwatch", 1, 0, func(c *conn, _ [][]byte) { c.unwatch(); c.w.OK() }},
		{"wait", 3, 0, (*conn).wait},
		{"watch", -2, notQueued, (*conn).watch},
	} {
		serverCommands[cmd.name] = &cmd
	}
}

func (c *conn) unknownSubcommand(args [][]byte) {
	c.w.Error(fmt.Sprintf("ERR unknown subcommand or wrong number of arguments for '%s|%.128s' command", lower(args[0]), lower(args[1])))
}

func (c *conn) ping(args [][]byte) {
	switch why := c.s.cutOff.Load(); {
	case len(args) > 2:
		c.w.Error(command.ArityError("ping"))
	case why != nil:
		c.w.Error("UNAVAILABLE " + (*why).Error())
	case c.onlyListens():
		c.w.Strings([]string{"pong", string(slices.Concat(args[1:]...))})
	case len(args) == 2:
		c.w.Bulk(args[1])
	default:
		c.w.Status("PONG")
	}
}

func (c *conn) time([][]byte) {
	now := time.Now()
	c.w.Strings([]string{strconv.FormatInt(now.Unix(), 10), strconv.Itoa(now.Nanosecond() / 1000)})
}

// wait returns at once, because a majority of the replicas has every acknowledged write.
func (c *conn) wait(args [][]byte) {
	_, validCount := command.ParseInt(args[1])
	if timeout, ok := command.ParseInt(args[2]); !ok || !validCount || timeout < 0 {
		c.w.Error(notInteger)
		return
	}
	c.w.Int(int64(c.s.db.Replicas() / 2))
}

// function answers as a server without functions does. Test tools call it to empty a server.
func (c *conn) function(args [][]byte) {
	switch lower(args[1]) {
	case "flush":
		c.w.OK()
	case "list":
		c.w.Array(0)
	default:
		c.w.Error("ERR anode has no functions: use EVAL")
	}
}

func commandNames() []string {
	names := slices.Collect(maps.Keys(serverCommands))
	for _, cmd := range command.All() {
		names = append(names, cmd.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (c *conn) command(args [][]byte) {
	sub := "info"
	if len(args) > 1 {
		sub = lower(args[1])
	}
	switch {
	case sub == "info" && len(args) <= 2:
		names := commandNames()
		c.w.Array(len(names))
		for _, name := range names {
			c.describe([]byte(name))
		}
	case sub == "info":
		c.w.Array(len(args) - 2)
		for _, name := range args[2:] {
			c.describe(name)
		}
	case sub == "count" && len(args) == 2:
		c.w.Int(int64(len(commandNames())))
	case sub == "list" && len(args) == 2:
		c.w.Strings(commandNames())
	case sub == "getkeys" && len(args) > 2:
		c.commandKeys(args[2:])
	default: // after this error for COMMAND DOCS, redis-cli uses its own help
		c.unknownSubcommand(args)
	}
}

// describe writes the reply of COMMAND INFO for one command.
func (c *conn) describe(name []byte) {
	var flags []string
	cl, cmd := newCall([][]byte{name})
	switch {
	case cmd.Name == "":
		c.w.Null()
		return
	case cl.data == nil:
	case cmd.Flags&command.Write != 0:
		flags = append(flags, "write")
	default:
		flags = append(flags, "readonly")
	}
	if cmd.Flags&command.Blocking != 0 {
		flags = append(flags, "blocking")
	}
	if cmd.Counted > 0 || cmd.Streams {
		flags = append(flags, "movablekeys")
	}
	c.w.Array(10)
	c.w.BulkString(cmd.Name)
	c.w.Int(int64(cmd.Arity))
	c.w.Set(len(flags))
	for _, flag := range flags {
		c.w.Status(flag)
	}
	for _, n := range []int{cmd.First, cmd.Last, cmd.Step} {
		c.w.Int(int64(n))
	}
	for range 4 { // ACL categories, tips, key specifications and subcommands
		c.w.Array(0)
	}
}

func (c *conn) commandKeys(args [][]byte) {
	cl, cmd := newCall(args)
	switch keys := cmd.AppendKeys(nil, 0, args); {
	case cmd.Name == "":
		c.w.Error("ERR Invalid command specified")
	case cl.data != nil && !cmd.Accepts(len(args)):
		c.w.Error("ERR Invalid number of arguments specified for command")
	case len(keys) == 0:
		c.w.Error("ERR The command has no key arguments")
	default:
		for i, key := range keys {
			keys[i], _ = encoding.Name(key)
		}
		c.w.Strings(keys)
	}
}
