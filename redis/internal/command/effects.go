package command

import (
	"cmp"
	"context"
	"encoding/binary"
	"math/bits"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/redis/internal/encoding"
)

// Effects collects what the commands of one attempt of a transaction do.
//
// A watch shows changes, but neither commands nor servers. So a transaction can carry a note with
// its events and its origin. The note is the names of reserved keys that the transaction deletes.
// These keys never exist, so nothing has to remove them later, and a full shard accepts them.
type Effects struct {
	// Classes selects the events that are collected.
	Classes EventClass
	// Origin tells a server which commits are its own. It is 0 if the server does not ask.
	Origin uint64

	Events []Event
	// Written has the Redis keys that each command has changed, except for FLUSHALL and FLUSHDB.
	// Those set Flushed.
	Written []string
	Flushed bool
}

type effectsKey struct{}

// Collect returns a context under which commands add to e.
func (e *Effects) Collect(ctx context.Context) context.Context {
	return context.WithValue(ctx, effectsKey{}, e)
}

func effectsOf(ctx context.Context) *Effects {
	e, _ := ctx.Value(effectsKey{}).(*Effects)
	return e
}

func (c *call) flushes() bool { return strings.HasPrefix(c.name, "flush") }

// addEffects adds the effects of a command whose writes the transaction has accepted.
func (c *call) addEffects() {
	switch e := c.effects; {
	case e == nil:
	case c.flushes():
		e.Flushed = true
	default:
		for _, w := range c.changes() {
			e.Written = append(e.Written, w.key)
		}
		for _, event := range c.events {
			if event.Class&e.Classes != 0 {
				e.Events = append(e.Events, event)
			}
		}
	}
}

// A key of a note consists of a reserved head with a tag of noteTag bytes, a random number, its
// index among the keys of the note, and a piece of the text. The text has the origin, the classes,
// and two words for each event: its class with its name, and its key. A word is written as a
// number, which is followed by the word itself the first time.
const (
	noteKind  = 'n'
	noteTag   = 3
	noteHead  = 4 + noteTag
	notePiece = noteHead + 8 + 2
	// emptyNoteBytes bounds a note without events.
	emptyNoteBytes = notePiece + 2*binary.MaxVarintLen64
	// A word for a key begins with one of these. Keys that the commit shows anyway are hashed.
	wholeKey, hashedKey = "k", "h"
)

// noteHeads has many tags, so that a note can stay on a shard of its transaction.
var noteHeads = func() (heads [900]string) {
	for i := range heads {
		heads[i] = encoding.Reserved(noteKind, strconv.Itoa(100+i))
	}
	return heads
}()

// ReservedAt returns a reserved key of a kind that belongs to a shard.
func (s *Store) ReservedAt(kind byte, shard uint32) string {
	head := noteHeads[max(0, slices.IndexFunc(noteHeads[:], func(head string) bool { return s.db.ShardOf(head) == shard }))]
	return encoding.Reserved(kind, head[noteHead-noteTag:])
}

// Note adds the note to a transaction whose commands have all run, if it needs one.
func (s *Store) Note(ctx context.Context, tx *client.Txn, e *Effects) error {
	// Without a note, the changes would count as "set" and "del" of an SDK program.
	needed := e.Origin != 0 || e.Classes&(GenericEvents|StringEvents) != 0
	switch {
	case len(e.Events) > 0:
		return s.noteNear(ctx, tx, e, e.Events[0].Key)
	case needed && len(e.Written) > 0:
		return s.noteNear(ctx, tx, e, e.Written[0])
	case needed && e.Flushed:
		return s.noteNear(ctx, tx, e, noteHeads[0])
	}
	return nil
}

// noteNear adds a note at the shard of a key.
func (s *Store) noteNear(ctx context.Context, tx *client.Txn, e *Effects, key string) error {
	head := s.ReservedAt(noteKind, s.db.ShardOf(key))
	salt := string(binary.BigEndian.AppendUint64(nil, rand.Uint64()))
	var index uint16
	for piece := range slices.Chunk(e.encode(salt), encoding.MaxKeyBytes-notePiece) {
		if err := tx.Delete(ctx, string(append(binary.BigEndian.AppendUint16([]byte(head+salt), index), piece...))); err != nil {
			return err
		}
		index++
	}
	return nil
}

func hashedWord(salt, key string) string {
	return string(binary.BigEndian.AppendUint64([]byte(hashedKey), xxhash.Sum64String(salt+key)))
}

func (e *Effects) encode(salt string) []byte {
	text := binary.AppendUvarint(binary.AppendUvarint(nil, e.Origin), uint64(e.Classes))
	if len(e.Events) == 0 {
		return text
	}
	words, written := map[string]int{}, map[string]bool{}
	for _, key := range e.Written {
		written[key] = true
	}
	for _, event := range e.Events {
		key := wholeKey + event.Key
		if len(event.Key) > 8 && written[event.Key] {
			key = hashedWord(salt, event.Key)
		}
		for _, word := range []string{string(rune(bits.TrailingZeros16(uint16(event.Class)))) + event.Name, key} {
			if index, known := words[word]; known {
				text = binary.AppendUvarint(text, uint64(index))
				continue
			}
			index := len(words)
			words[word] = index
			text = encoding.AppendText(binary.AppendUvarint(text, uint64(index)), word)
		}
	}
	return text
}

// noteText is the unread part of the text of a note.
type noteText struct {
	rest  encoding.Reader
	words []string
}

func (t *noteText) word() string {
	if index := t.rest.Number(); index < uint64(len(t.words)) {
		return t.words[index]
	}
	word := t.rest.Text()
	t.words = append(t.words, word)
	return word
}

// noteOf returns the text of the note among the changes of a commit.
func noteOf(changes []client.Change) (text noteText, salt string) {
	for i := range changes {
		if key := changes[i].Key; len(key) > notePiece && key[0] == 0 && key[1] == noteKind {
			text.rest, salt = append(text.rest, key[notePiece:]...), key[noteHead:noteHead+8]
		}
	}
	return text, salt
}

// OriginOf returns the [Effects.Origin] of a commit, or 0.
func OriginOf(changes []client.Change) uint64 {
	text, _ := noteOf(changes)
	return text.rest.Number()
}

// EventsOf returns the keyspace events of a commit. If its note has none to tell, they follow from
// its changes: it is an expiry, or comes from an SDK program.
func EventsOf(changes []client.Change) (events []Event) {
	text, salt := noteOf(changes)
	text.rest.Number() // the origin
	if classes := text.rest.Number(); classes == 0 {
		return plainEvents(changes)
	}
	hashed := map[string]string{}
	for i := range changes {
		if _, ok := encoding.Name(changes[i].Key); ok {
			hashed[hashedWord(salt, changes[i].Key)] = wholeKey + changes[i].Key
		}
	}
	for len(text.rest) > 0 {
		name, word := text.word(), text.word()
		if key, ok := strings.CutPrefix(cmp.Or(hashed[word], word), wholeKey); ok && name != "" {
			events = append(events, Event{1 << name[0], name[1:], key})
		}
	}
	return events
}

func plainEvents(changes []client.Change) (events []Event) {
	for i := range changes {
		change := &changes[i]
		switch _, ok := encoding.Name(change.Key); {
		case !ok:
		case change.Expired:
			events = append(events, Event{ExpiredEvents, "expired", change.Key})
		case change.Deleted:
			events = append(events, Event{GenericEvents, "del", change.Key})
		case encoding.TypeOf(change.Value) == encoding.String:
			events = append(events, Event{StringEvents, "set", change.Key})
		}
	}
	return events
}
