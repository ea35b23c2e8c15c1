package server

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

func TestEncryptedBatchesFitADatagram(t *testing.T) {
	for _, c := range []struct {
		mode      wire.Encryption
		set, want int
	}{
		{wire.EncryptionOff, 0, 1336},
		{wire.EncryptionOn, 0, 1304},
		{wire.EncryptionOn, 1336, 1304},
		{wire.EncryptionOn, 500, 500},
		{wire.EncryptionOn, 9000, 9000}, // it did not fit in plaintext either
	} {
		cfg := Config{Encryption: c.mode, DatagramBytes: 1400}
		cfg.Limits.BatchBytes = c.set
		if cfg.sizes(wire.Addr{}); cfg.Limits.BatchBytes != c.want {
			t.Errorf("%+v: batches of %d bytes", c, cfg.Limits.BatchBytes)
		}
	}
}
