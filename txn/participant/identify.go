package participant

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// Identify returns the ID of the transaction that a command executes or votes on, without decoding
// the rest. It returns false for other commands.
func Identify(command []byte) (id txn.ID, ok bool) {
	if len(command) == 0 || wire.Kind(command[0]) != wire.KindSubmit && wire.Kind(command[0]) != wire.KindPrepare {
		return id, false
	}
	ok = wire.DecodeHead(command[1:], func(d *wire.Decoder) { // in both messages the ID comes first
		if d.Struct() > 0 {
			txn.DecodeID(d, &id)
		}
	})
	return id, ok
}
