package command

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"strings"

	"github.com/anodekv/anode/redis/internal/acl"
	"github.com/anodekv/anode/redis/internal/encoding"
)

// unknown is the value of a count of entries that XDEL has made unknowable.
const unknown = -1

// group is a consumer group during one command. Its changes leave the root alone. So, as in Redis,
// consumers do not disturb WATCH, and they wake no blocked clients. They still read the root, so
// nothing is written after the stream has gone.
type group struct {
	encoding.Group
	s     *stream
	name  string
	saved encoding.Group
	// These have what the command has read or changed. nil means that there is none.
	consumers map[string]*consumer
	pending   map[streamID]*encoding.Delivery
}

type consumer struct {
	encoding.Consumer
	saved encoding.Consumer
}

// group returns a group, or nil.
func (s *stream) group(name string) *group {
	if s.Groups == 0 {
		return nil
	}
	if value := s.c.get(s.elementKey(encoding.ByGroup + name)); value != nil {
		return s.decodeGroup(name, value)
	}
	return nil
}

func (s *stream) decodeGroup(name string, value []byte) *group {
	g := encoding.DecodeGroup(value)
	return &group{Group: g, s: s, name: name, saved: g, consumers: map[string]*consumer{}, pending: map[streamID]*encoding.Delivery{}}
}

// groups returns all groups in the order of their names.
func (s *stream) groups() (groups []*group) {
	if s.Groups == 0 {
		return nil
	}
	for suffix, value := range s.scan(encoding.ByGroup, after(encoding.ByGroup), false, s.Groups) {
		s.c.load(len(suffix) + 4*itemBytes)
		groups = append(groups, s.decodeGroup(suffix[len(encoding.ByGroup):], value))
	}
	return groups
}

// inC returns a name as C prints it.
func inC(name string) string {
	name, _, _ = strings.Cut(name, "\x00")
	return name
}

func noKeyOrGroup(key, name string) string {
	return fmt.Sprintf("NOGROUP No such key '%s' or consumer group '%s'", inC(nameOf(key)), inC(name))
}

// existingGroup returns the group that the arguments 1 and 2 name.
func (c *call) existingGroup() *group {
	g := c.stream(c.key(1)).group(string(c.args[2]))
	if g == nil {
		fail(noKeyOrGroup(c.key(1), string(c.args[2])))
	}
	return g
}

// namedGroup returns the group that argument 3 of XGROUP or XINFO names.
func (s *stream) namedGroup() *group {
	name := string(s.c.args[3])
	g := s.group(name)
	if g == nil {
		failf("NOGROUP No such consumer group '%s' for key name '%s'", inC(name), inC(nameOf(s.key)))
	}
	return g
}

// save writes the group and those consumers that have changed.
func (g *group) save() {
	g.s.c.require(acl.Write, g.s.key)
	for name, m := range g.consumers {
		if m != nil && m.Consumer != m.saved {
			g.s.put(g.atConsumer(name), m.Encode())
			m.saved = m.Consumer
		}
	}
	if g.Group != g.saved {
		g.s.put(encoding.ByGroup+g.name, g.Encode())
		g.saved = g.Group
	}
}

func (g *group) atConsumer(name string) string {
	start, _ := g.Names()
	return start + name
}

// consumer returns a consumer, or nil.
func (g *group) consumer(name string) *consumer {
	m, known := g.consumers[name]
	if !known {
		if value := g.s.c.get(g.s.elementKey(g.atConsumer(name))); value != nil {
			stored := encoding.DecodeConsumer(value)
			m = &consumer{stored, stored}
		}
		g.consumers[name] = m
	}
	return m
}

// touch records that a consumer is active. It creates one that does not exist.
func (g *group) touch(name string, now int64) *consumer {
	m := g.consumer(name)
	if m == nil {
		m = &consumer{saved: encoding.Consumer{Pending: -1}}
		g.consumers[name] = m
		g.Consumers++
		g.s.c.event(StreamEvents, "xgroup-createconsumer", g.s.key)
	}
	m.Seen = now
	return m
}

// namedConsumer is a stored consumer with its name.
type namedConsumer struct {
	name string
	encoding.Consumer
}

// members returns all consumers in the order of their names.
func (g *group) members() (members []namedConsumer) {
	start, end := g.Names()
	for suffix, value := range g.s.scan(start, end, false, g.Consumers) {
		g.s.c.load(len(suffix))
		members = append(members, namedConsumer{suffix[len(start):], encoding.DecodeConsumer(value)})
	}
	return members
}

// deliveries scans the stored deliveries with a prefix from first to last. A limit of 0 is none.
func (g *group) deliveries(prefix string, first, last streamID, limit int64) iter.Seq2[streamID, encoding.Delivery] {
	return func(yield func(streamID, encoding.Delivery) bool) {
		if g.Pending == 0 {
			return
		}
		for id, value := range g.s.byID(prefix, first, last, front, limit) {
			if !yield(id, encoding.DecodeDelivery(value)) {
				return
			}
		}
	}
}

// remember adds deliveries to g.pending, unless the command has changed them. It returns their IDs.
func (g *group) remember(deliveries iter.Seq2[streamID, encoding.Delivery]) (ids []streamID) {
	for id, d := range deliveries {
		g.s.c.load(len(d.Consumer) + itemBytes)
		if _, known := g.pending[id]; !known {
			g.pending[id] = &d
		}
		ids = append(ids, id)
	}
	return ids
}

// fetch adds the deliveries of some entries to g.pending.
func (g *group) fetch(ids []streamID) {
	for i, value := range g.s.getByID(g.Deliveries(), ids) {
		if value != nil {
			d := encoding.DecodeDelivery(value)
			g.pending[ids[i]] = &d
		}
	}
}

// count adds to the pending entries of a consumer that exists.
func (g *group) count(name string, n int64) {
	m := g.consumer(name)
	if m == nil {
		fail(errDamaged)
	}
	m.Pending += n
	g.Pending += n
}

// assign stores the delivery of an entry. If there is an earlier one, g.pending must have it.
func (g *group) assign(id streamID, d encoding.Delivery) {
	if old := g.pending[id]; old == nil {
		g.count(d.Consumer, 1)
	} else if old.Consumer != d.Consumer {
		g.count(d.Consumer, 1)
		g.count(old.Consumer, -1)
		g.s.delete(g.DeliveriesTo(old.Consumer) + id.Key())
	}
	value := d.Encode()
	g.s.put(g.Deliveries()+id.Key(), value)
	g.s.put(g.DeliveriesTo(d.Consumer)+id.Key(), value)
	if g.pending[id] = &d; g.Highest.Less(id) {
		g.Highest = id
	}
}

// acknowledge removes the delivery of an entry, and reports whether g.pending had one.
func (g *group) acknowledge(id streamID) bool {
	d := g.pending[id]
	if d != nil {
		g.count(d.Consumer, -1)
		g.s.delete(g.Deliveries() + id.Key())
		g.s.delete(g.DeliveriesTo(d.Consumer) + id.Key())
		g.pending[id] = nil
	}
	return d != nil
}

// hasGapFrom reports whether XDEL may have removed an entry from an ID on.
func (s *stream) hasGapFrom(id streamID) bool {
	return s.Count > 0 && !s.MaxDeleted.Less(s.Oldest) && !s.MaxDeleted.Less(id)
}

// addedUpTo returns how many entries the stream has had up to an ID, or unknown. Like Redis, it
// knows that only at the ends of the stream.
func (s *stream) addedUpTo(id streamID) int64 {
	switch {
	case s.Added == 0, id == s.Last, s.Count == 0 && id.Less(s.Last):
		return s.Added
	case s.Last.Less(id), s.hasGapFrom(minID), s.Oldest.Less(id):
		return unknown
	case id == s.Oldest:
		return s.Added - s.Count + 1
	}
	return s.Added - s.Count
}

func (c *call) failSubcommand() {
	failf("ERR unknown subcommand or wrong number of arguments for '%.128s'. Try %s HELP.", c.args[1], strings.ToUpper(c.name))
}

var xgroupArities = map[string]int{"create": -5, "setid": -5, "destroy": 4, "createconsumer": 5, "delconsumer": 5}

func xgroup(c *call) {
	sub := c.subcommandOf(xgroupArities)
	if sub == "help" {
		c.w.Lines("XGROUP <subcommand> changes the consumer groups of a stream:",
			"CREATE <key> <group> <id>|$ [MKSTREAM] [ENTRIESREAD <n>]", "SETID <key> <group> <id>|$ [ENTRIESREAD <n>]",
			"DESTROY <key> <group>", "CREATECONSUMER <key> <group> <consumer>", "DELCONSUMER <key> <group> <consumer>", "HELP")
		return
	}
	read, makes := int64(unknown), false
	for i := 5; i < len(c.args); i++ {
		switch word := c.word(i); {
		case word == "mkstream" && sub == "create":
			makes = true
		case word != "entriesread" || i+1 == len(c.args):
			c.failSubcommand()
		default:
			if i, read = i+1, c.int(i+1); read < unknown {
				fail("ERR value for ENTRIESREAD must be positive or -1")
			}
		}
	}
	s := c.stream(c.key(2))
	if !s.stored && !makes {
		fail("ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use " +
			"the MKSTREAM option to create an empty stream automatically.")
	}
	switch sub {
	case "create":
		s.createGroup(read)
	case "setid":
		s.namedGroup().setID(read)
	case "destroy":
		s.destroyGroup()
	case "createconsumer":
		s.namedGroup().createConsumer(string(c.args[4]))
	default:
		s.namedGroup().deleteConsumer(string(c.args[4]))
	}
}

func (s *stream) createGroup(read int64) {
	c, name, g := s.c, string(s.c.args[3]), encoding.Group{Number: rand.Uint64(), Delivered: s.Last, Read: read}
	if len(c.args) > 8 {
		c.failSubcommand()
	}
	if string(c.args[4]) != "$" {
		g.Delivered = c.id(4)
	}
	if s.group(name) != nil {
		fail("BUSYGROUP Consumer Group name already exists")
	}
	s.put(encoding.ByGroup+name, g.Encode())
	s.Groups++
	s.saveRoot()
	c.event(StreamEvents, "xgroup-create", s.key)
	c.w.OK()
}

func (g *group) setID(read int64) {
	c := g.s.c
	if len(c.args) > 7 {
		c.failSubcommand()
	}
	if g.Delivered, g.Read = g.s.Last, read; string(c.args[4]) != "$" {
		g.Delivered = idOrEnd(string(c.args[4]), 0)
	}
	g.save()
	g.s.saveRoot() // blocked consumers may have entries now
	c.event(StreamEvents, "xgroup-setid", g.s.key)
	c.w.OK()
}

func (s *stream) destroyGroup() {
	g := s.group(string(s.c.args[3]))
	if s.c.w.Bit(g != nil); g == nil {
		return
	}
	if s.delete(encoding.ByGroup + g.name); g.Consumers > 0 {
		s.abandon(g.Data())
	}
	s.Groups--
	s.saveRoot()
	s.c.event(StreamEvents, "xgroup-destroy", s.key)
}

func (g *group) createConsumer(name string) {
	missing := g.consumer(name) == nil
	if missing {
		g.touch(name, g.s.now())
		g.save()
	}
	g.s.c.w.Bit(missing)
}

func (g *group) deleteConsumer(name string) {
	c := g.s.c
	if g.consumer(name) == nil {
		c.w.Int(0)
		return
	}
	ids := g.remember(g.deliveries(g.DeliveriesTo(name), minID, maxID, 0))
	for _, id := range ids {
		g.acknowledge(id)
	}
	g.s.delete(g.atConsumer(name))
	g.consumers[name] = nil
	g.Consumers--
	g.save()
	c.event(StreamEvents, "xgroup-delconsumer", g.s.key)
	c.w.Int(int64(len(ids)))
}
