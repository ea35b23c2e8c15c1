package wire

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"testing"

	"github.com/dchest/siphash"
)

func hashedFrame(t *testing.T, key Key, size int) []byte {
	if !CanHash() {
		t.Skip("this process takes no hashed frames")
	}
	f := Frame{Header: Header{Kind: KindAccept, Op: 7}, Body: bytes.Repeat([]byte{1}, size-HeaderSize)}
	raw, err := f.Append(nil)
	if err != nil {
		t.Fatal(err)
	}
	key.SealHashed(raw)
	return raw
}

// Other versions must compute the same, for more keys than are kept, too.
func TestTheMACOfAHashedFrame(t *testing.T) {
	for i := range uint64(2 * keptHashKeys) {
		key := Key{1, i}
		raw := hashedFrame(t, key, 30_000)
		got := binary.LittleEndian.Uint64(raw[offMAC:])
		clear(raw[offMAC:HeaderSize])
		derived := key.Derive("hash of bodies", 0).Bytes()
		block, _ := aes.NewCipher(derived[:])
		gcm, _ := cipher.NewGCM(block)
		input := gcm.Seal(bytes.Clone(raw[:HeaderSize]), make([]byte, 12), nil, raw[HeaderSize:])
		if want := siphash.Hash(1, i, input); got != want {
			t.Errorf("key %d: %x, want %x", i, got, want)
		}
	}
}

func TestEveryByteOfAHashedFrameIsCovered(t *testing.T) {
	key := Key{1, 2}
	raw := hashedFrame(t, key, HashedAbove+1)
	if _, _, _, err := Parse(raw); err != nil || !key.Verify(raw) || (Key{1, 3}).Verify(raw) {
		t.Fatalf("it is not valid under its key alone: %v", err)
	}
	for i := range raw {
		raw[i] ^= byte(FlagHashed)
		if key.Verify(raw) {
			t.Fatalf("byte %d can be changed", i)
		}
		raw[i] ^= byte(FlagHashed)
	}
}

func TestAnEncryptedFrameIsNeverHashed(t *testing.T) {
	raw := hashedFrame(t, Key{1, 2}, HashedAbove+1)
	raw[offFlags] |= byte(FlagEncrypted)
	if _, _, _, err := Parse(raw); !errors.Is(err, ErrReserved) {
		t.Error(err)
	}
}

// The input of SipHash for a hashed frame looks like a small frame with the flag.
func TestASmallFrameIsNeverHashed(t *testing.T) {
	if _, _, _, err := Parse(hashedFrame(t, Key{1, 2}, HashedAbove)); !errors.Is(err, ErrReserved) {
		t.Error(err)
	}
}
