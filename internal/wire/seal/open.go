package seal

import (
	"bytes"
	"crypto/cipher"

	"github.com/anodekv/anode/internal/wire"
)

// Open authenticates and decrypts a frame with [wire.FlagEncrypted]. f and raw are results of
// [wire.Parse]. Afterwards f is the frame as its sender has made it, with its ticket. The body
// replaces the ciphertext in raw; a failure destroys the ciphertext, too. The tag of a CachedRead
// stays masked, because only the kernel uses it.
func (c *Cipher) Open(f *wire.Frame, raw []byte) bool {
	if c == nil || signed(f.Kind) {
		return c.Keys().Verify(f, raw)
	}
	e, ok := EnvelopeOf(f)
	if !ok {
		return false
	}
	head := clearBytes(f.Kind)
	at := wire.HeaderSize + head + overhead(f.Kind) - tagBytes
	setFlags(raw, f.Flags&^wire.FlagBroadcast)
	setMAC(raw, 0)
	ok = c.decrypt(keyName{channel{e.Ticket, f.Kind.ToClient()}, e.Salt}, raw, at)
	setFlags(raw, f.Flags)
	setMAC(raw, f.MAC)
	if !ok {
		return false
	}
	copy(raw[at-head:], f.Body[:head])
	end := len(raw) - tagBytes
	f.Body, f.Ticket, f.Flags = raw[at-head:end:end], e.Ticket, f.Flags&^wire.FlagEncrypted
	return true
}

// decrypt decrypts raw[at:] in place.
func (c *Cipher) decrypt(name keyName, raw []byte, at int) bool {
	key, cache := c.lastKey, c.ofTickets
	if name.ticket.Plaintext() {
		cache = c.ofNodes
	}
	if key == nil || name != c.lastName {
		key = cache[name]
	}
	if key == nil {
		if key = c.tryKeys(name, raw, at); key == nil {
			return false
		}
		keep(cache, name, key)
	} else if !decryptWith(key, raw, at) {
		return false
	}
	c.lastName, c.lastKey = name, key
	return true
}

func decryptWith(key cipher.AEAD, raw []byte, at int) bool {
	_, err := key.Open(raw[at:at], raw[at-nonceBytes:at], raw[at:], raw[:at])
	return err == nil
}

// tryKeys decrypts a frame whose key is not in the cache, and returns the key or nil.
func (c *Cipher) tryKeys(name keyName, raw []byte, at int) cipher.AEAD {
	bases := c.keys.nodes
	if !name.ticket.Plaintext() {
		l, ok := c.keys.login(name.ticket)
		if !ok {
			return nil
		}
		bases = []secret{l.key}
	}
	for i := range bases {
		var saved []byte
		if i+1 < len(bases) {
			saved = bytes.Clone(raw)
		}
		if key, err := c.keys.frameKey(&bases[i], name); err == nil && decryptWith(key, raw, at) {
			return key
		}
		copy(raw, saved)
	}
	return nil
}

// OpenStored is like [Cipher.Open] for a frame that the kernel has stored, and leaves that
// unchanged. It overwrites *memory, into which the body points. A frame in plaintext is returned as
// it is. The error is [ErrKey] or [ErrForged].
func (c *Cipher) OpenStored(stored wire.Frame, memory *[]byte) (wire.Frame, error) {
	if stored.Flags&wire.FlagEncrypted == 0 {
		return stored, nil
	}
	load := func() (f wire.Frame, raw []byte) {
		raw = append(stored.AppendHeader((*memory)[:0]), stored.Body...)
		setMAC(raw, stored.MAC)
		*memory = raw
		return wire.Frame{Header: stored.Header, Body: raw[wire.HeaderSize:]}, raw
	}
	if f, raw := load(); c.Open(&f, raw) {
		return f, nil
	}
	f, raw := load()
	if f.Kind == wire.KindPropose && len(f.Body) >= proposalHead+ticketBytes {
		if note, ok := c.Keys().noteKey(parseTicket(f.Body[proposalHead:])); ok && note.Verify(raw) {
			return wire.Frame{}, ErrForged
		}
	}
	return wire.Frame{}, ErrKey
}

// Verify is [Cipher.Open] for the results of [AppendSigned].
func (k *Keys) Verify(f *wire.Frame, raw []byte) bool {
	e, ok := EnvelopeOf(f)
	if !ok || !signed(f.Kind) {
		return false
	}
	note, ok := k.noteKey(e.Ticket)
	if !ok || !note.Verify(raw) {
		return false
	}
	f.Body, f.Ticket, f.Flags = f.Body[:len(f.Body)-ticketBytes], e.Ticket, f.Flags&^wire.FlagEncrypted
	if f.Kind == wire.KindCachedReply {
		MaskAnswer(note, f.Body)
	}
	return true
}

// Sign encodes a frame of a handshake under a ticket. It returns nil if that has no key here.
func (k *Keys) Sign(f *wire.Frame, t wire.Ticket) []byte {
	note, ok := k.noteKey(t)
	if !ok {
		return nil
	}
	return AppendSigned(nil, f, t, note)
}
