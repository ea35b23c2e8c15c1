package torture

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/anodekv/anode/bench/check/programs"
	"github.com/anodekv/anode/client"
)

// In a run with an operator, one writer counts. Each of its transactions adds one to the count, and
// writes the new count to a mark, which is mostly in another shard. So a watch knows what must come
// next, and a restore knows what the count was at any time.
const (
	countPrefix = "witness/"
	countKey    = countPrefix + "count"
	marks       = 64
)

func markKey(count int) string { return fmt.Sprint(countPrefix, "mark/", count%marks) }

// In a run with moves, the bulk is keys that never change. They make a move take several batches.
const (
	bulkPrefix = "bulk/"
	bulkKeys   = 2000
)

func bulkKey(i int) string   { return fmt.Sprint(bulkPrefix, i) }
func bulkValue(i int) string { return strings.Repeat(fmt.Sprintf("%8d", i), 250) }

// checkState checks the count, all marks and the bulk of a state with quoted values.
func checkState(state map[string]string, count, bulk int) error {
	if err := programs.CheckShops(state); err != nil {
		return err
	}
	want := map[string]string{countKey: strconv.Quote(strconv.Itoa(count))}
	for n := count + 1; n <= count+marks; n++ {
		if want[markKey(n)] = ""; n > marks {
			want[markKey(n)] = strconv.Quote(strconv.Itoa(n - marks))
		}
	}
	for i := range bulk {
		want[bulkKey(i)] = strconv.Quote(bulkValue(i))
	}
	for key, value := range want {
		if state[key] != value {
			return fmt.Errorf("at count %d, key %q has %.40s instead of %.40s", count, key, cmp.Or(state[key], "none"), cmp.Or(value, "none"))
		}
	}
	return nil
}

// trail checks the commits that a watch reports.
type trail struct {
	count int
	// times has the commit time of each count since the watch began.
	times []time.Time
}

// add returns an error unless the commit is the next one, and whole.
func (t *trail) add(c client.Commit) error {
	next := t.count + 1
	var got []string
	for _, change := range c.Changes {
		got = append(got, change.Key, string(change.Value))
	}
	if want := []string{countKey, strconv.Itoa(next), markKey(next), strconv.Itoa(next)}; !slices.Equal(got, want) {
		return fmt.Errorf("the watch reports %q at %v, and the next commit is %q", got, c.Stamp, want)
	}
	t.count, t.times = next, append(t.times, c.Stamp.Time())
	return nil
}

// reset begins again at a snapshot.
func (t *trail) reset(snapshot client.Commit) (err error) {
	*t = trail{}
	for _, change := range snapshot.Changes {
		if change.Key == countKey {
			t.count, err = strconv.Atoi(string(change.Value))
		}
	}
	return err
}

// countAt returns the count at a time since the watch began.
func (t *trail) countAt(at time.Time) int {
	count := t.count
	for i := len(t.times) - 1; i >= 0 && t.times[i].After(at); i-- {
		count--
	}
	return count
}

// checkList checks a Redis list to which rising numbers were pushed. It must have no number twice,
// and all acknowledged ones in their order. One whose outcome is unknown may come late.
func checkList(list, acknowledged []int) error {
	seen := map[int]bool{}
	for _, n := range list {
		if seen[n] {
			return fmt.Errorf("the Redis list has %d twice", n)
		}
		if seen[n] = true; len(acknowledged) > 0 && acknowledged[0] == n {
			acknowledged = acknowledged[1:]
		}
	}
	if len(acknowledged) > 0 {
		return fmt.Errorf("%d was pushed to the Redis list, and is missing or out of order", acknowledged[0])
	}
	return nil
}
