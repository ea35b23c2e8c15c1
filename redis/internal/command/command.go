// Package command runs the Redis commands that read and write data, inside transactions of the SDK.
// It knows nothing about connections. Replies and errors are those of Redis 7.0.
//
// The arguments of a command always include its name, at index 0.
package command

import (
	"slices"
	"strings"

	"github.com/anodekv/anode/redis/internal/encoding"
)

// Flags describe a command.
type Flags uint8

const (
	// Write marks commands that may write. All others can run in a read-only transaction.
	Write Flags = 1 << iota
	// Blocking marks commands that may return a [Wait]. See [Command.Blocks].
	Blocking
	// Alone marks commands on all keys. Outside MULTI and scripts, use [Store.RunAlone] for them.
	Alone
)

// Positions says which arguments are keys.
type Positions struct {
	// First, Last and Step are as in the reply to COMMAND. A negative Last counts from the end.
	First, Last, Step int
	// Counted is the index of an argument that says how many further keys follow it, or 0.
	Counted int
	// Streams means that the keys are the first half of the arguments after the word STREAMS.
	Streams bool
}

// Command is an entry of the command table.
type Command struct {
	// Name is in lower case.
	Name string
	// Arity is the number of arguments. A negative number -n means at least n.
	Arity int
	Flags Flags
	Positions
	run func(*call)
}

var (
	noKeys         = Positions{}
	oneKey         = Positions{First: 1, Last: 1, Step: 1}
	twoKeys        = Positions{First: 1, Last: 2, Step: 1}
	allKeys        = Positions{First: 1, Last: -1, Step: 1}
	keysAndValues  = Positions{First: 1, Last: -1, Step: 2}
	keysAndTimeout = Positions{First: 1, Last: -2, Step: 1}
	countedKeys    = Positions{Counted: 1}
	subcommandKey  = Positions{First: 2, Last: 2, Step: 1}
	keyAndCounted  = Positions{First: 1, Last: 1, Step: 1, Counted: 2}
)

var byName = func() map[string]*Command {
	m := make(map[string]*Command)
	for _, c := range All() {
		m[c.Name] = c
	}
	return m
}()

// All returns all commands, ordered by name.
func All() []*Command {
	all := slices.Concat(keyCommands, expiryCommands, stringCommands, bitCommands,
		hashCommands, setCommands, listCommands, sortedSetCommands, streamCommands)
	slices.SortFunc(all, func(a, b *Command) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// Lookup returns the command with a name in any case, or nil. It does not allocate.
func Lookup(name []byte) *Command {
	var lower [24]byte
	if len(name) > len(lower) {
		return nil
	}
	for i, b := range name {
		if 'A' <= b && b <= 'Z' {
			b += 'a' - 'A'
		}
		lower[i] = b
	}
	return byName[string(lower[:len(name)])]
}

// Accepts reports whether the command takes n arguments.
func (c *Command) Accepts(n int) bool { return n == c.Arity || c.Arity < 0 && n >= -c.Arity }

// ArityError returns the error for a wrong number of arguments.
func ArityError(name string) string {
	return "ERR wrong number of arguments for '" + name + "' command"
}

// AppendKeys appends the keys among the arguments, in their stored form. It leaves out keys that
// are too long for the SDK. The command refuses those when it runs.
func (c *Command) AppendKeys(keys []string, db encoding.DB, args [][]byte) []string {
	add := func(first, last, step int) {
		for i := first; i <= last && i < len(args); i += step {
			if key := encoding.Key(db, args[i]); len(key) <= encoding.MaxKeyBytes {
				keys = append(keys, key)
			}
		}
	}
	switch {
	case c.Last > 0:
		add(c.First, c.Last, c.Step)
	case c.Last < 0:
		add(c.First, len(args)+c.Last, c.Step)
	}
	if c.Counted > 0 && c.Counted < len(args) {
		if n, ok := ParseInt(args[c.Counted]); ok && n > 0 && n < int64(len(args)) {
			add(c.Counted+1, c.Counted+int(n), 1)
		}
	}
	if c.Streams {
		first, n, _ := streamKeys(args)
		add(first, first+n-1, 1)
	}
	if c.Name == "sort" {
		if i := sortTarget(args); i > 0 {
			add(i, i, 1)
		}
	}
	return keys
}

// Blind reports whether the command writes its keys without reading them. For other commands it
// saves round trips to read the keys of a whole transaction first.
func (c *Command) Blind(args [][]byte) bool {
	switch c.Name {
	case "mset", "setex", "psetex":
		return true
	case "set":
		if len(args) == 5 {
			_, timed := ParseInt(args[4])
			return timed
		}
		return len(args) == 3
	}
	return false
}
