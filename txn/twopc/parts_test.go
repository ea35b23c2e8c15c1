package twopc

import (
	"bytes"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// A transaction that is not merged pays nothing for parts, and a merged one only adds a field.
func TestPartsAreEncodedOnlyIfThereAreSome(t *testing.T) {
	work := txn.Work{Writes: []txn.Write{{Key: []byte("a")}, {Key: []byte("b")}}}
	for name, c := range map[string]struct {
		fields byte
		encode func(txn.Parts) []byte
	}{
		"Submit":  {7, func(p txn.Parts) []byte { return txn.SubmitBody.Append(nil, &txn.Submit{Work: work, Parts: p}) }},
		"Prepare": {8, func(p txn.Parts) []byte { return PrepareBody.Append(nil, &Prepare{Work: work, Parts: p}) }},
	} {
		const array = 0x90
		alone, parts := c.encode(nil), txn.Parts{0, 3}
		if alone[0] != array+c.fields || !bytes.Equal(c.encode(txn.Parts{}), alone) {
			t.Errorf("%s without parts: %x", name, alone)
		}
		want := wire.AppendBytes(append([]byte{alone[0] + 1}, alone[1:]...), parts)
		if got := c.encode(parts); !bytes.Equal(got, want) {
			t.Errorf("%s with parts: %x, want %x", name, got, want)
		}
	}
}
