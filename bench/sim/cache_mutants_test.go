//go:build mutants

package sim

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/replica"
)

// withReaders runs a focus in which kernels answer the reads of a few keys.
func withReaders(f focus) func(int64) error {
	more := f.plan
	f.plan = func(p *Plan) {
		p.Readers, p.Registers, p.Early, p.Lease, p.Journal, p.AwaitSync = 4, 2, true, 0, true, false
		p.Kernel = KernelPlan{Offloads: replica.OffloadRead, Log: 32, Rivals: calmRivals}
		if more != nil {
			more(p)
		}
	}
	return f.run
}

// Seeds miss entries-survive-term, entries-survive-silence and entries-survive-members, because the
// replica also ends the entries when it arms its offload. They miss entries-survive-shard-users,
// because the node's table changes with that of the shard. The tests of package leader find these.
func TestMutantsOfTheReadCache(t *testing.T) {
	leases := func(p *Plan) { p.Lease = 80 * wire.Millisecond }
	rushes := func(s *simulation) { s.rushes = &rushes{s: s, kind: 1} }
	catch(t, "entry-survives-write entry-survives-early-reply entry-survives-lock entry-added-while-promised entry-for-absent-key",
		withReaders(focus{shards: 2, workloads: "registers cells", faults: "clock jump"}))
	catch(t, "entry-added-while-unsure", withReaders(focus{shards: 2, workloads: "registers hot", faults: "disks hang", adapt: rushes}))
	catch(t, "entries-survive-shift", withReaders(focus{shards: 1, workloads: "registers", faults: "clock jump"}))
	catch(t, "entries-survive-move", withReaders(focus{mode: Mode{Moves: true}, shards: 2, workloads: "registers", faults: "clock jump"}))
	catch(t, "kernel-without-deadline read-ignores-deadline", withReaders(focus{shards: 2, workloads: "registers", faults: "pause isolate"}))
	catch(t, "read-ignores-lease head-always-asks", withReaders(focus{shards: 2, workloads: "registers", faults: "pause isolate", plan: leases}))
	catch(t, "hit-unconfirmed read-ignores-end", withReaders(focus{shards: 1, workloads: "registers", faults: "depose"}))
	catch(t, "entries-survive-node-users read-ignores-credential tag-is-not-masked answer-is-not-masked",
		withReaders(focus{mode: Mode{Access: true}, shards: 3, workloads: "registers", faults: "pause"}))
}
