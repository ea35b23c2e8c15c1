package seal

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/anodekv/anode/internal/wire"
)

// keptKeys bounds the keys that a Cipher keeps for sending, and those for receiving. Each takes
// about 1 KiB.
const keptKeys = 4096

// Errors of a [Cipher].
var (
	// ErrKey says that a frame is not authentic under any key of this process, or that the process
	// lacks the key to encrypt it.
	ErrKey = errors.New("seal: no key for this frame")
	// ErrForged says that a stored proposal has the right MAC and does not decrypt. So its sender
	// has the keys of the ticket, and is dishonest.
	ErrForged = errors.New("seal: a frame with a valid MAC does not decrypt")
)

// Cipher encrypts and decrypts frames. One goroutine owns it. The nil Cipher sends in plaintext,
// and decrypts nothing.
type Cipher struct {
	keys  *Keys
	salts io.Reader

	senders    map[channel]*Sender
	lastSender *Sender
	// The frame keys that have decrypted a frame. Clients cannot displace those of nodes.
	ofNodes, ofTickets map[keyName]cipher.AEAD
	lastName           keyName
	lastKey            cipher.AEAD
}

// NewCipher returns a Cipher, or nil for the nil Keys. salts is nil for crypto/rand. Two Ciphers
// with the same salts reveal their data.
func NewCipher(keys *Keys, salts io.Reader) *Cipher {
	if keys == nil {
		return nil
	}
	if salts == nil {
		salts = rand.Reader
	}
	return &Cipher{keys: keys, salts: salts, senders: map[channel]*Sender{},
		ofNodes: map[keyName]cipher.AEAD{}, ofTickets: map[keyName]cipher.AEAD{}}
}

// Keys returns the argument of [NewCipher].
func (c *Cipher) Keys() *Keys {
	if c == nil {
		return nil
	}
	return c.keys
}

// Usable returns an error if this process cannot encrypt frames.
func Usable() error {
	if _, err := cipher.NewGCM(must(aes.NewCipher(make([]byte, secretBytes)))); err != nil {
		return fmt.Errorf("frames cannot be encrypted: %w: run without GODEBUG=fips140=only", err)
	}
	return nil
}

// channel stands for the requests under a ticket, for its replies, or for the frames between nodes.
type channel struct {
	ticket  wire.Ticket
	replies bool
}

// keyName identifies a frame key.
type keyName struct {
	channel
	salt [saltBytes]byte
}

// frameKey derives a frame key from the login key of its ticket, or from a node key.
func (k *Keys) frameKey(base *secret, name keyName) (cipher.AEAD, error) {
	context := wire.AppendBool(wire.AppendBool(nil, name.replies), k.bootstrapped)
	context = append(binary.LittleEndian.AppendUint64(context, k.bootstrap), name.salt[:]...)
	return cipher.NewGCM(must(aes.NewCipher(base.expand("frames", context, secretBytes))))
}

// keep adds an entry to a cache. If that is full, any other entry makes room.
func keep[K comparable, V any](cache map[K]V, key K, value V) {
	if len(cache) >= keptKeys {
		for other := range cache {
			delete(cache, other)
			break
		}
	}
	cache[key] = value
}
