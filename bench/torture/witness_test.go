package torture

import (
	"maps"
	"slices"
	"strconv"
	"testing"

	"github.com/anodekv/anode/client"
)

func TestAWatchMustSeeEachCommitOnceAndWhole(t *testing.T) {
	commit := func(count int) client.Commit {
		value := []byte(strconv.Itoa(count))
		return client.Commit{Changes: []client.Change{{Key: countKey, Value: value}, {Key: markKey(count), Value: value}}}
	}
	var seen trail
	if err := seen.reset(commit(7)); err != nil {
		t.Fatal(err)
	}
	for name, wrong := range map[string]client.Commit{
		"repeated": commit(7), "after a gap": commit(9), "split": {Changes: commit(8).Changes[:1]}, "empty": {},
	} {
		if seen.add(wrong) == nil {
			t.Errorf("a commit that is %s passes", name)
		}
	}
	if err := seen.add(commit(8)); err != nil || seen.count != 8 {
		t.Errorf("count %d: %v", seen.count, err)
	}
}

func TestAListMustHaveWhatWasAcknowledged(t *testing.T) {
	acknowledged := []int{1, 3, 4}
	for _, list := range [][]int{{1, 3, 4}, {1, 2, 3, 4}, {1, 3, 4, 2}} {
		if err := checkList(list, acknowledged); err != nil {
			t.Errorf("%v: %v", list, err)
		}
	}
	for _, list := range [][]int{nil, {1, 3}, {1, 4, 3}, {1, 2, 2, 3, 4}} {
		if checkList(list, acknowledged) == nil {
			t.Errorf("%v passes", list)
		}
	}
}

func TestEachPassHasEveryChange(t *testing.T) {
	p, want := Draw(3), slices.Sorted(slices.Values(Changes()))
	for pass := range 3 {
		var got []Change
		for i := range want {
			got = append(got, p.step(pass*len(want)+i).kind)
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("pass %d has %v", pass, got)
		}
	}
}

func TestEveryOtherChangeMovesSlots(t *testing.T) {
	p, drawn := Plan{Seed: 1, Shards: 2, Changes: true, Moves: true}, map[Change]bool{}
	for i := range 2 * len(Changes()) {
		kind := p.step(i).kind
		if drawn[kind] = true; slices.Contains(shardChanges, kind) != (i%2 == 0) {
			t.Errorf("step %d is %s", i, kind)
		}
	}
	if len(drawn) != len(p.changes()) {
		t.Errorf("only %v are drawn", drawn)
	}
}

func TestWrongStatesAreFound(t *testing.T) {
	for _, count := range []int{3, marks, 3 * marks / 2} {
		state := map[string]string{bulkKey(0): strconv.Quote(bulkValue(0))}
		for n := 1; n <= count; n++ {
			state[countKey] = strconv.Quote(strconv.Itoa(n))
			state[markKey(n)] = state[countKey]
		}
		if err := checkState(state, count, 1); err != nil {
			t.Error(err)
		}
		for key, value := range map[string]string{countKey: `"2"`, markKey(count - 2): "", markKey(count + 1): `"0"`, bulkKey(0): ""} {
			wrong := maps.Clone(state)
			if wrong[key] = value; checkState(wrong, count, 1) == nil {
				t.Errorf("count %d: %q in %s is not found", count, value, key)
			}
		}
	}
}
