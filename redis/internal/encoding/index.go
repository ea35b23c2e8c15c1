package encoding

import (
	"encoding/binary"
	"slices"
)

// Index is what the root of a sorted set says about the set's index of ranks.
//
// Servers of earlier versions must not change such a set, because they would leave the index as it
// is. So its root has the letter of a hash, and Index is in the high bits of the count. They refuse
// commands for sorted sets on it, but rename, copy, delete and clean it up like any collection.
type Index struct {
	Exists bool
	// Hides means that there may be [Removals].
	Hides bool
	// Unsplit means that the last run of members is too long.
	Unsplit bool
	// Logged is the number of entries in the log, at most [MaxLogged].
	Logged int
}

// MaxLogged is the highest number of entries in the log of an index.
const MaxLogged = 31

// The bits of a root's count, above those for the number of members.
const (
	memberBits = 40
	unsplitBit = 1 << 45
	hidesBit   = 1 << 46
	indexBit   = 1 << 47
)

// pack returns the count of a root with this index.
func (x Index) pack(members int64) uint64 {
	count := uint64(members) | uint64(x.Logged)<<memberBits | indexBit
	if x.Hides {
		count |= hidesBit
	}
	if x.Unsplit {
		count |= unsplitBit
	}
	return count
}

func unpackIndex(count int64) (x Index, members int64) {
	x = Index{Exists: true, Hides: count&hidesBit != 0, Unsplit: count&unsplitBit != 0, Logged: int(count >> memberBits & MaxLogged)}
	return x, count & (1<<memberBits - 1)
}

// AtNode returns the suffix of a node of the index. Its value is a list of [Part].
func AtNode(id uint64) string { return "t" + bigEndian(id) }

// AtLog returns the suffix of an entry of the index's log. Its value is a list of [Part], too: each
// is a member, with a count of 1 if it was added and of -1 if it was removed.
func AtLog(i int) string { return "u" + string([]byte{byte(i)}) }

// Part is the members from a suffix by score up to that of the next part.
type Part struct {
	Start string
	Count int64
	// Node divides the part further, unless it is 0.
	Node uint64
}

// SharedBytes returns the length of the common prefix of two strings.
func SharedBytes(a, b string) (n int) {
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

// EncodeParts leaves out the bytes that each suffix shares with the one before.
func EncodeParts(parts []Part) (b []byte) {
	last := ""
	for _, p := range parts {
		shared := SharedBytes(last, p.Start)
		b = AppendText(binary.AppendUvarint(b, uint64(shared)), p.Start[shared:])
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(p.Count)), p.Node)
		last = p.Start
	}
	return b
}

// DecodeParts is the inverse of [EncodeParts].
func DecodeParts(value []byte) (parts []Part) {
	last := ""
	for r := Reader(value); len(r) > 0; {
		shared := min(r.Number(), uint64(len(last)))
		last = last[:shared] + r.Text()
		parts = append(parts, Part{Start: last, Count: int64(r.Number()), Node: r.Number()})
	}
	return parts
}

// AtRemovals is the suffix of the key whose value is the [Removals] of a sorted set.
const AtRemovals = "x"

// Removals are the ranges of a sorted set that were removed, and whose keys may still exist.
type Removals struct {
	// Epoch counts all removals that there ever were. A member that is added within one of the list
	// has it at the end of both its values. All others have epoch 0.
	Epoch uint64
	List  []Removal
}

// Removal hides the members of earlier epochs from one suffix by score up to another.
type Removal struct {
	Epoch      uint64
	Start, End string
	// All members that were added to the range since are from AddedStart up to AddedEnd. At first
	// these are End and Start.
	AddedStart, AddedEnd string
}

// Contains reports whether a suffix by score is in the range.
func (r *Removal) Contains(suffix string) bool { return r.Start <= suffix && suffix < r.End }

// Hides reports whether a key, by name or by score, belongs to a member that was removed.
func (rs *Removals) Hides(suffix string, value []byte) bool {
	if suffix[:1] == ByName {
		suffix, value = AtScore(DecodeScore(value), ParseName(suffix)), value[min(8, len(value)):]
	}
	epoch, _ := binary.Uvarint(value)
	return slices.ContainsFunc(rs.List, func(r Removal) bool { return epoch < r.Epoch && r.Contains(suffix) })
}

// EncodedEpoch returns what follows the values of a member that is added within a removal.
func (rs *Removals) EncodedEpoch() []byte { return binary.AppendUvarint(nil, rs.Epoch) }

// Encode returns the stored form.
func (rs *Removals) Encode() []byte {
	b := rs.EncodedEpoch()
	for _, r := range rs.List {
		b = binary.AppendUvarint(b, r.Epoch)
		for _, suffix := range []string{r.Start, r.End, r.AddedStart, r.AddedEnd} {
			b = AppendText(b, suffix)
		}
	}
	return b
}

// DecodeRemovals is the inverse of [Removals.Encode]. The value may be nil.
func DecodeRemovals(value []byte) *Removals {
	r := Reader(value)
	rs := &Removals{Epoch: r.Number()}
	for len(r) > 0 {
		rs.List = append(rs.List, Removal{r.Number(), r.Text(), r.Text(), r.Text(), r.Text()})
	}
	return rs
}

// AppendText appends a text after its length.
func AppendText(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// Reader is the rest of a value. At its end it returns zeros.
type Reader []byte

// Number reads an unsigned varint.
func (r *Reader) Number() uint64 {
	n, size := binary.Uvarint(*r)
	if size <= 0 {
		size = len(*r)
	}
	*r = (*r)[size:]
	return n
}

// Text reads a result of [AppendText].
func (r *Reader) Text() string {
	n := r.Number()
	s := string((*r)[:min(n, uint64(len(*r)))])
	*r = (*r)[len(s):]
	return s
}
