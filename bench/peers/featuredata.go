package main

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/gomodule/redigo/redis"

	"github.com/anodekv/anode/bench/launch"
	anode "github.com/anodekv/anode/client"
)

// dataset is many keys of one kind and size. Both systems have all datasets.
type dataset struct {
	name                       string // the kind, a dash and the size
	keys, elements, valueBytes int
}

// sizes is a kind of data in several sizes.
type sizes []dataset

func (s sizes) small() sizes { return s[:1] }

func collections(kind string) sizes {
	return sizes{{kind + "-small", 1024, 10, 100}, {kind + "-large", 64, 1000, 100}}
}

// huge returns collections that the callers must share. So no row may remove their elements.
func huge(kind string) sizes { return sizes{{kind + "-huge", 4, 20_000, 100}} }

var (
	texts    = sizes{{"string-small", 10_240, 0, 100}, {"string-large", 1024, 0, 10_000}}
	numbers  = sizes{{"number-small", 10_240, 0, 0}}
	expiring = sizes{{"expiring-small", 1024, 0, 100}}
	hashes   = collections("hash")
	sets     = collections("set")
	lists    = collections("list")
	zsets    = collections("zset")
	lexsets  = collections("lexset") // sorted sets whose scores are all 0
	streams  = collections("stream") // all entries are pending for consumer c of group g
)

// padded returns a number of six digits, so that names sort like their numbers.
func padded(n int) string { return strconv.Itoa(1e6 + n)[1:] }

func (d dataset) key(n int) string { return d.name + "/" + padded(n) }

// item is the element of a list with a number.
func item(n int) string { return padded(n) + strings.Repeat("v", 94) }

// load sends the commands that make a key. Its elements have the numbers from 1 on. The last member
// differs between keys, so that differences of sets are not empty.
func (d dataset) load(n int, send func(name string, args ...any)) {
	key, value := d.key(n), strings.Repeat("v", d.valueBytes)
	kind, _, _ := strings.Cut(d.name, "-")
	args := []any{key}
	for i := 1; i <= d.elements; i++ {
		member := padded(i)
		if i == d.elements {
			member += key
		}
		switch kind {
		case "hash":
			args = append(args, member, value)
		case "set":
			args = append(args, member)
		case "list":
			args = append(args, item(i))
		case "zset":
			args = append(args, i, member)
		case "lexset":
			args = append(args, 0, member)
		case "stream":
			send("XADD", key, i, "f", value)
		}
	}
	switch kind {
	case "string":
		send("SET", key, value)
	case "number":
		send("SET", key, 1)
	case "expiring":
		send("SET", key, value, "EX", 99_999)
	case "hash":
		send("HSET", args...)
	case "set":
		send("SADD", args...)
	case "list":
		send("RPUSH", args...)
	case "zset", "lexset":
		send("ZADD", args...)
	case "stream":
		send("XGROUP", "CREATE", key, "g", 0)
		send("XREADGROUP", "GROUP", "g", "c", "STREAMS", key, ">")
	}
}

// testbed is the two systems of "peers features", with their data.
type testbed struct {
	anode *anodeSystem
	front string // the address of `anode redis`
	db    *anode.Client
	redis *redisSystem
}

func newTestbed(c launch.Cluster) *testbed {
	b := &testbed{anode: newAnodeSystem(c, 1), redis: newRedisSystem(c.Parent, 0)}
	b.redis.fsync = "always"
	return b
}

func (b *testbed) start(ctx context.Context, features []feature) (err error) {
	if err := b.redis.Start(ctx); err != nil {
		return err
	}
	if b.front, err = b.anode.startWithRedis(ctx); err != nil {
		return err
	}
	// The command line runs in another directory.
	if b.anode.Program, err = filepath.Abs(b.anode.Processes[0].Cmd.Path); err != nil {
		return err
	}
	if b.db, _, err = b.anode.pool.take(ctx, b.anode.open); err != nil {
		return err
	}
	loaded := map[dataset]bool{}
	for _, f := range features {
		for n := 0; !loaded[f.data] && n < f.data.keys; {
			// One pipeline has about 2,000 elements.
			first := n
			n = min(f.data.keys, n+1+2000/(1+f.data.elements))
			err := b.sendToBoth(ctx, func(send func(string, ...any)) {
				for i := first; i < n; i++ {
					f.data.load(i, send)
				}
			})
			if err != nil {
				return fmt.Errorf("load %s: %w", f.data.name, err)
			}
		}
		loaded[f.data] = true
	}
	return b.sendToBoth(ctx, func(send func(string, ...any)) {
		send("SCRIPT", "LOAD", readScript)
		send("SCRIPT", "LOAD", swapScript)
	})
}

func (b *testbed) stop() {
	b.redis.Stop()
	b.anode.Stop()
}

// sendToBoth sends a pipeline to each system. An error reply is a failure.
func (b *testbed) sendToBoth(ctx context.Context, commands func(send func(string, ...any))) error {
	for _, addr := range []string{b.front, b.redis.primary} {
		conn, err := redis.DialContext(ctx, "tcp", addr, redis.DialReadTimeout(opTimeout))
		if err != nil {
			return err
		}
		defer conn.Close()
		commands(func(name string, args ...any) { _ = conn.Send(name, args...) }) // Do reports the error
		if _, err := conn.Do("PING"); err != nil {                                // or the first error reply
			return err
		}
	}
	return nil
}

func scratchKey(caller int) string { return "tmp/" + padded(caller) + "/" }

func (b *testbed) clearScratch(ctx context.Context) error {
	return b.sendToBoth(ctx, func(send func(string, ...any)) {
		for id := range featureCallers {
			send("DEL", scratchKey(id))
		}
	})
}

// caller chooses the arguments of the operations of one closed loop.
type caller struct {
	data        dataset
	id, callers int
	tmp         string // a key of its own, which does not exist when a row begins
	filler      []byte

	// These are the same within an operation.
	key           string // no other caller has it, unless there are fewer keys than callers
	number, index int    // of the key, and of an element other than the last
	serial        int    // rises with each operation and each value
	reply         []byte // the last string in the reply to the first command
}

func newCaller(d dataset, id, callers int) *caller {
	return &caller{data: d, id: id, callers: callers, tmp: scratchKey(id), filler: bytes.Repeat([]byte("v"), d.valueBytes),
		serial: rand.IntN(1e9)}
}

// next begins an operation.
func (c *caller) next() {
	c.number = (c.id + c.callers*rand.IntN(max(1, c.data.keys/c.callers))) % c.data.keys
	c.key, c.index = c.data.key(c.number), 1+rand.IntN(max(1, c.data.elements-1))
	c.serial++
}

func (c *caller) anyKey() string { return c.data.key(rand.IntN(c.data.keys)) }

// value returns a new value each time, so that no system can skip a write. It reuses the slice.
func (c *caller) value() []byte {
	c.serial++
	copy(c.filler, strconv.Itoa(c.serial))
	return c.filler
}
