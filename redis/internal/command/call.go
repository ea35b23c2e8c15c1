package command

import (
	"context"
	"fmt"
	"slices"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/redis/internal/acl"
	"github.com/anodekv/anode/redis/internal/budget"
	"github.com/anodekv/anode/redis/internal/encoding"
	"github.com/anodekv/anode/redis/internal/resp"
)

// WrongType is the error for a key of another type.
const WrongType = "WRONGTYPE Operation against a key holding the wrong kind of value"

const (
	errSyntax     = "ERR syntax error"
	errNoSuchKey  = "ERR no such key"
	errNotInteger = "ERR value is not an integer or out of range"
	errNotFloat   = "ERR value is not a valid float"
	errNegative   = "ERR value is out of range, must be positive"
	errNumKeys    = "ERR numkeys should be greater than 0"
)

const (
	// maxWrites is the SDK's limit for the reads and writes of a transaction.
	maxWrites = 1 << 19
	// basicWrites is the same before feature level 11.
	basicWrites = 1 << 14
	// maxLoadedBytes bounds the data that one command holds. Each item counts itemBytes more.
	maxLoadedBytes = 256 << 20
	itemBytes      = 64
)

// call is one run of a command.
//
// Its writes reach the transaction only when the command has succeeded. So a command does not read
// its own writes. Reads may show different moments until the commit has validated them, so a
// command must not trust a root to agree with its elements.
type call struct {
	ctx       context.Context
	store     *Store
	tx        *client.Txn // nil for RunAlone
	user      *acl.User
	db        encoding.DB
	name      string
	args      [][]byte
	w         *resp.Writer
	resumed   bool
	guesses   *Guesses // nil outside scripts
	inScript  bool
	rehearsal *Rehearsal // nil in a real run
	// countsLookups means that the next keys that it reads count as hits or misses.
	countsLookups bool

	writes []write
	loaded int            // bytes
	memory budget.Account // of what is loaded, and of the reply
	wait   *Wait

	effects *Effects // nil if nobody asks for them
	events  []Event
}

type write struct {
	key    string
	value  []byte
	delete bool
	expiry expiry
}

// failure ends a command, with an error for the client or one of the SDK. Almost every line of a
// command can fail, and none can handle that. So failures travel as panics, as in encoding/json.
// They never leave execute.
type failure struct {
	reply string
	err   error
}

// fail ends the command with an error reply.
func fail(reply string) { panic(failure{reply: reply}) }

func failf(format string, args ...any) { fail(fmt.Sprintf(format, args...)) }

// LimitError means that a command has met a limit that Redis lacks. Programs do not expect that,
// and could lose data between two commands. So it fails the whole script or EXEC.
type LimitError string

func (e LimitError) Error() string { return string(e) }

// exceed ends the command with a [LimitError].
func exceed(format string, args ...any) { check(LimitError(fmt.Sprintf(format, args...))) }

// check ends the command if the SDK has returned an error.
func check(err error) {
	if err != nil {
		panic(failure{err: err})
	}
}

func (c *call) execute(cmd *Command) (err error) {
	before := len(c.w.Buf)
	c.memory = c.store.Budget.Account()
	defer func() {
		c.memory.Release()
		switch f := recover().(type) {
		case nil:
		case failure:
			c.w.Buf, c.wait, err = c.w.Buf[:before], nil, f.err
			if err == nil {
				c.w.Error(f.reply)
			}
		default:
			panic(f)
		}
	}()
	if !cmd.Accepts(len(c.args)) {
		fail(ArityError(c.name))
	}
	if c.rehearsal != nil {
		cmd.runOrRepeat(c)
		return nil
	}
	if cmd.Flags&Write != 0 {
		c.effects = effectsOf(c.ctx)
	}
	c.countsLookups = cmd.Flags&Write == 0
	cmd.runOrRepeat(c)
	c.completeEvents()
	for i := range c.writes {
		check(c.writes[i].apply(c.ctx, c.tx))
	}
	c.addEffects()
	return nil
}

func (w *write) apply(ctx context.Context, tx *client.Txn) error {
	switch {
	case w.delete:
		return tx.Delete(ctx, w.key)
	case w.expiry.ttl > 0:
		return tx.Put(ctx, w.key, w.value, client.WithTTL(w.expiry.ttl))
	case !w.expiry.at.IsZero():
		return tx.Put(ctx, w.key, w.value, client.ExpiresAt(storedTime(w.expiry.at)))
	}
	return tx.Put(ctx, w.key, w.value)
}

// get returns the stored value of a key, or nil.
func (c *call) get(key string) []byte { return c.getAll(key)[0] }

// getAll reads keys in one round trip. The transaction answers later reads of them by itself.
func (c *call) getAll(keys ...string) [][]byte {
	for _, key := range keys {
		c.require(acl.Read, key)
	}
	c.hold(len(keys) * itemBytes) // before the transaction makes room for them
	c.rehearseRead(keys)
	c.guess(keys)
	values, err := c.tx.GetAll(c.ctx, keys...)
	check(err)
	var hits int64
	for _, value := range values {
		if c.load(len(value)); value != nil {
			hits++
		}
	}
	c.countLookups(len(keys), hits)
	return values
}

// exist reports which keys exist, whatever the size of their values.
func (c *call) exist(keys ...string) []bool {
	for _, key := range keys {
		c.require(acl.Read, key)
	}
	c.guess(keys)
	found, err := extra.Of(c.tx).Exist(c.ctx, keys)
	check(err)
	c.countLookups(len(keys), existing(found))
	return found
}

// hold takes memory from the budget until the command ends. Without room the transaction fails, so
// that no EXEC or script has only a part of its effects.
func (c *call) hold(bytes int) { check(c.memory.Add(bytes)) }

// load counts an item that the command holds in memory, and may copy into its reply.
func (c *call) load(bytes int) {
	if c.loaded += bytes + itemBytes; c.loaded > maxLoadedBytes {
		exceed("the command reads more than %d MiB: ask for less at a time", maxLoadedBytes>>20)
	}
	c.hold(2 * (bytes + itemBytes))
}

// foresee fails at once if n items of a size would exceed the limit of load.
func (c *call) foresee(n int64, bytes int) {
	if n > int64((maxLoadedBytes-c.loaded)/(bytes+itemBytes)) {
		c.load(maxLoadedBytes)
	}
}

func (c *call) put(key string, value []byte, e expiry) {
	checkLength(int64(len(value)))
	c.add(write{key: key, value: value, expiry: e, delete: e.past})
}

// delete deletes a key. If it is a root, the clean-up deletes the elements later.
func (c *call) delete(key string) { c.add(write{key: key, delete: true}) }

func (c *call) add(w write) {
	c.require(acl.Write, w.key)
	if len(c.writes) == maxWrites {
		exceed("the command writes more than %d keys and elements: change fewer at a time", maxWrites)
	}
	c.hold(len(w.key) + 2*itemBytes)
	if n := len(c.writes); n == cap(c.writes) { // append would copy a long list five times over
		c.writes = slices.Grow(c.writes, n)
	}
	c.writes = append(c.writes, w)
}

func checkLength(n int64) {
	if n > encoding.MaxValueBytes {
		exceed("string exceeds maximum allowed size (%d bytes)", encoding.MaxValueBytes)
	}
}
