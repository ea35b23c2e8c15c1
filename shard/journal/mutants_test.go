//go:build mutants

package journal

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfDamage(t *testing.T) {
	for _, name := range []string{"former-use-counts", "torn-is-corruption", "corruption-is-torn"} {
		mutant.Catch(t, name, "damage to each block", func() string { return classifyDamage(t) })
	}
}

func TestMutantUnchained(t *testing.T) {
	mutant.Catch(t, "unchained", "two histories of a segment", func() string { return spliceHistories(t) })
}

func TestMutantBlockRewritten(t *testing.T) {
	mutant.Catch(t, "block-rewritten", "power cuts", func() string { return cutPower(t, 1) })
}

func TestMutantDurableBeforeWritten(t *testing.T) {
	mutant.Catch(t, "durable-before-written", "a write that hangs", func() string { return watchWrite(t) })
}

func TestMutantCorruptionForgotten(t *testing.T) {
	mutant.Catch(t, "corruption-forgotten", "three restarts", func() string { return restartDamaged(t) })
}

func TestMutantFailedSyncRepeated(t *testing.T) {
	mutant.Catch(t, "failed-sync-repeated", "failed syncs", func() string { return failSyncs(t, false) })
}

func TestMutantBackupOverwritten(t *testing.T) {
	mutant.Catch(t, "backup-overwritten", "a journal that goes on after a backup", func() string { return overwriteBackup(t) })
}

func TestMutantPinnedIgnored(t *testing.T) {
	for _, name := range []string{"pinned-ignored", "pinned-proposals-ignored"} {
		mutant.Catch(t, name, "killed starts", func() string { return findPinned(t, 6) })
	}
	mutant.Catch(t, "ring-continues-pinned", "killed starts", func() string { return findPinned(t, 100_000) })
}

func TestMutantReplacedCounts(t *testing.T) {
	mutant.Catch(t, "replaced-counts", "a snapshot without a checkpoint", func() string {
		return replaceState(t)
	})
}

func TestMutantsOfTheLossWindow(t *testing.T) {
	for _, name := range []string{"window-ignored", "age-restarts", "idle-disk-lags"} {
		mutant.Catch(t, name, "a disk that hangs", func() string { return hangDisk(t) })
	}
	mutant.Catch(t, "writer-dates-records", "a check that hangs", func() string { return hangCheck(t) })
	mutant.Catch(t, "written-record-ages", "a late report", func() string { return reportLate(t) })
}

func TestMutantsOfSnapshots(t *testing.T) {
	mutant.Catch(t, "dropped-snapshot-stays", "a snapshot without a checkpoint", func() string { return endPending(t) })
	mutant.Catch(t, "pending-proposal-counts", "a snapshot without a checkpoint", func() string { return endPending(t) })
	mutant.Catch(t, "damaged-is-pending", "a damaged checkpoint", func() string { return damageSnapshot(t) })
}

func TestMutantsOfAbandonedRings(t *testing.T) {
	for _, name := range []string{"used-is-abandoned", "unmounted-is-deleted"} {
		mutant.Catch(t, name, "a deleted journal", func() string { return abandonRing(t) })
	}
}

func TestMutantsOfProposals(t *testing.T) {
	mutant.Catch(t, "old-proposals-return", "a restart after a change of view", func() string { return findProposals(t) })
	mutant.Catch(t, "notes-end-before-saved", "a process that ends in large entries", func() string { return endProposals(t, false) })
	mutant.Catch(t, "enter-ends-notes", "a process that ends in a change of view", func() string { return endProposals(t, true) })
}

func TestMutantsOfAStart(t *testing.T) {
	for name, story := range mergeStories {
		mutant.Catch(t, name, "a start with two copies, or a full disk", func() string { return story(t) })
	}
}

func TestMutantsOfLargeWrites(t *testing.T) {
	for _, name := range []string{"torn-write-is-corruption", "writes-run-together"} {
		mutant.Catch(t, name, "a torn write of several batches", func() string { return tearWrite(t) })
	}
	mutant.Catch(t, "torn-write-hides-ring", "two damaged blocks", func() string { return hideRing(t) })
	mutant.Catch(t, "unsynced-batches-count", "a power cut after a restart", func() string { return repeatWrite(t) })
	mutant.Catch(t, "ring-freed-late", "killed starts", func() string { return killStarts(t) })
}

func TestMutantsOfTheArchive(t *testing.T) {
	mutant.Catch(t, "index-keeps-replaced", "a reader from each op", func() string { return readFromEachOp(t) })
	mutant.Catch(t, "archive-ahead-of-disk", "a disk that hangs", func() string { return readBeforeTheDisk(t) })
	mutant.Catch(t, "staged-unbounded", "a view that brings 90 MiB", func() string { return readLongView(t) })
}

func TestMutantOfInterruptions(t *testing.T) {
	mutant.Catch(t, "replay-uninterrupted", "interrupted loads", func() string { return interruptLoads(t) })
	mutant.Catch(t, "close-trusts-old-end", "closes after appends", func() string { return closeRightAfterAppends(t) })
}

func TestMutantOfTrims(t *testing.T) {
	mutant.Catch(t, "open-segment-stays", "a trimmed journal", func() string { return trimJournal(t) })
}

func TestMutantsOfTheManifest(t *testing.T) {
	for name, story := range manifestStories {
		mutant.Catch(t, name, "a journal that has lost a part of its files", func() string { return story(t) })
	}
}

func TestMutantsOfTheNodeLog(t *testing.T) {
	for story, names := range map[string][]string{
		"large records are written once":             {"large-logged"},
		"the files of a shard hang":                  {"stalled-shard-overwritten"},
		"the log fails":                              {"failed-piece-counts", "failed-log-goes-on"},
		"the log hangs":                              {"logged-record-ages"},
		"damage to each block of the log":            {"old-damage-counts"},
		"damage to the last segment write":           {"short-journal-is-torn"},
		"a log that does not fit":                    {"marker-ignored", "old-log-copy-counts", "short-log-unnoticed"},
		"a removed marker":                           {"unmarked-not-drained", "lost-marker-unrepaired"},
		"a removed marker and a failed sync":         {"unmarked-trusts-last-batch"},
		"files of the log are removed":               {"lost-log-unrepaired", "repair-copies-nothing"},
		"an orderly stop":                            {"marker-of-this-version"},
		"a journal that cannot be closed":            {"needed-log-removed"},
		"a close that ends late":                     {"late-close-leaves"},
		"a log that cannot be read":                  {"unreadable-log-is-torn"},
		"a backup of a node that has lost a segment": {"tail-replaces-segment"},
		"a cut tail":                                 {"older-incarnation-counts"},
		"deleted data":                               {"trim-skips-log"},
		"a backup of a killed node":                  {"backup-without-tail"},
		"a backup goes on after its tail":            {"tail-hides-segment"},
	} {
		for _, name := range names {
			mutant.Catch(t, name, story, func() string { return nodeLogStories[story](t) })
		}
	}
	for _, name := range []string{"logged-before-written", "piece-after-hole", "lap-freed-early", "former-lap-counts",
		"drain-trusts-last-batch", "marker-removal-unsynced"} {
		mutant.Catch(t, name, "seeds of the node log", mutant.Seeds(500, func(seed int64) string { return runSeed(t, seed, map[string]int{}) }))
	}
}
