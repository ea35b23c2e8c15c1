package command

import (
	"math"
	"time"

	"github.com/anodekv/anode/client/extra"
)

var expiryCommands = []*Command{
	{"expire", -3, Write, oneKey, inSeconds.expire},
	{"pexpire", -3, Write, oneKey, inMilliseconds.expire},
	{"expireat", -3, Write, oneKey, atSecond.expire},
	{"pexpireat", -3, Write, oneKey, atMillisecond.expire},
	{"ttl", 2, 0, oneKey, inSeconds.ttl},
	{"pttl", 2, 0, oneKey, inMilliseconds.ttl},
	{"expiretime", 2, 0, oneKey, atSecond.ttl},
	{"pexpiretime", 2, 0, oneKey, atMillisecond.ttl},
	{"persist", 2, Write, oneKey, persist},
}

// expiry says when a key expires. If ttl is set, at is at most an estimate. The zero value means
// never.
type expiry struct {
	at  time.Time
	ttl time.Duration // counted from the commit
	// past means that the client has named a time that is over, which deletes the key.
	past bool
}

// timeUnit is one of the ways in which clients name a time.
type timeUnit struct {
	ms       int64
	absolute bool
}

var (
	inSeconds      = timeUnit{1000, false}
	inMilliseconds = timeUnit{1, false}
	atSecond       = timeUnit{1000, true}
	atMillisecond  = timeUnit{1, true}

	timeUnits = map[string]timeUnit{"ex": inSeconds, "px": inMilliseconds, "exat": atSecond, "pxat": atMillisecond}
)

// now returns the time of the shard that has the command's key. The clock of this machine may be
// wrong, and so may those of other shards.
func (c *call) now() time.Time {
	now, err := c.store.db.NowFor(c.ctx, c.key(1))
	check(err)
	return now
}

// expiryOf returns the present expiry of a key that exists. A time to live that an earlier command
// of the transaction has set still counts from the commit.
func (c *call) expiryOf(key string) expiry {
	at, err := c.tx.Expires(c.ctx, key)
	check(err)
	return expiry{at: namedTime(at), ttl: extra.Of(c.tx).WrittenTTL(key)}
}

// parse returns the expiry that argument i names. The number must not be below least.
func (u timeUnit) parse(c *call, i int, least int64) expiry {
	n := c.int(i)
	ms := n * u.ms
	if n < least || ms/u.ms != n || !u.absolute && ms > math.MaxInt64-time.Now().UnixMilli() {
		failf("ERR invalid expire time in '%s' command", c.name)
	}
	at := time.UnixMilli(max(ms, 0))
	if !u.absolute {
		// A time to live above 145 years becomes a time of day, as it may end after farStart.
		if d := milliseconds(max(ms, 0)); ms < farStart/2 {
			return expiry{ttl: d, past: d == 0}
		}
		now := c.now().UnixMilli()
		at = time.UnixMilli(now + min(ms, math.MaxInt64-now))
	}
	return expiry{at: at, past: !at.After(c.now())}
}

func (u timeUnit) expire(c *call) {
	var nx, xx, gt, lt bool
	for i := 3; i < len(c.args); i++ {
		switch c.word(i) {
		case "nx":
			nx = true
		case "xx":
			xx = true
		case "gt":
			gt = true
		case "lt":
			lt = true
		default:
			failf("ERR Unsupported option %.128s", c.args[i])
		}
	}
	switch {
	case nx && (xx || gt || lt):
		fail("ERR NX and XX, GT or LT options at the same time are not compatible")
	case gt && lt:
		fail("ERR GT and LT options at the same time are not compatible")
	}
	key, e := c.key(1), u.parse(c, 2, math.MinInt64)
	value := c.get(key)
	ok := value != nil
	if ok && len(c.args) > 3 {
		old, next := c.expiryOf(key).at, e.at
		if next.IsZero() {
			next = c.now().Add(e.ttl)
		}
		if old.IsZero() {
			ok = !xx && !gt
		} else {
			ok = !nx && (!gt || next.After(old)) && (!lt || next.Before(old))
		}
	}
	if ok {
		c.put(key, value, e)
	}
	c.w.Bit(ok)
}

func (u timeUnit) ttl(c *call) {
	key := c.key(1)
	if c.get(key) == nil {
		c.w.Int(-2)
		return
	}
	at := c.expiryOf(key).at
	if at.IsZero() {
		c.w.Int(-1)
		return
	}
	ms := at.UnixMilli()
	if !u.absolute {
		// A key that is due exists until the log deletes it.
		now := c.now() // a Duration would be too short for the difference
		ms = max(at.Add(-time.Duration(now.Nanosecond())).UnixMilli()-1000*now.Unix(), 0)
	}
	c.w.Int(ms/u.ms + (ms%u.ms+u.ms/2)/u.ms)
}

func persist(c *call) {
	key := c.key(1)
	value := c.get(key)
	ok := value != nil && !c.expiryOf(key).at.IsZero()
	if ok {
		c.put(key, value, expiry{})
	}
	c.w.Bit(ok)
}
