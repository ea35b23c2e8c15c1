package leader

import (
	"math"
	"sort"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/duty"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

const (
	// bytesPerVersion is about what a version takes in addition to its key and value.
	bytesPerVersion = 160
	// garbageDivisor is the divisor of the live data that old versions may take. So a server takes
	// much less than twice its live data, whatever is overwritten and however fast.
	garbageDivisor = 8
	// defaultGarbageBytes is what old versions may take if there is little live data.
	defaultGarbageBytes = 4 << 20
	// historyBytes bounds what is kept in addition for [Config.History], and for readers that have
	// not begun yet.
	historyBytes = 32 << 20
	// collectAhead is about how much a Collect removes beyond the excess. If it freed many large
	// values at once, the store could not keep their memory for the next ones.
	collectAhead = 1 << 20
	// freeDivisor is the divisor of a shard's free memory that old versions may take.
	freeDivisor = 2
	// unlimitedRoom is what readers can keep beside little live data if there is no memory limit.
	unlimitedRoom = 1 << 30
	// reserveDivisor is the divisor of a shard's limit that readers can keep beyond it. So a full
	// shard can be counted and listed while it is in use.
	reserveDivisor = 64
	// maxCollected is how many versions one Collect removes, see package participant. maxCollects
	// bounds the Collects that are in flight together.
	maxCollected, maxCollects = 512, 128
)

// garbageCollection is the state of the removal of old versions.
type garbageCollection struct {
	cfg     *Config
	state   *participant.Reader
	memory  *memoryLimit
	disk    *diskLimit
	readers *readers

	// collecting counts the Collects that are proposed. They count as lost at the time next.
	// Without any, next is when to look for old versions again.
	collecting int
	next       wire.Time
	// left is the number of old versions that the last Collects were to leave.
	left int
	// past has readings of the shard's clock, the oldest first, while it is ahead.
	past []clockReading
}

// clockReading is what the shard's clock showed at a time of the boot-time clock.
type clockReading struct {
	at    wire.Time
	clock txn.Timestamp
}

// collected is called when a Collect was applied. After the last one, more may follow at once.
func (g *garbageCollection) collected() {
	if g.collecting = max(g.collecting-1, 0); g.collecting == 0 {
		g.next = 0
	}
}

// readClock records the shard's clock while it is ahead of the wall clocks. It then nearly stands
// still, and does not tell the age of a version.
func (g *garbageCollection) readClock(now wire.Time, wall txn.Timestamp) {
	clock := g.state.Clock()
	if clock <= wall+participant.MaxAhead {
		g.past = nil
		return
	}
	if n := len(g.past); n == 0 || now.Sub(g.past[n-1].at) >= times.CollectInterval {
		g.past = append(g.past, clockReading{now, clock})
	}
	for len(g.past) > 1 && now.Sub(g.past[1].at) >= max(g.cfg.Retention, g.cfg.History) {
		g.past = g.past[1:]
	}
}

// clockBefore returns a time such that all versions up to it have at least a certain age.
func (g *garbageCollection) clockBefore(now wire.Time, age wire.Duration) txn.Timestamp {
	return max(g.state.Clock()-txn.Timestamp(age), g.readingBefore(now, age))
}

// readingBefore returns the last reading that has at least a certain age, or the earliest time.
func (g *garbageCollection) readingBefore(now wire.Time, age wire.Duration) txn.Timestamp {
	if n := sort.Search(len(g.past), func(i int) bool { return now.Sub(g.past[i].at) < age }); n > 0 {
		return g.past[n-1].clock
	}
	return math.MinInt64
}

// collect proposes to remove old versions: those that are older than the retention and, if
// old versions take too much memory, the oldest of them whatever their age. Each round can remove
// twice as many as have arisen during the last one. So it keeps up with any load, and a backlog
// does not delay a light one.
func (g *garbageCollection) collect(now wire.Time, wall txn.Timestamp) (duties duty.List) {
	due := now >= g.next
	if g.collecting > 0 && !due {
		return nil
	}
	if due {
		g.readClock(now, wall)
	}
	store := g.state.Store()
	old := store.Stats().Versions - store.Stats().Keys
	most := maxCollected * min(1+2*max(old-g.left, 0)/maxCollected, maxCollects)
	bound, n := g.excess(now)
	below := bound
	if n > 0 {
		n, below = g.state.Garbage(bound, min(n, most))
	}
	if n == 0 && due {
		g.next = now.Add(times.CollectInterval)
		bound = min(g.clockBefore(now, max(g.cfg.Retention, g.cfg.History)), g.readers.needed(now))
		if g.restsOnGarbage(wall) {
			bound = min(g.state.Clock(), g.readers.needed(now))
		}
		// A Collect takes all of a key's versions up to its time, and a hot key has very many.
		n, below = g.state.Garbage(bound, maxCollected)
		if n < maxCollected {
			below = bound
		}
	}
	g.collecting, g.left = (n+maxCollected-1)/maxCollected, old-n
	// Equal commands would count as one, so their times are a nanosecond apart.
	more := txn.Timestamp(g.collecting - 1)
	for i := range more + 1 {
		g.next = now.Add(times.CollectTimeout)
		duties.Propose(wire.KindCollect, twopc.CollectBody.Append(nil, &twopc.Collect{Below: min(below, bound-more) + i}))
	}
	return duties
}

// restsOnGarbage reports whether the shard has had no entry for the whole retention, and has many
// old versions. Its clock stands still without entries, so they would stay in its memory and in its
// checkpoints. A few are not worth an entry.
func (g *garbageCollection) restsOnGarbage(wall txn.Timestamp) bool {
	rested := wire.Duration(wall - g.state.Clock())
	return rested > max(g.cfg.Retention, g.cfg.History) && g.memory.garbageBytes() > defaultGarbageBytes
}

// garbageBytes returns about what old versions and tombstones take.
func (m *memoryLimit) garbageBytes() int64 {
	s := m.state.Store().Stats()
	return s.Bytes - s.Live + int64(s.Versions-s.Keys)*bytesPerVersion
}

// garbageReserve returns what old versions may take although the shard is full.
func (m *memoryLimit) garbageReserve() int64 { return m.bytes / reserveDivisor }

// excess returns how many old versions take too much memory, and up to which time they may
// be removed.
func (g *garbageCollection) excess(now wire.Time) (upTo txn.Timestamp, n int) {
	s := g.state.Store().Stats()
	live, garbage := s.Live+int64(s.Keys)*bytesPerVersion, g.memory.garbageBytes()
	limit := max(live/garbageDivisor, g.cfg.GarbageBytes)
	each := max(garbage/int64(max(s.Versions-s.Keys, 1)), 1)
	if room := g.memory.garbageRoom(now, garbage, live); garbage > room {
		if reserve := g.memory.garbageReserve(); garbage > reserve {
			return g.state.Clock() + maxCollects, int((garbage-max(room, reserve)+min(collectAhead, max(room, reserve/4)))/each) + 1
		}
		return min(g.state.Clock(), g.readers.needed(now)), int((garbage-room+collectAhead)/each) + 1
	}
	if garbage > g.disk.Now { // checkpoints have them, so they take the room of new writes
		return min(g.state.Clock(), g.readers.needed(now)), int((garbage-g.disk.Now)/each) + 1
	}
	if garbage <= limit {
		return 0, 0
	}
	upTo, history := g.state.Clock(), g.cfg.History
	if g.memory.bytes != 0 { // there is known to be room
		history = max(history, g.readers.period)
	}
	if garbage <= limit+historyBytes {
		upTo = g.clockBefore(now, history)
	}
	excess := garbage - limit
	if excess > historyBytes && history > 0 {
		excess -= historyBytes
	}
	return min(upTo, g.readers.needed(now)), int((excess+collectAhead)/each) + 1
}

// garbageRoom returns what the memory limit leaves for old versions, which take so many bytes. They
// give way to new data, or a delete would make no room on a full shard before the retention ends.
func (m *memoryLimit) garbageRoom(now wire.Time, garbage, live int64) int64 {
	if m.bytes == 0 {
		return max(live, unlimitedRoom)
	}
	free := m.bytes - m.state.Memory()
	if now < m.wantedUntil && m.wanted <= free+2*garbage { // otherwise it cannot help
		free -= m.wanted
	}
	return max(free, 0) / freeDivisor
}
