package paxos

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

func TestCatchingUp(t *testing.T) {
	for name, story := range map[string]func(*testing.T) string{
		"a distant follower":        distantFollower,
		"the size of bursts":        burstSizes,
		"a long burst that is late": lateLongBurst,
		"bursts that overlap":       overlappingBursts,
	} {
		t.Run(name, func(t *testing.T) {
			if wrong := story(t); wrong != "" {
				t.Error(wrong)
			}
		})
	}
}

// distantFollower lets a follower catch up whose round trip takes 35 ms. In that time the leader
// logs more than a usual burst: more entries with small commands, and more bytes with large ones.
func distantFollower(t *testing.T) string {
	for _, c := range []struct{ bytes, missed int }{{1000, 1500}, {heavyBytes, 100}} {
		l := newHeavyLoad(t)
		l.bytes, l.late = c.bytes, 35
		l.run(60, false)
		l.run(c.missed, true)
		lacks := func() Op { return l.hosts[0].core.log.last() - l.hosts[2].core.log.last() }
		for ms := 0; ms < 1000 && lacks() > 0; ms++ {
			l.run(1, false)
		}
		if l.run(100, false); l.snapshots > 0 || lacks() > 0 {
			return fmt.Sprintf("commands of %d bytes: %d parts of snapshots, and the follower lacks %d",
				c.bytes, l.snapshots, lacks())
		}
	}
	return ""
}

// burstSizes asks for entries and for a snapshot in the three ways, while the log grows.
func burstSizes(t *testing.T) string {
	const entry = 64 << 10
	// Each way sends a burst from a number of entries on, and returns its size in entries.
	ways := map[string]func(c *Core, first, from Op) Op{
		"a gap": func(c *Core, first, from Op) Op {
			return Op(len(c.followers.fillGap(c.now, 1, first+from, &c.log)))
		},
		"a log transfer": func(c *Core, first, from Op) (n Op) {
			c.followers.all[1].arriveBy = 0
			c.sendEntries(1, Install, first+from)
			for _, e := range c.out.Send {
				var b Entries
				_ = entriesBody.Decode(e.Frame.Body, &b)
				n += Op(len(b.Bodies))
			}
			return n
		},
		"a snapshot": func(c *Core, first, from Op) Op {
			c.requestSnapshot(1, Install, &Fetch{At: first, Offset: uint64(from) * entry})
			r := c.out.Snapshots[0]
			c.SendSnapshot(c.now, r, SnapshotPiece{Op: first, Data: make([]byte, r.Bytes)})
			return Op((r.Bytes + entry - 1) / entry)
		},
	}
	for name, send := range ways {
		c := quietGroup(t, 3, DefaultLimits()).hosts[0].core
		grow := func(entries int) {
			for range entries {
				c.log.append(make([]byte, entry))
			}
		}
		grow(1)
		c.log.chosen = c.log.last()
		first := c.log.last()
		grow(200)
		for _, step := range []struct {
			what       string
			logged     int
			from, more Op
		}{
			{"the first request", 0, 1, 0},
			{"an idle leader", 0, 5, 0},
			{"a busy leader", 10, 9, 20},
			{"a repeated request", 5, 9, 0},
			{"the next request", 5, 40, 20},
			{"a very busy leader", 100, 70, maxExtraBytes / entry},
			{"an idle leader again", 0, 150, 0},
		} {
			grow(step.logged)
			c.out = Ready{}
			// A usual burst has one to four entries.
			if n := send(c, first, step.from); n < step.more || n > step.more+4 {
				return fmt.Sprintf("%s, %s: %d entries, want %d more than usual", name, step.what, n, step.more)
			}
		}
	}
	return ""
}

// lateLongBurst delivers a long burst after the short answer to a retransmitted request. The
// receiver takes the rest of it, and asks for what follows.
func lateLongBurst(t *testing.T) string {
	c, _ := follower(t)
	receive := func(kind wire.Kind, op Op, body []byte) {
		f := frame(kind, c.promised, op, op, body)
		f.Incarnation, c.out.Send = 1, nil
		c.Step(c.now, Message{Frame: f})
	}
	at := c.log.last() + 10
	for _, b := range []SnapshotChunk{
		{Data: []byte("ab")},
		{From: 2, Offset: 2, Data: []byte("cd")},
		{From: 2, Offset: 2, Data: []byte("cdefg")},
	} {
		b.Purpose = Extend
		receive(wire.KindSnapshot, at, appendSnapshotChunk(nil, &b))
	}
	var staged []byte
	for _, s := range c.xfer.stage {
		staged = append(staged, s.Data...)
	}
	if string(staged) != "abcdefg" || len(c.out.Send) != 1 {
		return fmt.Sprintf("it has staged %q, and sends %d requests", staged, len(c.out.Send))
	}
	c.xfer.need = at + 10
	for _, bodies := range []string{"a b", "a b c d"} {
		receive(wire.KindEntries, c.xfer.from, entriesBody.Append(nil, &Entries{Purpose: Extend, Bodies: bytes.Fields([]byte(bodies))}))
	}
	if copied := bytes.Join(c.xfer.bodies, nil); string(copied) != "abcd" || len(c.out.Send) != 1 {
		return fmt.Sprintf("it has copied %q, and sends %d requests", copied, len(c.out.Send))
	}
	return ""
}

// overlappingBursts asks for entries that an earlier burst has had. The answer ends with that
// burst, so that only one of the two causes the next request.
func overlappingBursts(t *testing.T) string {
	c := quietGroup(t, 3, DefaultLimits()).hosts[0].core
	first := c.log.last()
	for range 200 {
		c.log.append(make([]byte, 300)) // four in a frame
	}
	end := func(from Op) (op Op, left int) {
		c.sendEntries(1, Install, from)
		var b Entries
		last := c.out.Send[len(c.out.Send)-1].Frame
		_ = entriesBody.Decode(last.Body, &b)
		return last.Op + Op(len(b.Bodies)), b.Left
	}
	want, _ := end(first)
	if got, left := end(first + 10); got != want || left != 0 {
		return fmt.Sprintf("it ends at op %d with %d frames left, want op %d", got, left, want)
	}
	return ""
}

func TestRequestsThatWaitedForOneTurnGetOneBurst(t *testing.T) {
	c := quietGroup(t, 3, DefaultLimits()).hosts[0].core
	for range 5 {
		c.requestSnapshot(1, Install, &Fetch{At: 1, Offset: 100})
		c.requestSnapshot(1, Install, &Fetch{At: 1, Offset: 200})
		c.requestSnapshot(2, Install, &Fetch{At: 1, Offset: 100})
	}
	if len(c.out.Snapshots) != 3 {
		t.Errorf("three different requests get %d bursts", len(c.out.Snapshots))
	}
}
