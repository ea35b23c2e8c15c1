package paxos

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// testArchive has the entries that a host has applied. Every third request finds it still reading.
type testArchive struct {
	log      oplog
	requests int
	damaged  Op
}

func (h *host) beginArchive(room int) {
	l := &h.core.log
	h.archive = &testArchive{log: oplog{base: l.base}}
	h.archive.add(l.entries(nil, l.base, l.delivered))
	h.core.followers.archive = h.archive
	h.core.SetAbsenceRoom(room)
}

func (a *testArchive) add(entries []Entry) {
	for i := 0; a != nil && i < len(entries); i++ {
		a.log.own(bytes.Clone(entries[i].Body))
		a.log.kept += len(entries[i].Body)
	}
}

func (a *testArchive) Oldest(room int) Op {
	for l := &a.log; l.kept > room; {
		l.base, l.kept, l.bodies = l.base+1, l.kept-len(l.bodies[0]), l.bodies[1:]
	}
	return a.log.base
}

func (a *testArchive) Bytes(after Op) int {
	return a.log.kept * int(a.log.last()-after) / max(len(a.log.bodies), 1)
}

func (a *testArchive) Entries(_ ReplicaID, after, upTo Op) [][]byte {
	if after < a.damaged {
		a.Oldest(0)
	}
	if a.requests++; a.requests%3 == 1 || after < a.log.base {
		return nil
	}
	return a.log.between(after, upTo)
}

// archiveStories return what is wrong. Each is named after the mutant that it catches.
var archiveStories = map[string]func(*testing.T) string{
	"gap-ignores-archive":   returning{entries: 300}.play,
	"fetch-ignores-archive": returning{entries: 300, newLeader: true}.play,
	"far-behind-by-gaps":    returning{entries: 2500}.play,
	"extension-unbounded":   returning{entries: 2500}.play,
	"archive-never-shrinks": returning{entries: 300, damaged: true}.play,
	"far-behind-leads":      farBehindCandidate,
	"passes-to-anyone":      passToBest,
	"overtaken-copy-stays":  overtakenCopy,
	"unrecorded-archive":    unrecordedArchive,
	"archive-adds-no-room":  func(t *testing.T) string { return withArchive(t, usualCase, stateBytes).catchesUp(99) },
	"slowdown-unbounded":    outrunReceiver,
	"outrun-untold":         outrunReceiver,
	"stride-stays-short":    growingBursts,
	"stride-stays-long":     growingBursts,
}

func TestSlowArchive(t *testing.T) {
	for name, story := range archiveStories {
		t.Run(name, func(t *testing.T) {
			if wrong := story(t); wrong != "" {
				t.Error(wrong)
			}
		})
	}
}

// returning describes a follower that has missed far more entries than logs have in memory.
type returning struct {
	entries            int
	newLeader, damaged bool
}

const missedEntryBytes = 3000

func (r returning) leave(t *testing.T) *distant {
	d := newDistant(t, 2, 2, func(g *group) { g.limits.KeepBytes, g.limits.PinBytes = 16<<10, 1 })
	d.run(100, nil)
	for _, h := range d.hosts[:2] {
		h.beginArchive(1 << 30)
	}
	d.drop = func(p packet) bool { return p.to == 2 || p.from == 2 }
	d.run(r.entries, func(int) { d.put(missedEntryBytes) })
	if d.run(600, nil); r.damaged {
		d.hosts[0].archive.damaged = 100
	}
	if r.newLeader {
		d.hosts[0].core.agenda.open()
		d.hosts[0].core.leaveView(1)
		d.run(100, nil)
	}
	return d
}

func (r returning) play(t *testing.T) string {
	d := r.leave(t)
	frames, received, aside, c := 0, 0, 0, d.hosts[2].core
	d.drop = func(p packet) bool {
		if p.to == 2 && len(p.frame.Body) > missedEntryBytes {
			frames, received, aside = frames+1, received+len(p.frame.Body), max(aside, c.xfer.bytes)
		}
		return false
	}
	d.run(1500, nil)
	if copied := d.auditor.images > 0; copied != r.damaged || c.log.last() != d.serving().core.log.last() ||
		received > r.entries*missedEntryBytes*3/2 || frames > 1500 || aside > extendBytes+2*maxStride {
		return fmt.Sprintf("a snapshot: %v; %d bytes in %d frames, %d at once; %+v", copied, received, frames, aside, c.State())
	}
	return ""
}

// farBehindCandidate begins the view of a member that has missed much.
func farBehindCandidate(t *testing.T) string {
	d := returning{entries: 1500}.leave(t)
	d.drop = nil
	d.hosts[0].core.agenda.open()
	d.hosts[0].core.leaveView(2)
	if d.run(30, nil); d.serving() != d.hosts[0] {
		return "nobody serves, or the member that is behind"
	}
	return ""
}

// passToBest begins the view of a member that has missed much, while the one after it is down.
func passToBest(t *testing.T) string {
	d := returning{entries: 1500}.leave(t)
	d.drop = func(p packet) bool { return p.to == 0 || p.from == 0 }
	d.hosts[1].core.agenda.open()
	d.hosts[1].core.leaveView(2)
	if d.run(30, nil); d.hosts[1].core.promised != 4 {
		return fmt.Sprint("the best voter waits in view ", d.hosts[1].core.promised)
	}
	return ""
}

// overtakenCopy lets a follower fetch entries that its log has, and that the leader has dropped.
func overtakenCopy(t *testing.T) string {
	d := newDistant(t, 2, 2, func(g *group) { g.limits.KeepBytes = 16 << 10 })
	d.run(100, nil)
	d.drop = func(p packet) bool { return p.frame.Kind == wire.KindFetch }
	d.hosts[2].core.startTransfer(Extend, 0, 0, 50)
	d.run(100, func(int) { d.put(missedEntryBytes) })
	d.drop = func(packet) bool { return false }
	if d.run(3000, nil); d.auditor.images > 0 {
		return "a follower that is in step gets a snapshot"
	}
	return ""
}

func unrecordedArchive(t *testing.T) string {
	c := returning{entries: 100}.leave(t).hosts[1].core
	before := c.State()
	c.status = Recovering
	if c.Ready(); before.Oldest == before.Base || c.State().Oldest != before.Base {
		return fmt.Sprintf("%+v, and then %+v", before, c.State())
	}
	return ""
}

// withArchive is [newCatchingUp] for a leader that has an archive, and knows its usual rate.
func withArchive(t *testing.T, c catchUpCase, room int) *catchingUp {
	u := newCatchingUp(t, c)
	u.drop = func(p packet) bool { return p.to == 2 || p.from == 2 }
	u.pass(2000)
	u.serving().beginArchive(room)
	u.drop, u.taken = u.overflows, 0
	return u
}

// outrunReceiver would need the leader to slow down to a twentieth. It catches up once the load has
// fallen.
func outrunReceiver(t *testing.T) string {
	u := withArchive(t, catchUpCase{load: 4000, value: 4000, speed: 1500}, 2*pinBytes)
	leader := u.serving().core
	for range 6 {
		if got := u.pass(500); got < 100/maxSlowdown-2 || !leader.Presence().Outrun {
			return fmt.Sprintf("%d %% of the load, reported: %v", got, leader.Presence().Outrun)
		}
	}
	u.catchUpCase.load = 40
	if u.pass(15_000); !u.inStep() || leader.Presence().Outrun {
		return fmt.Sprintf("in step: %v, reported: %v", u.inStep(), leader.Presence().Outrun)
	}
	return ""
}

// growingBursts copies a snapshot from an idle leader, on a network that then becomes slow.
func growingBursts(t *testing.T) string {
	c := newDistant(t, 2, 2, func(*group) {}).hosts[0].core
	f, bytes, long := Fetch{At: 1}, 0, false
	for range 30 {
		f.Offset += uint64(bytes)
		bytes, long = c.followers.snapshotBurst(c.now, 1, &f, &c.log)
		c.followers.sentSnapshot(c.now, 1, &SnapshotPiece{Op: 1}, f.Offset, bytes, long, &c.log)
	}
	for range 6 {
		c.now, f.Offset = c.now.Add(50*wire.Millisecond), f.Offset+uint64(bytes)
		_, long = c.followers.snapshotBurst(c.now, 1, &f, &c.log)
	}
	if bytes < maxStride || long {
		return fmt.Sprintf("bursts grow to %d bytes; long on a slow network: %v", bytes, long)
	}
	return ""
}

// Earlier versions encode and decode entries by reflection.
func TestEntriesKeepTheirEncoding(t *testing.T) {
	for _, e := range []Entries{{Purpose: Learn}, {Extend, [][]byte{{1}, make([]byte, 70_000)}, 31}} {
		var byOld, byNew Entries
		oldErr := wire.DecodeValue(entriesBody.Append(nil, &e), &byOld)
		newErr := entriesBody.Decode(wire.AppendValue(nil, &e), &byNew)
		if want := fmt.Sprint(e); oldErr != nil || newErr != nil || fmt.Sprint(byOld) != want || fmt.Sprint(byNew) != want {
			t.Errorf("%d entries: %v, %v", len(e.Bodies), oldErr, newErr)
		}
	}
}
