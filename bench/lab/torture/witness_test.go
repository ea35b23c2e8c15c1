package torture

import (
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
