package replica_test

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/replica"
)

// packetBytes is the size above which a datagram of a host stands for a GSO batch.
const packetBytes = 1400

// hostGSOBatches is the part of a host that concerns GSO batches.
type hostGSOBatches struct {
	// large: the leader also sends a GSO batch in each iteration.
	large bool
	// Faults as those of host, for GSO batches only.
	deafToGSOBatches, muteToGSOBatches bool
	// The programs pass tests up, because they are joined with other packets, or arrive in pieces.
	joins, splitsTests bool

	kept []wire.Frame
	// gsoBatchTests and gsoBatchEntries count the tests that were GSO batches, and the broadcast
	// entries.
	gsoBatchTests, gsoBatchEntries int
}

func (*hostGSOBatches) GSOBatches(wire.Addr) bool { return true }

func (*hostGSOBatches) PathTo(wire.Addr, int) transport.Path {
	return transport.Path{Bytes: packetBytes}
}

func (h *hostGSOBatches) noteGSOBatch(f *wire.Frame) (gsoBatch bool) {
	if gsoBatch = f.Size() > packetBytes; gsoBatch && f.Op == 0 {
		h.gsoBatchTests++
	} else if gsoBatch && f.Flags&wire.FlagBroadcast != 0 {
		h.gsoBatchEntries++
	}
	return gsoBatch
}

func (*host) Acked(replica.Instant, wire.Frame) {}

func (k hostKernel) PassedUp() bool { return k.joins }

func (k hostKernel) LosesGSOBatches(o replica.Offloads, member wire.ReplicaID) {
	k.faults[o], k.everFailed = fmt.Sprint("trains lost with ", int(member)), true
}

func (k hostKernel) Drain(take func(wire.Frame)) {
	for _, f := range k.kept {
		take(f)
	}
	k.kept = nil
}

// gsoBatchRules has a check for each mutant. It gets a shard that has sent small entries for a
// second.
var gsoBatchRules = map[string]func(g *tested) (holds bool){
	"lost-trains-broadcast": func(g *tested) bool {
		g.hosts[0].large, g.hosts[2].deafToGSOBatches = true, true
		g.run(wire.Second)
		before := g.hosts[0].gsoBatchEntries
		g.run(wire.Second)
		if small, _ := g.inUse(); !small || g.hosts[0].gsoBatchEntries > before || g.faults() != "map[broadcast:trains lost with 2] map[] map[]" {
			return false
		}
		g.hosts[2].deafToGSOBatches = false
		g.run(wire.Second)
		return g.hosts[0].gsoBatchEntries > before && g.faults() == noFaults
	},
	"train-replies-untested": func(g *tested) bool {
		g.hosts[0].large, g.hosts[2].muteToGSOBatches = true, true
		g.run(wire.Second)
		before := g.hosts[2].ackedAt
		g.run(2 * wire.Second) // with a trial
		if g.hosts[2].ackedAt > before || g.faults() != "map[] map[] map[ack:trains lost with 0]" {
			return false
		}
		g.hosts[2].muteToGSOBatches = false
		g.run(3 * wire.Second)
		return g.hosts[2].ackedAt > before && g.faults() == noFaults
	},
	"void-test-missed": func(g *tested) bool {
		g.hosts[1].joins, g.hosts[2].splitsTests = true, true
		g.run(wire.Second)
		g.hosts[0].large = true
		g.run(wire.Second)
		return !g.hosts[1].everPaused && !g.hosts[2].everPaused
	},
	"trains-tested-for-ever": func(g *tested) bool {
		first := g.hosts[0].gsoBatchTests
		for _, g.hosts[0].large = range []bool{true, false} {
			g.run(wire.Second)
		}
		before := g.hosts[0].gsoBatchTests
		g.run(wire.Second)
		return first == 1 && before > first && g.hosts[0].gsoBatchTests == before
	},
}

func checkGSOBatches(t *testing.T, rule string) string {
	g := newTested(t, 0, 0)
	if g.run(wire.Second); gsoBatchRules[rule](g) {
		return ""
	}
	return "the rule does not hold; faults: " + g.faults()
}

func TestOffloadsAreTestedWithGSOBatches(t *testing.T) {
	for rule := range gsoBatchRules {
		if wrong := checkGSOBatches(t, rule); wrong != "" {
			t.Errorf("%s: %s", rule, wrong)
		}
	}
}
