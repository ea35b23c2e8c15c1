package encoding

import (
	"cmp"
	"encoding/binary"
	"math"
	"strconv"

	"github.com/cespare/xxhash/v2"
)

// StreamID identifies an entry of a stream.
type StreamID struct{ Ms, Seq uint64 }

// MaxStreamID is the highest ID.
var MaxStreamID = StreamID{math.MaxUint64, math.MaxUint64}

// Compare returns -1, 0 or 1.
func (id StreamID) Compare(other StreamID) int {
	return cmp.Or(cmp.Compare(id.Ms, other.Ms), cmp.Compare(id.Seq, other.Seq))
}

// Less reports whether id is below other.
func (id StreamID) Less(other StreamID) bool { return id.Compare(other) < 0 }

// Next returns the following ID. That of [MaxStreamID] is 0-0.
func (id StreamID) Next() StreamID {
	if id.Seq == math.MaxUint64 {
		return StreamID{id.Ms + 1, 0}
	}
	return StreamID{id.Ms, id.Seq + 1}
}

// Previous is the inverse of [StreamID.Next].
func (id StreamID) Previous() StreamID {
	if id.Seq == 0 {
		return StreamID{id.Ms - 1, math.MaxUint64}
	}
	return StreamID{id.Ms, id.Seq - 1}
}

// String returns the form that clients see.
func (id StreamID) String() string {
	var buffer [41]byte
	return string(strconv.AppendUint(append(strconv.AppendUint(buffer[:0], id.Ms, 10), '-'), id.Seq, 10))
}

// Key returns the form that ends the keys of entries and deliveries.
func (id StreamID) Key() string { return bigEndian(id.Ms) + bigEndian(id.Seq) }

// ParseStreamID is the inverse of [StreamID.Key].
func ParseStreamID(key string) StreamID {
	r := words(key)
	return r.id()
}

// words is a sequence of big-endian numbers. Beyond its end it has zeros.
type words []byte

func appendWords(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return b
}

func (w *words) next() uint64 {
	var b [8]byte
	*w = (*w)[copy(b[:], *w):]
	return binary.BigEndian.Uint64(b[:])
}

func (w *words) int() int64 { return int64(w.next()) }

func (w *words) id() StreamID { return StreamID{w.next(), w.next()} }

// StreamRoot is what the root of a stream has besides the fields of every [Root].
type StreamRoot struct {
	// Epoch is a part of the keys of entries. It rises when the stream becomes empty, because only
	// then XSETID can bring back the ID of an entry that was trimmed.
	Epoch uint64
	// Oldest is the ID of the first entry, or 0-0. Invariant: it only rises within an epoch, so the
	// keys below it are never used again.
	Oldest StreamID
	// Last is the ID that the next entry must exceed. MaxDeleted is the highest that XDEL removed.
	Last, MaxDeleted StreamID
	// Added counts all entries that the stream has ever had.
	Added  int64
	Groups int64
	// Step is how many entries a trim with "~" removes together.
	Step int64
}

// streamRootBytes is the size of a stream's root without its hash tag.
const streamRootBytes = len(magic) + 1 + 13*8

// isStream reports whether a value with the letter of streams is a root. It must end with its
// checksum, so that a string which a program has stored with the SDK stays a string.
func isStream(stored []byte) bool {
	end := len(stored) - 8
	return len(stored) >= streamRootBytes && binary.BigEndian.Uint64(stored[end:]) == xxhash.Sum64(stored[:end])
}

func (r *Root) encodeStream() []byte {
	s, b := r.Stream, append(make([]byte, 0, streamRootBytes+len(r.Tag)), magic...)
	b = appendWords(append(b, byte(Stream)), r.Generation, uint64(r.Count), s.Epoch, s.Oldest.Ms, s.Oldest.Seq,
		s.Last.Ms, s.Last.Seq, s.MaxDeleted.Ms, s.MaxDeleted.Seq, uint64(s.Added), uint64(s.Groups), uint64(s.Step))
	b = append(b, r.Tag...)
	return appendWords(b, xxhash.Sum64(b))
}

func decodeStream(stored []byte) Root {
	w := words(stored[len(magic)+1 : len(stored)-8])
	r := Root{Type: Stream, ID: ID{Generation: w.next(), Extended: true}, Count: w.int()}
	r.Stream = &StreamRoot{Epoch: w.next(), Oldest: w.id(), Last: w.id(), MaxDeleted: w.id(), Added: w.int(), Groups: w.int(), Step: w.int()}
	r.Tag = string(w)
	return r
}

// The suffixes of a stream's keys begin with one of these.
const (
	byEntry = "e"
	// ByGroup is followed by the name of a consumer group.
	ByGroup     = "g"
	byGroupData = "p"
)

// Entries returns what precedes the IDs in the suffixes of entries.
func (s *StreamRoot) Entries() string { return byEntry + bigEndian(s.Epoch) }

// EncodeEntry returns the value of an entry: its fields and values, each after its length. The
// words of a question between servers have the same form.
func EncodeEntry[T string | []byte](items []T) []byte {
	size := 0
	for _, item := range items {
		size += 2 + len(item)
	}
	b := make([]byte, 0, size)
	for _, item := range items {
		b = append(binary.AppendUvarint(b, uint64(len(item))), item...)
	}
	return b
}

// DecodeEntry is the inverse of [EncodeEntry]. It reports false for a damaged value.
func DecodeEntry[T string | []byte](value []byte) (items []T, ok bool) {
	for len(value) > 0 {
		size, n := binary.Uvarint(value)
		if n <= 0 || size > uint64(len(value)-n) {
			return nil, false
		}
		items, value = append(items, T(value[n:n+int(size)])), value[n+int(size):]
	}
	return items, true
}

// Group is the value of a consumer group.
type Group struct {
	// Number is random. It keeps the data of earlier groups with the same name apart.
	Number uint64
	// Delivered is the ID after which new entries begin. No pending entry is above Highest.
	Delivered, Highest StreamID
	// Read is the number of entries that the stream has had up to Delivered, or -1 if unknown.
	Read               int64
	Pending, Consumers int64
}

// Encode returns the stored form.
func (g *Group) Encode() []byte {
	return appendWords(nil, g.Number, g.Delivered.Ms, g.Delivered.Seq, g.Highest.Ms, g.Highest.Seq,
		uint64(g.Read), uint64(g.Pending), uint64(g.Consumers))
}

// DecodeGroup is the inverse of [Group.Encode].
func DecodeGroup(value []byte) Group {
	w := words(value)
	return Group{w.next(), w.id(), w.id(), w.int(), w.int(), w.int()}
}

// Data returns the bounds of the suffixes of the group's consumers and deliveries.
func (g *Group) Data() (start, end string) { return g.data(""), g.data("\xff") }

func (g *Group) data(letter string) string { return byGroupData + bigEndian(g.Number) + letter }

// Names returns the bounds of the suffixes of consumers. Their names follow start.
func (g *Group) Names() (start, end string) { return g.data("c"), g.data("d") }

// Deliveries returns what precedes the IDs in the suffixes of all deliveries.
func (g *Group) Deliveries() string { return g.data("i") }

// DeliveriesTo is [Group.Deliveries] for the copies that are ordered by consumer.
func (g *Group) DeliveriesTo(consumer string) string {
	return g.data("o") + bigEndian(uint64(len(consumer)))[4:] + consumer
}

// Consumer is the value of a member of a group. Seen is a Unix time in milliseconds.
type Consumer struct{ Seen, Pending int64 }

// Encode returns the stored form.
func (c *Consumer) Encode() []byte { return appendWords(nil, uint64(c.Seen), uint64(c.Pending)) }

// DecodeConsumer is the inverse of [Consumer.Encode].
func DecodeConsumer(value []byte) Consumer {
	w := words(value)
	return Consumer{w.int(), w.int()}
}

// Delivery says that a consumer has got an entry and has not acknowledged it.
type Delivery struct {
	// Time is that of the last delivery, as a Unix time in milliseconds.
	Time, Count int64
	Consumer    string
}

// Encode returns the stored form.
func (d *Delivery) Encode() []byte {
	return append(appendWords(nil, uint64(d.Time), uint64(d.Count)), d.Consumer...)
}

// DecodeDelivery is the inverse of [Delivery.Encode].
func DecodeDelivery(value []byte) Delivery {
	w := words(value)
	d := Delivery{Time: w.int(), Count: w.int()}
	d.Consumer = string(w)
	return d
}
