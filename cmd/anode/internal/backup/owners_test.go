package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/opendir"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/move"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
	"github.com/anodekv/anode/txn/twopc"
)

// resharding is a world that begins with two shards, and plays their leaders in moves of slots.
type resharding struct {
	*handover
	// steps has the time of each command about slots.
	steps []txn.Timestamp
}

const oneSegment = 4 << 20

func newResharding(t *testing.T) *resharding {
	return &resharding{handover: newMove(t, t.TempDir(), oneSegment)}
}

// announce tells the nodes of the next shard.
func (r *resharding) announce(node string) {
	r.known.AddAddition(metadata.Addition{ID: wire.ShardID(len(r.shards)), Members: []string{node}})
	r.publish()
}

// command logs a command, and then an empty entry, by which the journal knows that it is chosen.
func (r *resharding) command(id int, kind wire.Kind, body []byte) {
	m := r.shards[id]
	m.add(kind, body, func(participant.Result) {})
	r.log(m)
	r.steps = append(r.steps, m.state.Clock())
	r.log(m)
	r.known.AddSlots(m.state.Ownership().Entry(wire.ShardID(id)))
	r.publish()
}

func (r *resharding) moveStep(id int, step move.Step) {
	step.Attempt = r.shards[id].state.Ownership().Out.Attempt
	r.command(id, wire.KindMove, move.StepBody.Append(nil, &step))
}

// load sends the target what the source has of some keys. After the release it is the last batch.
func (r *resharding) load(from int, keys []move.Key) {
	source := r.shards[from].state
	out := source.Ownership().Out
	m := move.Load{Source: wire.ShardID(from), Target: out.Target, Move: out.Number, Attempt: out.Attempt, Slots: out.Slots,
		Number: r.shards[out.Target].state.Ownership().In.Batches, Time: source.Clock(), Keys: keys}
	if out.Released != 0 {
		m.Last, m.Released, m.Time = true, out.Released, out.Time
	}
	r.command(int(out.Target), wire.KindLoad, move.LoadBody.Append(nil, &m))
}

// release copies slots while transactions run, and lets them go.
func (r *resharding) release(from, to int, set slots.Set) {
	source := r.shards[from].state
	r.moveStep(from, move.Step{Action: move.Offer, Target: wire.ShardID(to), Slots: set})
	var c move.Copy
	r.load(from, c.Batch(source.Store(), set, 1<<20))
	r.steps = append(r.steps, r.work())
	for _, x := range r.truth {
		for _, w := range x.writes {
			if set.HasKey(w.Key) {
				c.Note([]move.Written{{Key: string(w.Key)}})
			}
		}
	}
	r.load(from, c.Batch(source.Store(), set, 1<<20))
	r.moveStep(from, move.Step{Action: move.Release, Op: source.Applied(), Batches: 2, Users: source.Users().Digest()})
	if !source.Ownership().Released().Equal(set) {
		r.t.Fatal("the release has failed")
	}
	r.steps = append(r.steps, r.work())
	r.command(to, wire.KindAdvance, twopc.AdvanceBody.Append(nil, &twopc.Advance{}))
}

// take makes the target the owner, and returns a time by which it has had writes.
func (r *resharding) take(from int) txn.Timestamp {
	r.load(from, nil)
	at := r.work()
	r.steps = append(r.steps, at)
	return at
}

func (r *resharding) finish(from int) {
	target := r.shards[r.shards[from].state.Ownership().Out.Target].state
	r.moveStep(from, move.Step{Action: move.Finish, Op: target.Applied(), Time: target.Clock()})
	r.command(from, wire.KindPurge, move.PurgeBody.Append(nil, &move.Purge{Through: target.Clock()}))
}

func (r *resharding) move(from, to int, set slots.Set) {
	r.release(from, to, set)
	r.take(from)
	r.finish(from)
}

// end restores the end of the backup, and returns its time.
func (r *resharding) end() (txn.Timestamp, error) {
	a, err := Open(r.into)
	if err != nil {
		return 0, err
	}
	path := r.dumpPath()
	s, err := dumpTo(a, time.Time{}, path)
	if err == nil && !maps.Equal(read(r.t, path), r.at(txn.Timestamp(s.Time))) {
		err = errors.New("the end of the backup has other keys")
	}
	return txn.Timestamp(s.Time), err
}

var quarter = slots.Between(0, topology.Slots/4)

// growsAndShrinks follows a cluster that gets a shard, whose clock differs, and loses another one.
// Some slots move on before their first move is finished, and later return.
func growsAndShrinks(t *testing.T, skew txn.Timestamp) string {
	r := newResharding(t)
	r.steps = append(r.steps, r.work())
	b := r.begin(&r.node)
	r.announce("a")
	if err := b.Update(context.Background()); err != nil {
		return fmt.Sprint("before the new shard has a journal: ", err)
	}
	r.addMember(skew, oneSegment)
	r.release(0, 2, quarter)
	r.take(0)
	r.release(2, 1, quarter)
	r.must(b.Update(context.Background()))
	r.checkpoint(r.shards[2])
	r.take(2)
	r.finish(2)
	r.finish(0)
	r.move(1, 2, slots.Between(topology.Slots/2, topology.Slots))
	r.move(1, 0, quarter)
	r.sync()
	r.shards[1].Abandon()
	removed := r.known.SlotsOf(1)
	removed.Version, removed.Removed = removed.Version+1, true
	r.known.AddSlots(removed)
	r.publish()
	r.must(journal.Discard(server.JournalDir(r.node.DataDir, 1)))
	last := r.work()
	r.must(b.Update(context.Background()))
	for _, step := range r.steps {
		if err := errors.Join(r.restore(step-1), r.restore(step)); err != nil {
			return err.Error()
		}
	}
	if got := report(t, b); len(got.Times) != 1 || got.Times[0].From.After(timeOf(r.steps[0])) || got.Times.end() < last || got.Of != 2 {
		return fmt.Sprintf("the backup has %d shards, and %v", got.Of, got.Times)
	}
	r.must(drop(b, last))
	if left := opendir.Glob(shardDir(b.dir, 1), "*"); len(left) > 0 {
		return fmt.Sprint(left, " is not needed, and stays")
	}
	if end, err := r.end(); err != nil || end < last {
		return fmt.Sprintf("without the removed shard the backup ends at %v: %v", timeOf(end), err)
	}
	return wantOrphans(r.restore(r.steps[0]), "shard 1 is missing")
}

func wantOrphans(err error, why string) string {
	if err == nil || !strings.Contains(err.Error(), "no owner of the slots") || !strings.Contains(err.Error(), why) {
		return fmt.Sprintf("the error is %v, want slots without an owner because %s", err, why)
	}
	return ""
}

// lacksTheTarget backs up only the source, which has not heard yet that its move has ended.
func lacksTheTarget(t *testing.T) string {
	r := newResharding(t)
	before := r.work()
	b := r.begin(&r.node)
	r.announce("d")
	r.addMember(0, oneSegment)
	r.release(0, 2, quarter)
	r.take(0)
	r.checkpoint(r.shards[0])
	r.must(b.Update(context.Background()))
	r.work()
	r.checkpoint(r.shards[0])
	after := r.work()
	r.must(errors.Join(b.Update(context.Background()), drop(b, after)))
	if kept, _ := filepath.Glob(filepath.Join(shardDir(b.dir, 0), "*", "checkpoint-*")); len(kept) != 2 || !slices.Equal(report(t, b).Stranded, []topology.ID{2}) {
		return fmt.Sprintf("%v are kept, and %v are stranded", kept, report(t, b).Stranded)
	}
	r.must(r.restore(before))
	r.must(os.MkdirAll(shardDir(filepath.Join(r.into, "d"), 2), 0o700))
	if len(report(t, b).Stranded) > 0 {
		return "a shard that is backed up elsewhere is stranded"
	}
	_, err := r.end()
	return wantOrphans(r.restore(after), "shard 2 is missing") + wantOrphans(err, "shard 2 is missing")
}

// lacksTheNextOwner is like lacksTheTarget, but the backup has the target, and the slots go on.
func lacksTheNextOwner(t *testing.T) string {
	r := newResharding(t)
	r.announce("d")
	r.addMember(0, oneSegment)
	r.release(0, 1, quarter)
	r.take(0)
	r.move(1, 2, quarter)
	after := r.work()
	r.backUp(r.into)
	return wantOrphans(r.restore(after), "shard 2 is missing")
}

// lacksAFormerOwner lacks a shard that had slots at the end of the backup, and has none by now. It
// also lacks one that has never had any.
func lacksAFormerOwner(t *testing.T) string {
	r := newResharding(t)
	r.work()
	r.announce("d")
	r.addMember(0, oneSegment)
	r.move(0, 2, quarter)
	r.work()
	r.backUp(r.into + ".linked")
	r.must(os.Remove(r.into))
	copyTree(t, r.into+".linked", r.into)
	r.move(2, 1, quarter)
	r.announce("d")
	r.must(infoOf(&r.known).write(filepath.Join(r.into, "a")))
	_, err := r.end()
	if strings.Contains(fmt.Sprint(err), "shard 3") {
		return fmt.Sprint("the error names a shard that is not needed: ", err)
	}
	return wantOrphans(err, "shard 2 is missing")
}

// Nodes may have a directory each. Then none has all shards of the bootstrap.
func TestAPartialBackupNoticesANewShard(t *testing.T) {
	r := newResharding(t)
	r.announce("d")
	r.addMember(0, oneSegment)
	r.move(0, 2, quarter)
	r.handOver()
	if got := report(t, r.begin(&r.node)).Stranded; !slices.Equal(got, []topology.ID{2}) {
		t.Errorf("%v are stranded", got)
	}
}

// growsAfterTheBackup makes one backup before the first move. Its files go on, as earlier versions
// have linked all of them.
func growsAfterTheBackup(t *testing.T) string {
	r := newResharding(t)
	r.work()
	r.backUp(r.into)
	r.linkAll()
	if i, err := readInfo(filepath.Join(r.into, "a")); i.Version != firstVersion {
		return fmt.Sprintf("the version is %d before any move: %v", i.Version, err)
	}
	r.announce("a")
	r.addMember(0, oneSegment)
	r.move(0, 2, quarter)
	r.move(1, 2, slots.Between(topology.Slots*3/4, topology.Slots))
	after := r.work()
	if end, err := r.end(); err != nil || end != r.shards[0].state.Ownership().Changed-1 {
		return fmt.Sprintf("the backup ends at %v, and not just before the first release: %v", timeOf(end), err)
	}
	if err := r.restore(after); err == nil || !strings.Contains(err.Error(), "outside of the backup") {
		return fmt.Sprint("a time after the move: ", err)
	}
	return ""
}

// takesAClockThatIsAhead moves slots from a shard whose clock is an hour ahead.
func takesAClockThatIsAhead(t *testing.T) string {
	r := newResharding(t)
	r.shards[0].skew += hour
	r.moveStep(0, move.Step{Action: move.Offer, Target: 1, Slots: quarter})
	r.load(0, nil)
	r.sync()
	b := r.begin(&r.node)
	report(t, b)
	if end, want := lastEnd(b.archive.replicas[1]), r.shards[1].state.Clock(); end != want {
		return fmt.Sprintf("the target ends at %v, want %v", timeOf(end), timeOf(want))
	}
	return ""
}

// ranksClaims has claims that overlap only after a loss of data, when a target forgets a move.
func ranksClaims(*testing.T) string {
	all := slots.All()
	owner, unsure := claim{Entry: slots.Entry{Slots: all}}, claim{Entry: slots.Entry{Slots: all, Changed: 9}, unsure: true}
	released := func(at txn.Timestamp) *claim { return &claim{released: release{all, 1, 2, at}} }
	for name, c := range map[string]struct {
		claims []*claim
		want   int
	}{
		"an owner and a release":            {[]*claim{released(5), new(owner), {}}, 1},
		"two releases":                      {[]*claim{released(5), released(6), {}}, 1},
		"an unsure owner and a sure one":    {[]*claim{new(unsure), new(owner)}, 1},
		"an unsure owner alone":             {[]*claim{new(unsure), {}}, 0},
		"an unsure owner and a gap":         {[]*claim{new(unsure), nil}, -1},
		"a release to a shard that is gone": {[]*claim{released(5), nil, {Entry: slots.Entry{Removed: true}}}, -1},
	} {
		for id, claim := range c.claims {
			if claim != nil {
				claim.Shard = wire.ShardID(id)
			}
		}
		if shares, orphans := assign(c.claims); slices.IndexFunc(shares, all.Equal) != c.want || orphans.Equal(all) != (c.want < 0) {
			return fmt.Sprintf("%s: the shards get %v", name, shares)
		}
	}
	return ""
}

// ownersWithinAnEntry asks for a time between the commands of one entry.
func ownersWithinAnEntry(*testing.T) string {
	before := claim{Entry: slots.Entry{Slots: quarter}}
	// It has released at 5, and taken slots that another shard has released at 8.
	after := claim{Entry: slots.Entry{Slots: slots.All().Minus(quarter), Changed: 8}, released: release{quarter, 1, 1, 5}}
	for at, want := range map[txn.Timestamp]slots.Set{5: quarter, 6: nil, 8: nil, 9: after.Slots} {
		if c := before.until(at, after); !c.Slots.Equal(want) || c.released.slots.Equal(quarter) != (at > 5) {
			return fmt.Sprintf("at %d the claim is %+v", at, c)
		}
	}
	return ""
}

// slotScenarios names the mutants that each scenario catches.
var slotScenarios = map[string]struct {
	play    func(*testing.T) string
	mutants string
}{
	"a new shard that is ahead": {func(t *testing.T) string { return growsAndShrinks(t, 3_000_000) },
		"orphans-left-out foreign-keys-restored released-slots-lost owner-after-the-entry vacant-shard-ends-backup keep-spares-removed"},
	"a new shard that is behind": {func(t *testing.T) string { return growsAndShrinks(t, -3_000_000) }, ""},
	"a missing target":           {lacksTheTarget, "release-without-target keep-forgets-new-shards old-end-hides-gap"},
	"a missing next owner":       {lacksTheNextOwner, "release-after-the-load"},
	"a missing former owner":     {lacksAFormerOwner, "emptied-shard-hides-gap"},
	"moves after the backup":     {growsAfterTheBackup, ""},
	"a clock that is ahead":      {takesAClockThatIsAhead, ""},
	"claims that overlap":        {ranksClaims, "release-beats-owner earlier-release-wins unsure-is-owner"},
	"a time within an entry":     {ownersWithinAnEntry, ""},
}

func TestEachSlotComesFromItsOwner(t *testing.T) {
	for name, s := range slotScenarios {
		t.Run(name, func(t *testing.T) {
			if why := s.play(t); why != "" {
				t.Error(why)
			}
		})
	}
}

// linkAll makes each segment in the backup of node a a link.
func (m *handover) linkAll() {
	for id := range topology.ID(len(m.shards)) {
		for _, path := range opendir.Glob(shardDir(filepath.Join(m.into, "a"), id), "*/log-*") {
			m.must(errors.Join(os.Remove(path), os.Link(filepath.Join(server.JournalDir(m.node.DataDir, id), filepath.Base(path)), path)))
		}
	}
}
