package backup

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/opendir"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

func (t Times) has(at txn.Timestamp) bool {
	return slices.ContainsFunc(t, func(p Period) bool { return !timeOf(at).Before(p.From) && !timeOf(at).After(p.To) })
}

// cron makes one backup of node a, and returns the times that it reports.
func (m *handover) cron() Times {
	b := m.begin(&m.node)
	defer b.Close()
	return report(m.t, b).Times
}

// agrees checks that the ends of each period can be restored, and the middle of no gap. A restore
// must find the same times, with the indexes and without them.
func (m *handover) agrees(times Times) string {
	for range 2 {
		a, err := Open(m.into)
		m.must(err)
		if !slices.Equal(a.Times(), times) {
			return fmt.Sprintf("the backup reports %v, and a restore finds %v", times, a.Times())
		}
		for _, path := range opendir.Glob(m.into, "*/*/*/"+indexFile) {
			m.must(os.Truncate(path, 100))
		}
	}
	for _, p := range times {
		if err := errors.Join(m.restore(txn.Timestamp(p.From.UnixNano())), m.restore(txn.Timestamp(p.To.UnixNano()))); err != nil {
			return err.Error()
		}
	}
	for _, gap := range times.Gaps() {
		if m.restore(txn.Timestamp(gap.From.UnixNano()/2+gap.To.UnixNano()/2)) == nil {
			return fmt.Sprint("there is no gap ", gap)
		}
	}
	return ""
}

// passCheckpoints writes checkpoints of shard 0, with several segments around each.
func (m *handover) passCheckpoints(n int) {
	for i := range 5 * (n + 1) {
		if m.work(); i%5 == 0 && i > 0 {
			m.checkpoint(m.shards[0])
		}
	}
}

func runsByCron(t *testing.T) string {
	m := newMove(t, t.TempDir(), 16<<10)
	m.work()
	m.cron()
	m.passCheckpoints(1)
	if times := m.cron(); len(times) != 1 {
		return fmt.Sprint("the node still had its whole log, and the backup has ", times)
	}
	m.passCheckpoints(3)
	times := m.cron()
	if len(times) != 2 {
		return fmt.Sprint("the node has reused its log, and the backup has ", times)
	}
	return m.agrees(times)
}

func losesASegment(t *testing.T) string {
	m := newMove(t, t.TempDir(), 16<<10)
	m.work()
	m.cron()
	m.passCheckpoints(1)
	m.cron()
	m.must(os.Remove(opendir.Glob(m.into, "a/shard-0/*/log-*")[1]))
	a, err := Open(m.into)
	m.must(err)
	if len(a.Times().Gaps()) == 0 && a.Times()[0].From.Equal(timeOf(a.earliest())) {
		return "the index hides a gap"
	}
	return m.agrees(a.Times())
}

func endsAmidTransactions(t *testing.T) string {
	m := newMove(t, t.TempDir(), oneSegment)
	b := m.begin(&m.node)
	for range 6 {
		for range 60 {
			m.step()
		}
		m.sync()
		m.must(b.Update(t.Context()))
		if why := m.agrees(report(t, b).Times); why != "" {
			return why
		}
	}
	return ""
}

// staysAsItWas also continues a backup of an earlier version, which has linked the newest segment.
func staysAsItWas(t *testing.T) string {
	r := newResharding(t)
	r.work()
	for range 2 {
		times := r.cron()
		r.work()
		if why := r.agrees(times); why != "" {
			return why
		}
		r.linkAll()
	}
	return ""
}

// keepsTheLastTime backs up node d once, and a again and again.
func keepsTheLastTime(t *testing.T) string {
	m := newMove(t, t.TempDir(), 16<<10)
	m.handOver()
	last := m.work()
	a, d := m.begin(&m.node), m.begin(&m.d)
	m.passCheckpoints(1)
	m.must(a.Update(t.Context()))
	held, err := a.Drop(timeOf(m.now))
	if err = errors.Join(err, m.restore(last)); err != nil || !held {
		return fmt.Sprintf("held back: %v, %v", held, err)
	}
	m.must(d.Update(t.Context()))
	report(t, d)
	if held, err := a.Drop(timeOf(m.now)); err != nil || held || report(t, a).Times.has(last) {
		return fmt.Sprintf("with a later backup of d, held back: %v, %v", held, err)
	}
	return m.agrees(report(t, a).Times)
}

func keepsWhatADamagedCheckpointNeeds(t *testing.T) string {
	m := newMove(t, t.TempDir(), 16<<10)
	m.work()
	b := m.begin(&m.node)
	m.passCheckpoints(1)
	last := m.work()
	m.must(b.Update(t.Context()))
	path := opendir.Glob(m.into, "a/shard-0/*/checkpoint-*")[0]
	data, err := os.ReadFile(path)
	data[len(data)-1]++
	m.must(errors.Join(err, os.WriteFile(path, data, 0o600)))
	if dropped, err := drop(b, m.now), m.restore(last); dropped == nil || err != nil {
		return fmt.Sprintf("the drop says %v, and the restore %v", dropped, err)
	}
	return ""
}

func savesTheLogBesideACheckpoint(t *testing.T) string {
	m := newMove(t, t.TempDir(), oneSegment)
	m.work()
	b := m.begin(&m.node)
	b.aside.turn.Lock() // as during a long copy
	defer b.aside.turn.Unlock()
	m.checkpoint(m.shards[0])
	for range 2 {
		at := m.work()
		m.must(errors.Join(b.UpdateLogs(), m.restore(at)))
	}
	return strings.Join(opendir.Glob(m.into, "a/*/*/checkpoint-*"), " is there already ")
}

// followsAnotherNode lets the backup of d run without an index at first, as an earlier version
// does.
func followsAnotherNode(t *testing.T) string {
	m := newMove(t, t.TempDir(), oneSegment)
	m.handOver()
	a, d := m.begin(&m.node), m.begin(&m.d)
	a.Follow()
	for i := range 4 {
		at := m.work()
		m.must(errors.Join(a.Update(t.Context()), d.Update(t.Context())))
		if i >= 2 {
			report(t, d)
		}
		if times := report(t, a).Times; !times.has(at) {
			return fmt.Sprintf("round %d: %v", i, times)
		}
	}
	return ""
}

// A no has no outcome in the log. It holds the end back until all shards have served for a while.
func outlivesANo(t *testing.T) string {
	w := newStepping(t, true)
	p := &twopc.Prepare{ID: txn.ID{Client: 8, Seq: 1}, Members: []twopc.Member{{Shard: 0}, {Shard: 1}}, Work: txn.Work{Writes: []txn.Write{w.write(0)}}}
	w.shards[0].add(wire.KindPrepare, twopc.PrepareBody.Append(nil, p), ignore)
	w.put(0)
	at := w.now + 1
	if w.open().Times().has(at) {
		return "a vote without an outcome counts as a no"
	}
	w.now += 2 * second
	if !w.open().Times().has(at) {
		return "the vote ends the backup for ever"
	}
	return ""
}

// timeScenarios names the mutant that each scenario catches.
var timeScenarios = map[string]struct {
	play   func(*testing.T) string
	mutant string
}{
	"backups by cron":            {runsByCron, "gap-unreported"},
	"a lost segment":             {losesASegment, "index-trusted"},
	"transactions under way":     {endsAmidTransactions, "undecided-end-reported"},
	"writes after the backup":    {staysAsItWas, ""},
	"a backup that is behind":    {keepsTheLastTime, "keep-drops-last-time"},
	"a damaged checkpoint":       {keepsWhatADamagedCheckpointNeeds, "keep-trusts-checkpoint"},
	"the backup of another node": {followsAnotherNode, ""},
	"merged additions":           {restoresMergedAdditions, "first-part-restored"},
	"a long copy":                {savesTheLogBesideACheckpoint, ""},
	"a vote without its outcome": {outlivesANo, ""},
	"a vote that is an hour old": {staysUndecidedForAnHour, ""},

	"a first checkpoint with a vote": {beginsWithAVote, "checkpoint-hides-vote"},
	"one with a last commit":         {beginsWithALastCommit, "checkpoint-hides-last"},
	"one with a rolled back vote":    {beginsWithARolledBackVote, "rolled-back-vote-counts"},
	"one that is damaged":            {beginsWithDamage, "damaged-start-offered"},
	"one that is damaged later":      {isDamagedLater, "index-outlives-damage"},
	"one that is repaired":           {isRepaired, "damage-outlives-repair"},
	"one with a rolled back commit":  {beginsWithARolledBackCommit, "rollback-hides-last"},
	"one damaged after a gap":        {isDamagedAfterAGap, "end-before-gap-restored"},
	"one damaged beside an old one":  {isDamagedBesideAnOldBackup, "end-of-old-copy-restored"},
	"one damaged with a vote":        {beginsWithDamageAndAVote, "damage-hides-vote"},
	"one that is empty":              {beginsWithoutAHead, ""},
	"one that is empty after a gap":  {isEmptyAfterAGap, "hidden-end-ignored"},
	"one with an old index":          {hasAnOldIndex, "old-index-trusted"},
	"one that is tried again":        {isTriedAgain, "damage-is-final"},
	"one that is dropped":            {isDamagedAndDropped, ""},

	"an old damaged copy":          {hasAnOldDamagedCopy, "old-damage-refused"},
	"an old copy with fast clocks": {hasAnOldCopyFromTheFuture, "fast-clock-replaces"},
	"a copy of a running backup":   {isCopiedWhileItRuns, "short-copy-unreported"},
	"an end before the rollback":   {endsBeforeTheRollback, "due-rollback-is-damage"},
	"an end in the gap of a shard": {endsInAGap, "end-in-gap-restored"},
	"an end just inside a gap":     {endsWhereAGapBegins, "short-gap-refused"},
	"an end before a second start": {endsBeforeTheSecondCheckpoint, "end-in-gap-restored"},
	"damage beside a gap":          {isDamagedBesideAGap, "gap-hides-damage"},
	"damage to a failed backup":    {failsAndIsDamaged, "unusable-end-chosen"},
	"damage in the last moment":    {isDamagedInTheLastMoment, "recent-damage-ignored"},
	"a checkpoint that is due":     {awaitsACheckpoint, "snapshot-is-damage"},
	"a checkpoint that is lost":    {losesItsLastCheckpoint, "lost-checkpoint-awaited"},
	"a node with empty journals":   {losesAllJournals, "unknown-end-is-old"},
}

func TestABackupRestoresWhatItReports(t *testing.T) {
	for name, s := range timeScenarios {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if why := s.play(t); why != "" {
				t.Error(why)
			}
		})
	}
}
