//go:build !race

package transport

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
)

// decrypting is a Sender that decrypts at once.
type decrypting struct {
	cipher *seal.Cipher
	frames int
}

func (d *decrypting) Send(batch []Datagram) error {
	for i := range batch {
		EachWith(batch[i].Data, bothKeys, d.cipher, func(wire.Frame) { d.frames++ })
	}
	return nil
}

func TestEncryptionDoesNotAllocate(t *testing.T) {
	user := loggedIn(7)
	node, client := encrypting(nodeSecrets), encrypting(user)
	atNode, atClient := &decrypting{cipher: seal.NewCipher(nodeSecrets, nil)}, &decrypting{cipher: seal.NewCipher(user, nil)}
	body := make([]byte, 30_000)
	round := func(o *Outbox, to Sender, kinds ...wire.Kind) {
		for _, kind := range kinds {
			for _, size := range [...]int{100, len(body)} {
				f := wire.Frame{Header: wire.Header{Kind: kind}, Body: body[:size], Ticket: user.Ticket()}
				_ = o.Put(red, &f, replicaKey)
			}
		}
		_ = o.Flush(to)
	}
	const runs = 100
	n := testing.AllocsPerRun(runs-1, func() {
		round(client, atNode, wire.KindRead, wire.KindPropose)
		round(node, atNode, wire.KindAccept)
		round(node, atClient, wire.KindReadReply, wire.KindNoted)
	})
	if n != 0 || atNode.frames+atClient.frames != 10*runs {
		t.Errorf("%v allocations per round, %d and %d frames", n, atNode.frames, atClient.frames)
	}
}
