package engine_test

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

const queue = 280 * wire.Millisecond

// link is the direction from one member to another.
type link struct{ from, to int }

// fill lets the queues of links grow to a length, so slowly that nobody misses anybody.
func (c *clocked) fill(length wire.Duration, links ...link) {
	for lag := wire.Duration(0); lag <= length; lag += iteration {
		for _, l := range links {
			c.lag[l.from][l.to] = lag
		}
		c.run(iteration)
	}
	c.run(length)
}

// heal empties all queues, and loses what is in them.
func (c *clocked) heal() { c.lag, c.underWay = [members][members]wire.Duration{}, nil }

// isolate heals all links except those of one member.
func (c *clocked) isolate(r int) {
	c.heal()
	for other := range members {
		c.lag[r][other], c.lag[other][r] = year, year
	}
}

// putBrief writes a key with a time to live of 2 s, and returns until when it must exist.
func (c *clocked) putBrief() wire.Time {
	const life = 2 * wire.Second
	c.write(txn.Write{Key: []byte("brief"), Value: []byte("1"), Expiry: txn.TTL(life)})
	return c.askedAt.Add(life)
}

// endsEarly waits until that key is gone.
func (c *clocked) endsEarly(until wire.Time) string {
	for c.leader().engine.Participant().Value([]byte("brief")).Found {
		c.run(iteration)
		if c.now > until.Add(2*wire.Second) {
			return "the key does not expire"
		}
	}
	if c.now < until {
		return fmt.Sprintf("the key is gone %d ms too early", until.Sub(c.now)/wire.Millisecond)
	}
	return ""
}

// writtenBehindQueues writes while the answers of both followers wait in queues. The leader's clock
// is wrong by some amount.
func writtenBehindQueues(tb testing.TB, wrong wire.Duration) string {
	c := newClocked(tb)
	c.set(wrong, 0)
	c.fill(queue, link{1, 0}, link{2, 0})
	until := c.putBrief()
	c.heal()
	return c.endsEarly(until)
}

// sweptBehindAQueue has a leader whose clock is ahead. One follower then hears it so late that it
// cannot contradict that clock.
func sweptBehindAQueue(tb testing.TB) string {
	c := newClocked(tb)
	c.set(queue/2, 0)
	c.run(wire.Second)
	until := c.putBrief()
	c.fill(queue, link{0, 2})
	return c.endsEarly(until)
}

// delayTakenForAStep lets 1 lead after it has heard of the log very late. It then logs a step of
// the clocks. 2 learns of that step much later, and leads next.
func delayTakenForAStep(tb testing.TB) string {
	c := newClocked(tb)
	c.fill(1500*wire.Millisecond, link{0, 1})
	c.lock("seen late")
	c.run(2 * wire.Second)
	c.isolate(2)
	c.lag[1][0] = year
	c.run(200 * wire.Millisecond)
	c.isolate(2)
	c.run(500 * wire.Millisecond)
	if c.leader() != c.members[1] || c.leader().engine.Participant().Store().Shift() == 0 {
		tb.Fatal("1 has logged no step")
	}
	until := c.putBrief()
	c.run(700 * wire.Millisecond)
	c.heal()
	c.run(200 * wire.Millisecond)
	c.isolate(1)
	c.run(400 * wire.Millisecond)
	return c.endsEarly(until)
}

func TestNoDelayMakesAKeyExpireEarly(t *testing.T) {
	for name, wrong := range map[string]string{
		"equal clocks":               writtenBehindQueues(t, 0),
		"a leader slightly ahead":    writtenBehindQueues(t, 5*wire.Millisecond),
		"a leader far ahead":         writtenBehindQueues(t, 10*minute),
		"a leader far behind":        writtenBehindQueues(t, -10*minute),
		"a clock that nobody denies": sweptBehindAQueue(t),
		"a delay of seconds":         delayTakenForAStep(t),
	} {
		if wrong != "" {
			t.Errorf("%s: %s", name, wrong)
		}
	}
}
