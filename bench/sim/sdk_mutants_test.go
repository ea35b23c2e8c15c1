//go:build mutants

package sim

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// The checks notice mistakes of the SDK. Seeds miss these, which its scenarios detect:
//
//   - moment-without-locks, unlocked-key-trusted, unlocked-range-trusted, unlocked-key-may-be-new:
//     while a timestamp is being chosen, one client must write at a shard that has voted, and then
//     another at one that has not. The attempt at that timestamp must read both, and commit.
//   - past-absence-is-recent, past-range-is-recent: a range or an absent key must change between a
//     locked snapshot and its read, and nothing else until the commit. The history shows that only
//     if the attempt cannot have taken place at its timestamp.
//   - read-outlasts-move: a key must change and move between its read and the commit, and the
//     position from the source must pass at the target.
//   - range-outlasts-move, scan-keeps-its-shards: a scanned range must move before the commit or
//     between two pages, and differ only at its new owner.
func TestMutantsOfTheSDK(t *testing.T) {
	catch(t, "held-write-unvalidated moment-at-any-shard keys-show-any-moment pages-show-any-moment "+
		"unvalidated-error-escapes outdated-panic-escapes", unobserved(wandering).run)
	catch(t, "reads-untested pages-untested", wandering.run)
	catch(t, "second-page-is-consistent scan-forgets-reads update-ends-with-scan", unobserved(paging).run)
	catch(t, "changes-unvalidated", unobserved(focus{shards: 3, workloads: "bank lists", faults: "clock jump"}).run)
	catch(t, "moved-scan-commits", unobserved(moving).run)
	catch(t, "snapshot-skips-source", recalling.run)
	catch(t, "guard-trusts-context doubt-unnoticed", locking.run)
	catch(t, "follow-keeps-versions", followThenOverwrite)
}

// unobserved leaves the reads to the last validation. Interim ones would hide its mistakes.
func unobserved(f focus) focus {
	adapt := f.adapt
	f.adapt = func(s *simulation) {
		s.unobserved = true
		if adapt != nil {
			adapt(s)
		}
	}
	return f
}

func fill(s *simulation) { s.clients[1].do(s.clients[1].fillSet, s.clients[1].rest) }

func cutOffOwners(s *simulation) {
	s.nemesis.mix = []fault{{"isolate", func(n *nemesis) func() {
		if !s.owner.live() {
			return nil
		}
		n.c.net.isolate(map[int]bool{s.owner.process.program.port.host: true}, n.hosts, true, true)
		return n.c.net.heal
	}}}
}

func moveQuickly(p *Plan) {
	p.MoveBytes, p.LoadBytes = 1<<30, 1<<20
	p.Retention, p.Garbage = wire.Second, 4<<20
}

// scanAcrossMoves has a fast network and few writes, so that a range can outlast a move unchanged.
func scanAcrossMoves(s *simulation) {
	s.nemesis.cut.Without = []string{"crash", "wipe", "clock jump", longSilence}
	s.c.net.loss, s.c.net.late = 0, 0
	s.c.net.jitter /= 10
	s.lull = 40 * wire.Millisecond
	fill(s)
}

var (
	recalling = focus{mode: Mode{Moves: true}, shards: 2, workloads: "sets", faults: "clock jump", plan: moveQuickly}
	wandering = focus{shards: 3, workloads: "wander", faults: "clock jump"}
	paging    = focus{shards: 1, workloads: "wander sets", faults: "clock jump", adapt: fill}
	moving    = focus{mode: Mode{Moves: true}, shards: 2, workloads: "wander", faults: "clock jump", plan: moveQuickly, adapt: scanAcrossMoves}
	locking   = focus{shards: 2, workloads: "locks", adapt: cutOffOwners}
)
