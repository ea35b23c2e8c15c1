package readcache

import (
	"io"

	"github.com/anodekv/anode/internal/wire"
)

// maxAnswers is how many answers one generation seals. AES-GCM stays far from its bounds.
const maxAnswers = 1 << 26

// Times are what the program needs to know about the clocks. Deadlines are on the boot-time clock.
type Times struct {
	// Until is when the program stops answering, unless the process extends it.
	Until wire.Time
	// Lease is until when it may answer clients that do not ask the followers.
	Lease wire.Time
	// WallAhead is how far the wall clocks of the shard are ahead of the boot-time clock.
	WallAhead int64
	// ProofStep is the present [wire.ProofStep]. Requests with older proofs go to the process.
	ProofStep int64
}

// Kernel is the program, for one replica.
type Kernel interface {
	// BeginReads lets the program answer in the name of the leader of a view, with the entries of a
	// new generation. It answers nothing before the next ExtendReads.
	BeginReads(view wire.View, incarnation wire.Incarnation) (*Table, Generation, error)
	// ExtendReads replaces the times.
	ExtendReads(Times)
	// EndReads ends the generation. No request that arrives later gets one of its entries.
	EndReads()
}

// Config configures a [Cache].
type Config struct {
	// Random is the source of the keys.
	Random io.Reader
	// Logins means that the program answers only clients that have logged in. Otherwise it answers
	// only clients that send in plaintext.
	Logins bool
	// Standing returns the view and the incarnation of the replica.
	Standing func() (wire.View, wire.Incarnation)
}

// Counts counts what the process does with a [Cache]. See package admin for the tags.
type Counts struct {
	Added       uint64 `json:"added" metric:"offload_read_entries_total" help:"Answers that this leader has prepared for its kernel."`
	Generations uint64 `json:"generations" metric:"offload_read_generations_total" help:"How often this leader has begun again without prepared answers, for instance after a change of members, slots or users."`
}

// Cache is the part of the table that one replica fills while it leads. Only the replica's
// goroutine may use it.
type Cache struct {
	cfg    Config
	kernel Kernel // nil while there is no program
	// suspended means that the answers of the program do not arrive.
	suspended bool
	// asked means that a client has asked for an offer since the last call of TakeAsked.
	asked bool

	// These belong to the present generation. secret is nil if there is none.
	secret     *secret
	table      *Table
	generation Generation
	ownership  wire.Op

	times  Times
	counts Counts
	err    error
	sealed []byte // memory for one call
}

// New returns a cache without a program.
func New(cfg Config) *Cache { return &Cache{cfg: cfg} }

// Use ends all entries, and sets the program. It may be nil.
func (c *Cache) Use(k Kernel) {
	c.End()
	c.kernel, c.err = k, nil
}

// End ends all entries at once.
func (c *Cache) End() {
	if c.secret != nil {
		c.secret, c.times = nil, Times{ProofStep: c.times.ProofStep}
		c.kernel.EndReads()
	}
}

// Active reports whether there is a generation.
func (c *Cache) Active() bool { return c.secret != nil }

// Serves reports whether the program can answer a client.
func (c *Cache) Serves(client wire.Caller) bool {
	return c.kernel != nil && c.err == nil && client.Ticket.Plaintext() != c.cfg.Logins && !wire.IsTunneled(client.Addr)
}

// Begin begins a generation for slots with an ownership version, and reports whether it could.
// After a failure the cache serves nobody until the next [Cache.Use].
func (c *Cache) Begin(ownership wire.Op) bool {
	c.End()
	s, err := drawSecret(c.cfg.Random)
	if err == nil {
		c.table, c.generation, err = c.kernel.BeginReads(c.cfg.Standing())
	}
	if err != nil {
		c.err = err
		return false
	}
	c.secret, c.ownership = s, ownership
	c.counts.Generations++
	c.kernel.ExtendReads(c.times)
	return true
}

// Extend sets the deadlines and the shard's clock, see [Times].
func (c *Cache) Extend(until, lease wire.Time, wallAhead int64) {
	c.setTimes(Times{Until: until, Lease: lease, WallAhead: wallAhead, ProofStep: c.times.ProofStep})
}

// SetWall passes the wall clock of the node, on which the proofs of addresses depend.
func (c *Cache) SetWall(wall int64) {
	t := c.times
	t.ProofStep = wire.ProofStep(wall)
	c.setTimes(t)
}

func (c *Cache) setTimes(t Times) {
	if t != c.times && c.secret != nil {
		c.kernel.ExtendReads(t)
	}
	c.times = t
}

// Offer returns the keys for a credential, or nil if clients should not use the cache. The cache
// must be active.
func (c *Cache) Offer(id wire.CredentialID) *Offer {
	c.asked = true
	if c.suspended {
		return nil
	}
	o, err := c.secret.offer(id)
	if err != nil {
		c.End()
		c.err = err
	}
	return o
}

func (c *Cache) name(id wire.CredentialID, key []byte) Name {
	return Name{c.secret.tags.tag(c.ownership, key), c.generation, uint64(id)}
}

// Has reports whether the program has an answer for a credential and a key.
func (c *Cache) Has(id wire.CredentialID, key []byte) bool {
	if c.secret == nil {
		return false
	}
	at, found := c.table.Find(c.name(id, key))
	return found && c.table.Holds(at)
}

// Answer returns the answer that the program has for a credential and a key. It is for checks.
func (c *Cache) Answer(id wire.CredentialID, key []byte) (answer []byte, found bool) {
	if !c.Has(id, key) {
		return nil, false
	}
	at, _ := c.table.Find(c.name(id, key))
	return c.secret.offers[id].Open(nil, key, c.table.Copy(nil, at))
}

// Add gives the program an answer for a credential that has got an offer. The length of the answer
// must be a multiple of 8, and at most [MaxAnswer].
func (c *Cache) Add(id wire.CredentialID, key, answer []byte) {
	s := c.secret
	s.counter++
	c.sealed = s.offers[id].seal(c.sealed[:0], s.counter, key, answer)
	c.table.Add(c.name(id, key), c.sealed)
	c.counts.Added++
	if s.counter == maxAnswers {
		c.End()
	}
}

// Forget removes the answers for a key, for all credentials.
func (c *Cache) Forget(key []byte) {
	if c.secret != nil {
		c.table.Remove(c.secret.tags.tag(c.ownership, key))
	}
}

// Counts returns the counts so far.
func (c *Cache) Counts() Counts { return c.counts }

// Err returns why the cache serves nobody although it has a program, or nil.
func (c *Cache) Err() error { return c.err }

// The following methods are for the tests by which a leader checks its program.

// testBytes is the size of the sealed answer of a test. The answer is larger than its request, as
// most are.
const testBytes = 256

// TakeAsked reports whether a client has asked for an offer since the last call.
func (c *Cache) TakeAsked() (asked bool) {
	asked, c.asked = c.asked, false
	return asked
}

// AnswersAt reports whether the program still answers at a time, if nothing changes.
func (c *Cache) AnswersAt(t wire.Time) bool { return c.secret != nil && t < c.times.Until }

// AddTest makes sure that the table has an entry for tests, and returns its tag. The entry is for
// the user "default" and contains nothing. The cache must be active.
func (c *Cache) AddTest() Tag {
	if !c.Has(0, nil) { // no key is empty
		c.table.Add(c.name(0, nil), make([]byte, testBytes))
	}
	return c.name(0, nil).Tag
}

// Suspend sets whether clients get no offers and no answers, because the tests fail.
func (c *Cache) Suspend(suspended bool) {
	if suspended && !c.suspended {
		c.End()
	}
	c.suspended = suspended
}
