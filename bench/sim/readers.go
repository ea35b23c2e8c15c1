package sim

import (
	"context"
	"errors"
	"math/rand"
	"time"

	"github.com/anodekv/anode/bench/check/programs"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn"
)

// In some runs further clients only read, and repeat their reads. So the kernels of leaders answer
// most of them. The other clients write the same keys.

// Situations of plain reads of one key. A plain read has no time and no turn, does not begin an
// Update, and shares no request.
const (
	plainRead = "plain read of one key"
	plainHit  = "plain read of one key that a kernel has answered"
)

const (
	// firstReaderHost is the number of the first reader. It is above those of all other clients.
	firstReaderHost = 200
	// A reader repeats a read up to longestSeries times, and waits up to readerPause in between.
	longestSeries = 100
	readerPause   = wire.Millisecond
	// readerRestarts is the share of the series that begin with a new process. After many lost
	// answers, a client would leave the kernel alone for the rest of the run.
	readerRestarts = 0.2
	// durableKey has a time to live that outlasts a run. The history omits it.
	durableKey = scratchPrefix + "durable"
)

// drawReaders gives most runs with offloads some readers, and the offload read. Older feature
// levels lack that. It uses a random stream of its own, so that it does not change the other runs.
func (p *Plan) drawReaders(seed int64) {
	r := rand.New(rand.NewSource(seed ^ 0x72656164))
	if p.Kernel.Offloads != replica.NoOffloads && !p.OlderLevel && r.Intn(8) > 0 {
		p.Readers = 8 + r.Intn(5)
		p.Kernel.Offloads |= replica.OffloadRead
		p.Kernel.Switched = p.Kernel.Switched && r.Intn(4) == 0 // it ends most hits
	}
}

// Hits returns how many plain reads of one key the clients have sent, and for how many of them they
// have used the answer of a kernel.
func (r *Report) Hits() (hits, reads int) { return r.Situations[plainHit], r.Situations[plainRead] }

// startReaders starts the readers. Each shares its credential with a client of the workload. No
// partition cuts them off, so they also reach leaders that are deposed.
func (s *simulation) startReaders() {
	if s.plan().Readers > 0 {
		s.c.net.loss /= 4 // a client gives up a kernel that loses one answer in 20
	}
	for i := range s.plan().Readers {
		c := s.newProgram(firstReaderHost + i)
		c.user, c.reader = i%s.plan().Clients, true
		c.readOn()
	}
}

// readerHosts returns the hosts of the readers.
func (s *simulation) readerHosts() (hosts []int) {
	for i := range s.plan().Readers {
		hosts = append(hosts, len(s.c.hosts)+firstReaderHost+i)
	}
	return hosts
}

// readOn schedules the next series of a reader.
func (c *caller) readOn() {
	c.s.w.after(c.s.w.between(0, readerPause+c.s.pauses()), func() {
		if c.s.stopping || c.s.healed {
			return
		}
		if c.Chance(readerRestarts) {
			c.restart()
		}
		c.do(c.readSeries, c.readOn)
	})
}

// readSeries repeats one read. It ends early when a key is absent, because that gets no entry.
func (c *caller) readSeries(ctx context.Context) {
	read := c.drawRead(ctx)
	for n := c.Rand.IntN(longestSeries); n >= 0 && !c.s.stopping && read(); n-- {
		if d := c.s.nemesis.deposal; d != nil && d.leader == nil && c.id%2 == 0 {
			d.readAround(ctx, c)
			return
		}
		c.pause(c.s.w.between(0, readerPause))
	}
}

// drawRead draws a read. That reports whether it has found a value.
func (c *caller) drawRead(ctx context.Context) func() bool {
	key, expiring := c.AnyRegister(), c.s.c.expiries.created
	switch n := c.Rand.IntN(10); {
	case n == 0:
		return func() bool { return c.readDurable(ctx) }
	case n == 1 && len(expiring) > 0:
		key = expiring[len(expiring)-1]
	case n == 2, n == 3:
		key = c.Keys.Key(programs.Cell, c.Rand.IntN(c.Keys.Cells))
	case n == 4, n == 5:
		other := c.Keys.Key(programs.Cell, c.Rand.IntN(c.Keys.Cells))
		key = c.Keys.Key(programs.Cell, c.Rand.IntN(c.Keys.Cells))
		return func() bool { return c.ViewInSteps(ctx, key, other) }
	}
	return func() bool {
		value, ok := c.Get(ctx, key)
		return ok && value != nil
	}
}

// readDurable reads a key whose expiry follows the steps of the clocks. It writes a missing one.
func (c *caller) readDurable(ctx context.Context) bool {
	ctx, cancel := c.Env.WithTimeout(ctx, c.Timeout)
	defer cancel()
	_, err := c.DB.Get(ctx, durableKey)
	if errors.Is(err, client.ErrNotFound) {
		err = c.DB.Put(ctx, durableKey, []byte("x"), client.WithTTL(24*time.Hour))
	}
	c.Expect(err)
	return err == nil
}

// overhearRead counts a plain read of one key. Its copies have the same nonce.
func (p *process) overhearRead(body []byte) {
	var m txn.ReadRequest
	if txn.ReadRequestBody.Decode(body, &m) != nil || len(m.Keys) != 1 || m.Time != 0 || m.Turn != 0 || m.ForUpdate || m.Shared {
		return
	}
	if !p.overheard.reads[m.Nonce] {
		p.overheard.reads[m.Nonce] = true
		p.program.s.c.situations[plainRead]++
	}
}
