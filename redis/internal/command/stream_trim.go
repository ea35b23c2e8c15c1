package command

import "slices"

const (
	// A trim with "~" removes maxStep entries together, or fewer if they exceed stepBytes. So few
	// XADDs have to read entries.
	maxStep   = 100
	stepBytes = 64 << 10
	// defaultLimit is the LIMIT of a trim with "~".
	defaultLimit = 100 * maxStep
	// maxTrimmed is how many entries a trim deletes itself. It leaves more to the clean-up.
	maxTrimmed = 2 * maxStep
)

func trimStep(entryBytes int) int64 { return int64(min(max(stepBytes/entryBytes, 1), maxStep)) }

// trimming says which entries XADD or XTRIM removes.
type trimming struct {
	by      string // "maxlen", "minid", or "" for none
	maxLen  int64
	minID   streamID
	roughly bool
	limit   int64 // 0 is none
}

// appendOptions are the options of XADD and XTRIM.
type appendOptions struct {
	trimming
	newID        newID
	onlyExisting bool
	end          int // the index of the ID
}

func (c *call) appendOptions() (o appendOptions) {
	adds, limited := c.name == "xadd", false
options:
	for o.end = 2; o.end < len(c.args); o.end++ {
		switch word, more := c.word(o.end), o.end+1 < len(c.args); {
		case more && (word == "maxlen" || word == "minid"):
			o.end = o.parseThreshold(c, o.end)
		case more && word == "limit":
			o.end++
			if o.limit, limited = c.int(o.end), true; o.limit < 0 {
				fail("ERR The LIMIT argument must be >= 0.")
			}
		case !adds:
			fail(errSyntax)
		case word == "nomkstream":
			o.onlyExisting = true
		default:
			o.newID = parseNewID(word)
			break options
		}
	}
	switch {
	case o.by == "" && o.limit > 0:
		fail("ERR syntax error, LIMIT cannot be used without specifying a trimming strategy")
	case o.by == "" && !adds:
		fail("ERR syntax error, XTRIM must be called with a trimming strategy")
	case limited && !o.roughly:
		fail("ERR syntax error, LIMIT cannot be used without the special ~ option")
	case o.roughly && !limited:
		o.limit = defaultLimit
	}
	return o
}

// parseThreshold parses MAXLEN or MINID at argument i, and returns the index of its last argument.
func (t *trimming) parseThreshold(c *call, i int) int {
	if t.by != "" {
		fail("ERR syntax error, MAXLEN and MINID options at the same time are not compatible")
	}
	t.by, i = c.word(i), i+1
	if sign := string(c.args[i]); i+1 < len(c.args) && (sign == "~" || sign == "=") {
		t.roughly, i = sign == "~", i+1
	}
	if t.by == "minid" {
		t.minID = c.id(i)
	} else if t.maxLen = c.int(i); t.maxLen < 0 {
		fail("ERR The MAXLEN argument must be >= 0.")
	}
	return i
}

func xtrim(c *call) {
	o, s := c.appendOptions(), c.stream(c.key(1))
	n := s.trim(o.trimming)
	if n > 0 {
		s.saveRoot()
	}
	c.w.Int(n)
}

// trim removes the oldest entries, and returns their number.
func (s *stream) trim(t trimming) (n int64) {
	var ids []streamID // of the oldest entries
	switch {
	case t.by == "maxlen":
		n = s.Count - t.maxLen
	case t.by == "" || !s.Oldest.Less(t.minID):
	case s.Last.Less(t.minID):
		n = s.Count
	default:
		ids = s.idsBetween(minID, t.minID.Previous(), front, t.limit)
		n = int64(len(ids))
	}
	if t.limit > 0 {
		n = min(n, t.limit)
	}
	if t.roughly && 0 < n && n < s.Count { // stop after a multiple of Step among all entries ever
		n -= int64(uint64(s.Added-s.Count+n) % uint64(max(s.Step, 1)))
	}
	if n <= 0 {
		return 0
	}
	s.dropOldest(n, ids)
	s.c.event(StreamEvents, "xtrim", s.key)
	return n
}

// dropOldest removes n entries. ids is nil, or has at least their IDs.
func (s *stream) dropOldest(n int64, ids []streamID) {
	rest, oldest := s.Count-n, minID
	if ids == nil && (n <= maxTrimmed || n <= rest) {
		ids = s.exactly(n+min(rest, 1), minID, front)
	}
	switch {
	case rest <= 0:
	case ids == nil:
		oldest = s.exactly(rest, minID, back)[rest-1]
	case int64(len(ids)) > n:
		oldest = ids[n]
	default:
		oldest = s.exactly(1, ids[n-1].Next(), front)[0]
	}
	switch prefix := s.Entries(); {
	case n <= maxTrimmed:
		for _, id := range ids[:n] {
			s.delete(prefix + id.Key())
		}
	case rest > 0:
		s.abandon(prefix+s.Oldest.Key(), prefix+oldest.Key())
	default:
		s.abandon(prefix+s.Oldest.Key(), prefix+maxID.Key()+"\x00")
	}
	s.shrink(n, oldest)
}

// exactly returns the IDs of n entries at one end of those from first on. The root counts them.
func (s *stream) exactly(n int64, first streamID, from side) []streamID {
	ids := s.idsBetween(first, maxID, from, n)
	if int64(len(ids)) != n {
		fail(errDamaged)
	}
	return ids
}

// idsBetween returns up to limit IDs from first to last, also that of the entry that the command
// has added. It keeps no values.
func (s *stream) idsBetween(first, last streamID, from side, limit int64) (ids []streamID) {
	for id := range s.entries(first, last, from, limit) {
		s.c.load(0)
		ids = append(ids, id)
	}
	switch e := s.added; {
	case e == nil || e.id.Less(first) || last.Less(e.id):
	case from == back:
		ids = slices.Insert(ids, 0, e.id)
	default:
		ids = append(ids, e.id)
	}
	if limit > 0 && int64(len(ids)) > limit {
		return ids[:limit]
	}
	return ids
}
