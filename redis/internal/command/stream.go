package command

import (
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/redis/internal/encoding"
)

var streamCommands = []*Command{
	{"xadd", -5, Write, oneKey, xadd},
	{"xtrim", -4, Write, oneKey, xtrim},
	{"xdel", -3, Write, oneKey, xdel},
	{"xsetid", -3, Write, oneKey, xsetid},
	{"xlen", 2, 0, oneKey, length(encoding.Stream)},
	{"xrange", -4, 0, oneKey, with(xrange, front)},
	{"xrevrange", -4, 0, oneKey, with(xrange, back)},
	{"xread", -4, Blocking, Positions{Streams: true}, xread},
	{"xreadgroup", -7, Write | Blocking, Positions{Streams: true}, xread},
	{"xgroup", -2, Write, subcommandKey, xgroup},
	{"xack", -4, Write, oneKey, xack},
	{"xpending", -3, 0, oneKey, xpending},
	{"xclaim", -6, Write, oneKey, xclaim},
	{"xautoclaim", -6, Write, oneKey, xautoclaim},
	{"xinfo", -2, 0, subcommandKey, xinfo},
}

const (
	errStreamID = "ERR Invalid stream ID specified as stream command argument"
	errLowID    = "ERR The ID specified in XADD is equal or smaller than the target stream top item"
)

type streamID = encoding.StreamID

var (
	minID streamID
	maxID = encoding.MaxStreamID
)

// stream is a collection whose elements are entries and consumer groups. It exists even if it has
// none.
type stream struct {
	*collection
	*encoding.StreamRoot
	added *entry // by this command, which cannot read its own writes
}

type entry struct {
	id    streamID
	value []byte // nil if the entry does not exist
}

func (c *call) stream(key string) *stream { return asStream(c.open(key, encoding.Stream)) }

func asStream(o *collection) *stream {
	if !o.stored {
		o.Extended, o.Stream = true, new(encoding.StreamRoot)
	}
	return &stream{collection: o, StreamRoot: o.Stream}
}

// saveRoot writes the root.
func (s *stream) saveRoot() {
	s.changed = true
	s.save()
}

// now returns the Unix time in milliseconds, by the clock of the stream's shard. All servers use
// that clock, whatever their own ones say.
func (s *stream) now() int64 {
	now, err := s.c.store.db.NowFor(s.c.ctx, s.key)
	check(err)
	return now.UnixMilli()
}

// byID scans the elements whose suffixes consist of a prefix and an ID from first to last.
func (s *stream) byID(prefix string, first, last streamID, from side, limit int64) iter.Seq2[streamID, []byte] {
	return func(yield func(streamID, []byte) bool) {
		for suffix, value := range s.scan(prefix+first.Key(), prefix+last.Key()+"\x00", from == back, limit) {
			if !yield(encoding.ParseStreamID(suffix[len(prefix):]), value) {
				return
			}
		}
	}
}

// ends returns the two scans of [stream.byID] that find the first and the last element.
func (s *stream) ends(prefix string, first, last streamID) []client.ScanOptions {
	start, end := prefix+first.Key(), prefix+last.Key()+"\x00"
	return []client.ScanOptions{s.rangeOf(start, end, false, 1), s.rangeOf(start, end, true, 1)}
}

// entries scans the stored entries from first to last. A limit of 0 is none.
func (s *stream) entries(first, last streamID, from side, limit int64) iter.Seq2[streamID, []byte] {
	if first.Less(s.Oldest) {
		first = s.Oldest
	}
	if s.Last.Less(last) {
		last = s.Last
	}
	if s.Count == 0 || last.Less(first) {
		return func(func(streamID, []byte) bool) {}
	}
	return s.byID(s.Entries(), first, last, from, limit)
}

// slice returns up to limit entries from first to last.
func (s *stream) slice(first, last streamID, from side, limit int64) (entries []entry) {
	for id, value := range s.entries(first, last, from, limit) {
		s.c.load(len(value))
		entries = append(entries, entry{id, value})
	}
	return entries
}

// after returns up to limit entries above an ID.
func (s *stream) after(id streamID, limit int64) []entry {
	if id == maxID {
		return nil
	}
	return s.slice(id.Next(), maxID, front, limit)
}

// spans reports whether an ID is in the range of the entries.
func (s *stream) spans(id streamID) bool {
	return s.Count > 0 && !id.Less(s.Oldest) && !s.Last.Less(id)
}

// lookUp returns the values of those of some entries that exist.
func (s *stream) lookUp(ids []streamID) map[streamID][]byte {
	ids = slices.DeleteFunc(slices.Clone(ids), func(id streamID) bool { return !s.spans(id) })
	found := make(map[streamID][]byte)
	for i, value := range s.getByID(s.Entries(), ids) {
		if value != nil {
			found[ids[i]] = value
		}
	}
	return found
}

func (s *stream) getByID(prefix string, ids []streamID) [][]byte {
	keys := make([]string, len(ids))
	for i, id := range ids {
		keys[i] = s.elementKey(prefix + id.Key())
	}
	return s.c.getAll(keys...)
}

// shrink records that n entries are gone. oldest is the first of the others.
func (s *stream) shrink(n int64, oldest streamID) {
	if s.Count, s.Oldest = s.Count-n, oldest; s.Count <= 0 {
		s.Count, s.Oldest = 0, minID
		s.Epoch++
	}
}

func (c *call) replyID(id streamID) { c.w.BulkString(id.String()) }

func (c *call) replyEntry(e entry) {
	c.w.Array(2)
	c.replyID(e.id)
	switch items, ok := encoding.DecodeEntry[[]byte](e.value); {
	case !ok:
		fail(errDamaged)
	case e.value == nil:
		c.w.NullArray()
	default:
		c.replyValues(items)
	}
}

func (c *call) replyEntries(entries []entry) {
	c.w.Array(len(entries))
	for _, e := range entries {
		c.replyEntry(e)
	}
}

// parseID parses "ms-seq", or "ms" with a given sequence number.
func parseID(text string, seq uint64) (id streamID, ok bool) {
	number := func(digits string) uint64 { // as C's strtoull does
		n, err := strconv.ParseUint(strings.TrimPrefix(strings.TrimLeft(digits, " \t\n\v\f\r"), "+"), 10, 64)
		ok = ok && err == nil
		return n
	}
	if ok = len(text) < 128; !ok {
		return id, false
	}
	first, second, both := strings.Cut(text, "-")
	if id = (streamID{Ms: number(first), Seq: seq}); both {
		id.Seq = number(second)
	}
	return id, ok
}

func mustParseID(text string, seq uint64) streamID {
	id, ok := parseID(text, seq)
	if !ok {
		fail(errStreamID)
	}
	return id
}

// id returns an argument that is an ID.
func (c *call) id(i int) streamID { return mustParseID(string(c.arg(i)), 0) }

// ids returns the arguments from i on as IDs, in order and without duplicates.
func (c *call) ids(i int) (ids []streamID) {
	for ; i < len(c.args); i++ {
		ids = append(ids, c.id(i))
	}
	slices.SortFunc(ids, streamID.Compare)
	return slices.Compact(ids)
}

// idOrEnd is mustParseID, and also accepts "-" and "+".
func idOrEnd(text string, seq uint64) streamID {
	switch text {
	case "-":
		return minID
	case "+":
		return maxID
	}
	return mustParseID(text, seq)
}

// firstID returns the lowest ID of a range. A "(" excludes the ID that follows it.
func (c *call) firstID(i int) streamID {
	text, excluded := strings.CutPrefix(string(c.args[i]), "(")
	if !excluded {
		return idOrEnd(text, 0)
	}
	id := mustParseID(text, 0)
	if id == maxID {
		fail("ERR invalid start ID for the interval")
	}
	return id.Next()
}

// lastID is firstID for the highest ID.
func (c *call) lastID(i int) streamID {
	text, excluded := strings.CutPrefix(string(c.args[i]), "(")
	if !excluded {
		return idOrEnd(text, math.MaxUint64)
	}
	id := mustParseID(text, math.MaxUint64)
	if id == minID {
		fail("ERR invalid end ID for the interval")
	}
	return id.Previous()
}

// newID is the ID that XADD asks for. The stream chooses the parts that are "*".
type newID struct {
	id            streamID
	anyMs, anySeq bool
}

func parseNewID(text string) newID {
	if text == "*" {
		return newID{anyMs: true}
	}
	if ms, ok := strings.CutSuffix(text, "-*"); ok {
		return newID{id: mustParseID(ms+"-0", 0), anySeq: true}
	}
	return newID{id: mustParseID(text, 0)}
}

// nextID returns the ID of a new entry. It is above the last one even if the clock has gone back.
func (s *stream) nextID(want newID) streamID {
	id := want.id
	switch {
	case s.Last == maxID:
		fail("ERR The stream has exhausted the last possible ID, unable to add more items")
	case want.anyMs:
		if id.Ms = uint64(max(s.now(), 0)); id.Ms <= s.Last.Ms {
			id = s.Last.Next()
		}
	case want.anySeq && id.Ms == s.Last.Ms:
		id.Seq = s.Last.Seq + 1
	}
	if !s.Last.Less(id) {
		fail(errLowID)
	}
	return id
}

// xadd reads the root, and writes it and the entry. Only a trim reads more.
func xadd(c *call) {
	o := c.appendOptions()
	items := c.args[min(o.end+1, len(c.args)):]
	switch {
	case len(items) == 0 || len(items)%2 != 0:
		fail(ArityError(c.name))
	case o.newID == newID{}:
		fail("ERR The ID specified in XADD must be greater than 0-0")
	}
	s := c.stream(c.key(1))
	if !s.stored && o.onlyExisting {
		c.w.Null()
		return
	}
	e := entry{s.nextID(o.newID), encoding.EncodeEntry(items)}
	s.put(s.Entries()+e.id.Key(), e.value)
	if s.Count++; s.Count == 1 {
		s.Oldest = e.id
	}
	s.added, s.Last, s.Step = &e, e.id, trimStep(len(e.value))
	s.Added++
	c.event(StreamEvents, "xadd", s.key)
	s.trim(o.trimming)
	s.saveRoot()
	c.replyID(e.id)
}

func xrange(c *call, from side) {
	low, high := 2, 3
	if from == back {
		low, high = high, low
	}
	first, last, limit := c.firstID(low), c.lastID(high), int64(math.MaxInt64)
	for i := 4; c.option(i, "count"); i += 2 {
		limit = c.int(i + 1)
	}
	if s := c.stream(c.key(1)); s.stored && limit <= 0 {
		c.w.NullArray()
	} else {
		c.replyEntries(s.slice(first, last, from, limit))
	}
}

func xdel(c *call) {
	s := c.stream(c.key(1))
	if !s.stored {
		c.w.Int(0)
		return
	}
	found := s.lookUp(c.ids(2))
	n, oldest := int64(len(found)), s.Oldest
	if c.w.Int(n); n == 0 {
		return
	}
	for id := range found {
		s.delete(s.Entries() + id.Key())
		if s.MaxDeleted.Less(id) {
			s.MaxDeleted = id
		}
	}
	if found[oldest] != nil && n < s.Count {
		for oldest = range s.entries(minID, maxID, front, n+1) {
			if found[oldest] == nil {
				break
			}
		}
	}
	s.shrink(n, oldest)
	s.saveRoot()
	c.event(StreamEvents, "xdel", s.key)
}

func xsetid(c *call) {
	last, added, maxDeleted := c.id(2), int64(-1), minID
	for i := 3; i < len(c.args); i += 2 {
		if c.either(i, "entriesadded", "maxdeletedid") {
			if added = c.int(i + 1); added < 0 {
				fail("ERR entries_added must be positive")
			}
		} else if maxDeleted = c.id(i + 1); last.Less(maxDeleted) {
			fail("ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id")
		}
	}
	s := c.stream(c.key(1))
	switch {
	case !s.stored:
		fail(errNoSuchKey)
	case len(s.after(last, 1)) > 0:
		fail("ERR The ID specified in XSETID is smaller than the target stream top item")
	case added >= 0 && added < s.Count:
		fail("ERR The entries_added specified in XSETID is smaller than the target stream length")
	case added >= 0:
		s.Added = added
	}
	if s.Last = last; maxDeleted != minID {
		s.MaxDeleted = maxDeleted
	}
	s.saveRoot()
	c.event(StreamEvents, "xsetid", s.key)
	c.w.OK()
}

// copyStream is COPY. It leaves out the keys that wait for the clean-up.
func (c *call) copyStream(from, to string) {
	source, target := c.stream(from), asStream(c.replace(to, encoding.Stream))
	*target.StreamRoot, target.Count, target.expiry = *source.StreamRoot, source.Count, c.moved(source.expiry)
	for id, value := range source.entries(minID, maxID, front, 0) {
		c.load(len(value))
		target.put(target.Entries()+id.Key(), value)
	}
	for _, g := range source.groups() {
		target.put(encoding.ByGroup+g.name, g.Encode())
		start, end := g.Data()
		for suffix, value := range source.scan(start, end, false, 0) {
			c.load(len(suffix) + len(value))
			target.put(suffix, value)
		}
	}
	target.saveRoot()
}
