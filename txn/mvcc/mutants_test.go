//go:build mutants

package mvcc

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

// The store changes a page that it shares with a snapshot.
func TestMutantSnapshotWritten(t *testing.T) {
	mutant.Catch(t, "snapshot-written", "the model of txn/mvcc", func() string {
		b := busy{store: New()}
		for _, what := range []int{4, 0, 4, 3, 1} {
			b.step("k", what)
		}
		return b.snapshots[0].moved()
	})
}

// The store reuses the memory of a value that a snapshot still has.
func TestMutantSharedValueUsedAgain(t *testing.T) {
	mutant.Catch(t, "shared-value-used-again", "the model of txn/mvcc", func() string {
		b := busy{store: New()}
		for _, what := range []int{4, 0, 4, 4, 4, 4, 4, 1, 4} {
			b.step("k", what)
		}
		return b.snapshots[0].moved()
	})
}

// One of two snapshots is released, and the store changes a leaf that the other one still has.
func TestMutantReleaseFreesAll(t *testing.T) {
	mutant.Catch(t, "release-frees-all", "the model of txn/mvcc", func() string {
		b := busy{store: New()}
		for _, what := range []int{4, 0, 0, 9, 4} {
			b.step("k", what)
		}
		return b.snapshots[0].moved()
	})
}

// The store changes the leaf that the reader of a snapshot reads next.
func TestMutantPassedTooFar(t *testing.T) {
	mutant.Catch(t, "passed-too-far", "the model of txn/mvcc", func() string {
		b := busy{store: New()}
		for _, what := range []int{4, 0, 8, 4} {
			b.step("k", what)
		}
		return b.snapshots[0].moved()
	})
}

func TestMutantsOfALongRun(t *testing.T) {
	for _, name := range []string{"passed-by-one", "page-used-again", "shared-segment-used-again", "collects-by-arrival"} {
		mutant.Catch(t, name, "the model of txn/mvcc", func() string { return mutant.Complaint(longRuns) })
	}
}

func TestMutantsOfMemory(t *testing.T) {
	for _, name := range []string{"passed-frees-nothing", "kept-not-counted", "pages-stay-frozen", "passed-at-once", "kept-slots-not-counted"} {
		mutant.Catch(t, name, "the heap of txn/mvcc", miscounted)
	}
	mutant.Catch(t, "gaps-stay", "the heap of txn/mvcc", gapsLeft)
}

// The store was loaded from a snapshot, and takes the position of its last key for the highest one.
// So it reuses values that a later snapshot has.
func TestMutantLoadedValueUsedAgain(t *testing.T) {
	mutant.Catch(t, "loaded-value-used-again", "the model of txn/mvcc", func() string {
		return loadedAndShared(t)
	})
}

// The store inserts a key into a leaf that a snapshot has.
func TestMutantSharedLeafWritten(t *testing.T) {
	mutant.Catch(t, "shared-leaf-written", "the model of txn/mvcc", func() string {
		b := busy{store: New()}
		b.step("k", 0)
		b.step("k", 4)
		return b.snapshots[0].moved()
	})
}

// Two keys have the same hash, and the first one is removed.
func TestMutantIndexLeavesGap(t *testing.T) {
	mutant.Catch(t, "index-leaves-gap", "the model of txn/mvcc", func() string {
		s := New()
		s.index.mask = 0
		del(s, "a", 1)
		put(s, "b", "v", 2)
		s.Collect(Now)
		if _, ok := s.Latest([]byte("b")); !ok {
			return "b is gone"
		}
		return ""
	})
}

func TestMutantsOfSlots(t *testing.T) {
	for _, stories := range []map[string]func(){valueStories, compactionStories} {
		for name, play := range stories {
			mutant.Catch(t, name, "a scenario of txn/mvcc", func() string { return mutant.Complaint(play) })
		}
	}
}

func TestMutantsOfMarks(t *testing.T) {
	for _, name := range []string{"merge-drops-mark", "shown-keys-unmarked"} {
		mutant.Catch(t, name, "a comparison in txn/mvcc", missesAChange)
	}
	mutant.Catch(t, "range-sees-foreign-keys", "a story in txn/mvcc", seesAHiddenKey)
}

func TestMutantsOfCounts(t *testing.T) {
	for _, name := range []string{"leaf-keeps-total", "region-keeps-total", "total-counts-for-the-past", "total-hides-change"} {
		mutant.Catch(t, name, "a comparison in txn/mvcc", countsWrongly)
	}
	for _, name := range []string{"split-keeps-total", "merge-keeps-total"} {
		mutant.Catch(t, name, "a story in txn/mvcc", countsMovedLeaves)
	}
}
