package sim

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/readcache"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/fastpath"
)

// The invariant of docs/design/read-cache.md: an entry is what the process would answer now, at
// once, to that credential. A history shows a wrong entry only if a read meets it at the right
// moment. So each entry is compared with its replica between any two steps, without the leader's
// own bookkeeping. The same moments let the program run.

// Situations of the offload read. The program also counts hits, and misses by their reason.
const (
	entryChecked       = "entry of the kernel compared with its replica"
	entryOverwritten   = "table of the kernel full, so that entries are overwritten"
	entryExpiring      = "entry of the kernel for a key that expires"
	hitBetween         = "hit between two steps of the process"
	hitAroundIteration = "turn of the process between two steps of a read in the kernel"
	hitPaused          = "hit at a paused leader"
	hitDeposed         = "hit at a deposed leader"
	hitByLease         = "hit within a lease"
	hitOfUser          = "hit of a user"
)

// readSituations lists the situations of the offload read.
func readSituations(m Mode) []Situation {
	all := within(enough, plainHit, entryChecked, "kernel: read_absent", "kernel: read_sampled")
	all = append(all, within(soon, entryExpiring, hitBetween, hitAroundIteration, "kernel: read_fenced")...)
	if !m.Power && !m.Lasting {
		all = append(all, within(soon, entryOverwritten, hitPaused, hitByLease)...)
		all = append(all, within(late, hitDeposed, "kernel: read_late", "kernel: read_no_lease")...)
	}
	if m.Access {
		all = append(all, within(enough, hitOfUser)...)
	}
	return all
}

// earlyShare is the share of the moments at which a read that is on its way arrives.
const earlyShare = 0.1

// entryName identifies an entry within a generation.
type entryName struct {
	credential wire.CredentialID
	key        string
}

// term is a view with its members. The zero term is that of a replica that does not serve.
type term struct {
	view    wire.View
	members [wire.MaxReplicas]wire.Incarnation
}

// generation is what the kernel knows about the entries of a replica.
type generation struct {
	table *readcache.Table // nil between two generations
	term  term
	// ownership is the version of the slots, which the tags cover.
	ownership wire.Op
	// entries are those that the table had at the last look, after added additions.
	entries []entryName
	added   uint64
	// ending means that the process has given up its keys, and is about to tell the kernel.
	ending bool
}

func (e *steppedEngine) term() (t term) {
	view, incarnations, _ := e.Core().Followed()
	t.view = view
	copy(t.members[:], incarnations)
	return t
}

// between is a moment between two steps of the process. settled means that the process has acted on
// all that it knows: it sends, or it ends its iteration.
func (s *hosted) between(settled bool) {
	s.checkEntries(settled)
	s.admitRead()
}

// expectRead records a datagram that is on its way to the program.
func (p *program) expectRead(d transport.Datagram) {
	c, from := p.s.c, p.port
	if c.plan.Readers == 0 || wire.KindOf(d.Data) != wire.KindCachedRead {
		return
	}
	f, _, _, _ := wire.Parse(d.Data)
	if int(f.Shard) >= len(c.shards) {
		return
	}
	for _, s := range c.shards[f.Shard] {
		if s.offload != nil && s.port.addr == d.Addr && !c.net.cut[[2]int{from.host, s.host.id}] {
			s.offload.coming = transport.Datagram{Addr: from.addr, Data: bytes.Clone(d.Data)}
		}
	}
}

// admitRead sometimes lets a copy of a read overtake it, and reach the program on another CPU. The
// copy is lost if it misses.
func (s *hosted) admitRead() {
	f := s.offload
	if f == nil || f.coming.Data == nil || !f.k.attached || f.k.rivalry || f.k.rand.Float64() >= earlyShare {
		return
	}
	d := f.coming
	f.coming = transport.Datagram{}
	f.k.rivalry = true
	f.k.run(s, d)
	f.k.rivalry = false
}

// checkEntries compares the entries of the replica with its state.
func (s *hosted) checkEntries(settled bool) {
	if s.offload == nil || s.offload.reads.table == nil {
		return
	}
	e, g := s.stepped, &s.offload.reads
	switch now := e.term(); {
	case !e.cache.Active():
		s.c.w.fail("%v: the kernel has entries that the process has given up", s)
		return
	case now != g.term || now == (term{}):
		if settled {
			s.c.w.fail("%v: the entries of %+v outlive their term: it is %+v", s, g.term, now)
		}
		return // nobody has learnt of the change, so followers still confirm the old term rightly
	case e.Participant().Ownership().Version != g.ownership:
		s.c.w.fail("%v: the entries outlive the version %d of the slots", s, g.ownership)
	}
	if added := e.cache.Counts().Added; added != g.added {
		g.added, g.entries = added, g.entries[:0]
		for _, name := range e.asked {
			if e.cache.Has(name.credential, []byte(name.key)) {
				g.entries = append(g.entries, name)
			}
		}
		if first := readcache.Position(s.offload.k.machine.TableLines); !g.table.Holds(first) {
			s.c.situations[entryOverwritten]++
		}
	}
	g.entries = slices.DeleteFunc(g.entries, func(name entryName) bool { return !e.cache.Has(name.credential, []byte(name.key)) })
	for _, name := range g.entries {
		if flaw := e.flawOf(name); flaw != "" {
			s.c.w.fail("%v: the entry of %q for credential %v %s", s, name.key, name.credential, flaw)
		}
	}
	s.c.situations[entryChecked] += len(g.entries)
}

// flawOf says why the process would not give the answer of an entry, or returns "".
func (e *steppedEngine) flawOf(name entryName) string {
	key, state := []byte(name.key), e.Participant()
	answer, opens := e.cache.Answer(name.credential, key)
	has, _, ok := fastpath.ParseAnswer(answer)
	v, exists := state.Store().Latest(key)
	_, locked := state.Writer(key)
	switch {
	case !opens || !ok:
		return "does not open"
	case !exists || v.Deleted:
		return "is for an absent key"
	case has.At != v.At || !bytes.Equal(has.Value, v.Value):
		return fmt.Sprintf("has %.40q of %v, and the store %.40q of %v", has.Value, has.At, v.Value, v.At)
	case has.Expires != v.Expires:
		return fmt.Sprintf("has the expiry %d, and the store %d", has.Expires, v.Expires)
	case locked:
		return "is for a locked key"
	case e.promised(key):
		return "is for a key with an early reply"
	case e.notDurable(v.At.Op):
		return "is for a value that a power loss may take"
	case !state.Owns(&txn.Work{Reads: []txn.Read{{Key: key}}}):
		return "is for a key of another shard"
	case !e.allows(name, e.nodeUsers) && !e.allows(name, e.s.host.users.Table()):
		return "is for a user who may not read it"
	}
	if v.Expires != 0 {
		e.s.c.situations[entryExpiring]++
	}
	return ""
}

// allows reports whether the newest record of a user lets it read a key, with some table of the
// node.
func (e *steppedEngine) allows(name entryName, ofNode perm.Table) bool {
	if name.credential == 0 {
		return true
	}
	user := e.Participant().Users().Get(name.credential)
	if other := ofNode.Get(name.credential); other != nil && other.Supersedes(user) {
		user = other
	}
	return user != nil && need{key: name.key}.in(*user)
}

// checkHit checks that the program may answer a request. calm means that no other CPU has acted
// meanwhile.
func (s *hosted) checkHit(request []byte, now wire.Time, calm bool) {
	c, e := s.c, s.stepped
	f, _, _, _ := wire.Parse(request)
	head, _, _ := readcache.ParseHead(f.Body)
	deposed := c.views[s.shard] > s.offload.reads.term.view
	leased := e.followedAt.Add(c.plan.Lease) // a lease confirms the leader until it ends
	switch since := now.Sub(max(leased, e.probedAt)); {
	case s.offload.reads.table == nil:
		c.w.fail("%v: a hit after the end of the entries", s)
	case since >= perm.ConfirmedFor:
		c.w.fail("%v: a hit after the deadline, %d ms after the last confirmation", s, since/wire.Millisecond)
	case !head.Asks && (now >= leased || deposed):
		c.w.fail("%v: a hit without a lease, for a client that has not asked the followers", s)
	}
	eachFrame(request, c.access.requestCipher(), func(f *wire.Frame) {
		var m txn.ReadRequest
		if _, body, _ := readcache.ParseHead(f.Body); txn.ReadRequestBody.Decode(body, &m) != nil || len(m.Keys) != 1 {
			return // a self-test
		}
		if head.Asks && !m.Asks {
			c.w.fail("%v: the head of a read wrongly says that its client asks the followers", s)
		}
		if name := (entryName{f.Ticket.Credential, string(m.Keys[0])}); calm && !s.offload.reads.ending && !e.cache.Has(name.credential, m.Keys[0]) {
			c.w.fail("%v: a hit for credential %v, which has no entry of %q", s, name.credential, name.key)
		}
		for situation, holds := range map[string]bool{
			hitBetween: s.turning, hitPaused: s.host.paused, hitDeposed: deposed, hitByLease: !head.Asks, hitOfUser: f.Ticket.Credential != 0,
		} {
			if holds {
				c.situations[situation]++
			}
		}
	}, wire.KindCachedRead)
}

// inspectMasks checks that an encrypted read or its answer shares no word with an earlier one,
// apart from the copies of one request.
func (t *tap) inspectMasks(from *port, f *wire.Frame) {
	if f.Kind == wire.KindCachedRead {
		head, _, _ := readcache.ParseHead(f.Body)
		if first, seen := t.tags[head.Tag]; seen && first != head.Nonce {
			t.c.w.fail("%v sends the tag of an earlier read", from.addr)
		}
		t.tags[head.Tag] = head.Nonce
		return
	}
	_, sealed, _ := readcache.ParseAnswer(f.Body[:len(f.Body)-seal.SignedOverhead])
	for word := range slices.Chunk(sealed, 8) {
		w := binary.LittleEndian.Uint64(word)
		if t.words[w] {
			t.c.w.fail("%v sends a part of an earlier answer", from.addr)
		}
		t.words[w] = true
	}
}
