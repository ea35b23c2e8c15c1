package offload

import (
	"cmp"

	"github.com/anodekv/anode/bpf"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
)

// CheckPins reports why the kernel cannot keep entries below a directory, or nil. It creates the
// directory.
func CheckPins(dir string) error { return bpf.CheckPins(dir) }

// ReadStored returns the proposals, and the entries that follow an op in a view, that only the
// kernel has stored for a replica, in this process or in an earlier one. From then on the kernel
// acknowledges nothing. The number comes from replica.Journal.SetPinned. add gets each frame as it
// came, and must neither change nor keep it.
func ReadStored(dir string, number uint64, view wire.View, last wire.Op, add func(*paxos.JournalRecords, wire.Frame) error) (*paxos.JournalRecords, error) {
	r := &paxos.JournalRecords{}
	var failed error
	err := bpf.ReadPinned(dir, number, view, last, func(f wire.Frame) {
		if failed == nil {
			failed = add(r, f)
		}
	})
	return r, cmp.Or(err, failed)
}
