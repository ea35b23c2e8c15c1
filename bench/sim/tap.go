package sim

import (
	"bytes"

	"github.com/cespare/xxhash/v2"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/readcache"
	"github.com/anodekv/anode/internal/wire/seal"
)

// Situations of the tap.
const (
	encryptedFrame = "encrypted frame"
	encryptedAgain = "frame encrypted by a replica whose disk is empty or has gone back"
	clearFrame     = "frame in clear during a change of the encryption mode"
)

// tap reads all that processes send in a run with access control. It checks that
//
//   - a salt and a counter, which determine frame key and nonce, stand for one ciphertext;
//   - a body is in plaintext only if its node's encryption is off, or its client has not logged in;
//   - no encrypted frame shows the marked key;
//   - two reads for a kernel have no equal tags, and two of its answers no equal parts.
type tap struct {
	c *cluster
	// nonces has a hash of each ciphertext. A frame for several nodes is encrypted once.
	nonces map[nonce]uint64
	// clear has the clients that have worked without a login.
	clear map[wire.Addr]bool
	// tags has the nonce of each masked tag, and words the parts of all masked answers.
	tags  map[readcache.Tag]uint64
	words map[uint64]bool
}

type nonce struct {
	salt    [12]byte
	counter uint32
}

// marked is in the keys of trespasses and in user records, so it is in requests, replies, entries
// and snapshots.
const marked = "x-marked-"

func (t *tap) inspect(from *port, to wire.Addr, data []byte) {
	c := t.c
	for len(data) > 0 {
		f, _, rest, err := wire.Parse(data)
		if err != nil {
			c.w.fail("%v sends an invalid frame: %v", from.addr, err)
			return
		}
		data = rest
		e, encrypted := seal.EnvelopeOf(&f)
		if f.Flags&wire.FlagEncrypted != 0 && (f.Kind == wire.KindCachedRead || f.Kind == wire.KindCachedReply) {
			t.inspectMasks(from, &f)
		}
		switch {
		case encrypted && bytes.Contains(f.Body, []byte(marked)):
			c.w.fail("%v sends an encrypted %v that shows %q", from.addr, f.Kind, marked)
		case encrypted && f.Kind != wire.KindNoted && f.Kind != wire.KindConfirm && f.Kind != wire.KindConfirmed && f.Kind != wire.KindCachedReply: // which have only a MAC
			n, sum := nonce{e.Salt, e.Counter}, xxhash.Sum64(f.Body)
			if first, used := t.nonces[n]; used && first != sum {
				c.w.fail("%v uses the salt %x and the counter %d a second time, for a %v", from.addr, e.Salt, e.Counter, f.Kind)
			}
			t.nonces[n] = sum
			if c.situations[encryptedFrame]++; f.Kind.FromReplica() && !f.Kind.AcrossShards() && c.hosts[from.host].seats[f.Shard].lost {
				c.situations[encryptedAgain]++
			}
		case encrypted, len(f.Body) == 0:
		case t.clear[from.addr], t.clear[to], f.Kind.FromReplica() && c.hosts[from.host].setting.mode == wire.EncryptionOff:
			if c.access.step > 0 {
				c.situations[clearFrame]++
			}
		default:
			c.w.fail("%v sends a %v of %d bytes in clear to %v", from.addr, f.Kind, len(f.Body), to)
		}
	}
}
