// Package usage finds out who makes the load of a shard, and at which keys. It counts random
// samples in tables of bounded size, so its figures are estimates.
package usage

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/leader/times"
)

const (
	// One of so many calls, uses of keys, and bytes is sampled.
	callsPerSample, keysPerSample, bytesPerSample = 32, 32, 8192
	// maxRows bounds each table. A frequent client is sampled before that is full.
	maxRows = 512
	// maxKeyBytes is how much of a key counts. It is enough to tell who may read the key.
	maxKeyBytes = perm.MaxPrefixBytes
	// leastSamples tells a busy key from one that was sampled by chance.
	leastSamples = 4
)

// Client is a user at a host. An invalid host stands for all others of the user.
type Client struct {
	User wire.CredentialID
	Host wire.Host
}

// ClientOf returns the client that has sent a request.
func ClientOf(c wire.Caller) Client { return Client{c.Ticket.Credential, wire.HostOf(c.Addr)} }

// Load is what a client causes: calls, bytes in both directions, and time that requests wait for
// its transactions.
type Load struct {
	Calls, Bytes uint64
	Waited       wire.Duration
}

func (l Load) plus(o Load) Load {
	return Load{l.Calls + o.Calls, l.Bytes + o.Bytes, l.Waited + o.Waited}
}

// tables has the samples of one period.
type tables struct {
	clients map[Client]Load
	keys    map[string]Key
}

// Meter samples the requests of one shard. Its zero value is ready.
type Meter struct {
	random    rand.PCG
	now, last tables
	// since is when the first sample of both tables was taken, and ends is the end of this period.
	since, ends wire.Time
	waitsAt     wire.Time
}

// sample rounds a number to a multiple of per, up or down at random, so that the mean stays.
func (m *Meter) sample(n int, per uint64) uint64 {
	return (uint64(n) + m.random.Uint64()%per) / per * per
}

// Calls counts a request that stands for some calls.
func (m *Meter) Calls(now wire.Time, from wire.Caller, n int) {
	if calls := m.sample(n, callsPerSample); calls > 0 && from.Addr.IsValid() {
		m.add(now, ClientOf(from), Load{Calls: calls})
	}
}

// Bytes counts the size of a request or an answer.
func (m *Meter) Bytes(now wire.Time, of wire.Caller, n int) {
	if bytes := m.sample(n, bytesPerSample); bytes > 0 && of.Addr.IsValid() {
		m.add(now, ClientOf(of), Load{Bytes: bytes})
	}
}

// Keys counts the use of n keys, of which it looks at few.
func (m *Meter) Keys(now wire.Time, n int, key func(i int) []byte) {
	for i := int(m.random.Uint64() % keysPerSample); i < n; i += keysPerSample {
		k, keys := key(i), m.tables(now).keys
		k = k[:min(len(k), maxKeyBytes)]
		row, listed := keys[string(k)]
		if !listed { // only a new row allocates
			row.Key = string(k)
		}
		row.Uses += keysPerSample
		if keys[row.Key] = row; len(keys) == maxRows {
			dropRare(keys)
		}
	}
}

// dropRare empties half of a table at least.
func dropRare(keys map[string]Key) {
	for rare := uint64(keysPerSample); len(keys) > maxRows/2; rare *= 2 {
		maps.DeleteFunc(keys, func(_ string, k Key) bool { return k.Uses <= rare })
	}
}

// Waits is called often, with the number of requests that wait. From time to time it blames the
// client for which one of them waits, if that is known.
func (m *Meter) Waits(now wire.Time, n int, holder func(i int) (Client, bool)) {
	passed := now.Sub(m.waitsAt)
	if passed < times.WaitsEvery {
		return
	}
	if m.waitsAt = now; n == 0 {
		return
	}
	if c, ok := holder(int(m.random.Uint64() % uint64(n))); ok {
		m.add(now, c, Load{Waited: wire.Duration(n) * min(passed, 4*times.WaitsEvery)})
	}
}

// add counts for a client. In a full table it counts for the user alone.
func (m *Meter) add(now wire.Time, c Client, l Load) {
	clients := m.tables(now).clients
	if _, listed := clients[c]; !listed && len(clients) >= maxRows {
		c.Host = wire.Host{}
	}
	if sum, listed := clients[c]; listed || len(clients) < 2*maxRows {
		clients[c] = sum.plus(l)
	}
}

// tables returns those of the present period.
func (m *Meter) tables(now wire.Time) *tables {
	if m.turn(now); m.now.keys == nil {
		if m.now = (tables{map[Client]Load{}, map[string]Key{}}); m.last.keys == nil {
			m.since, m.ends = now, now.Add(times.UsagePeriod)
		}
	}
	return &m.now
}

// turn ends the periods that are over.
func (m *Meter) turn(now wire.Time) {
	for i := 0; i < 2 && now >= m.ends; i++ {
		m.last, m.now, m.since, m.ends = m.now, tables{}, m.ends.Add(-times.UsagePeriod), m.ends.Add(times.UsagePeriod)
	}
}

// Report is what was counted in some time.
type Report struct {
	For     wire.Duration
	Clients map[Client]Load
	Keys    []Key // the busiest first
}

// Key is a key, or its beginning, and how often it was read or written.
type Key struct {
	Key  string
	Uses uint64
}

// Report returns the counts of the last 5 to 10 seconds.
func (m *Meter) Report(now wire.Time) Report {
	m.turn(now)
	r, keys := Report{For: max(now.Sub(m.since), wire.Second), Clients: map[Client]Load{}}, map[string]uint64{}
	maps.Copy(r.Clients, m.last.clients)
	for c, l := range m.now.clients {
		r.Clients[c] = r.Clients[c].plus(l)
	}
	for _, t := range [...]tables{m.last, m.now} {
		for _, k := range t.keys {
			keys[k.Key] += k.Uses
		}
	}
	for k, uses := range keys {
		if uses >= leastSamples*keysPerSample {
			r.Keys = append(r.Keys, Key{k, uses})
		}
	}
	slices.SortFunc(r.Keys, func(a, b Key) int { return cmp.Or(cmp.Compare(b.Uses, a.Uses), cmp.Compare(a.Key, b.Key)) })
	return r
}
