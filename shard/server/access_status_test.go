package server

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// A Redis server takes the first answer, also from a node that has published no status yet.
func TestAStartingNodeSaysThatItRequiresEncryption(t *testing.T) {
	n := newNode(Config{Encryption: wire.EncryptionRequired}, nil)
	if got := n.status.latest().Encryption; got != "required" {
		t.Errorf("the encryption is %q", got)
	}
}
