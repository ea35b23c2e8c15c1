package torture

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/bench/check"
)

// A power loss may take acknowledged transactions, so the checkers of histories do not fit.
// Instead, a transaction writes a receipt in each of its shards: a key that nobody else uses. The
// receipts that are there in the end show the true outcome, also if the client was killed.

// receipt is the value of all receipts of one transaction.
type receipt struct {
	// Keys are all of its receipts. The first one names the transaction.
	Keys []string `json:"keys"`
	// Read names the transactions whose writes it has read.
	Read []string `json:"read,omitempty"`
}

// account is the value of an account.
type account struct {
	Balance int    `json:"balance"`
	Writer  string `json:"writer"`
}

// Keys are "rounds/1/receipts/..." and "rounds/1/accounts/...".
const roundsPrefix, receiptsPart, accountsPart = "rounds/", "/receipts/", "/accounts/"

// entry is a transaction as its client saw it.
type entry struct {
	Name    string        `json:"name"`
	Shards  []int         `json:"shards"`
	Outcome check.Outcome `json:"outcome"`
	// Moved says that a key changed its shard during the call. Shards then has both.
	Moved bool `json:"moved,omitempty"`
	// Began and Returned are times of the call, in nanoseconds since the Unix epoch.
	Began    int64 `json:"began"`
	Returned int64 `json:"returned"`
}

// ledger has what is known after a round with power losses.
type ledger struct {
	Entries []entry `json:"entries"`
	// Stored has the keys of the round.
	Stored map[string]string `json:"stored"`
	// Cuts are the times just after each cut, in ascending order.
	Cuts []int64 `json:"cuts"`
	// Windows says how many loss windows each shard may have lost.
	Windows map[int]int   `json:"windows"`
	Window  time.Duration `json:"window"`
}

// judge returns what is wrong, and the number of acknowledged transactions that are lost.
func (l *ledger) judge() (wrong []string, lost int) {
	wrong = l.judgeStored()
	changed := map[string][]entry{}
	for _, e := range l.Entries {
		_, there := l.Stored[e.Name]
		if e.Outcome == check.Aborted && there {
			wrong = append(wrong, fmt.Sprintf("the transaction %q was reported as not applied, and has taken effect", e.Name))
		}
		if e.Outcome != check.Committed || there {
			continue
		}
		lost++
		wrong = append(wrong, l.judgeAge(e)...)
		shards := fmt.Sprint(e.Shards)
		changed[shards] = append(changed[shards], e)
	}
	for _, shards := range slices.Sorted(maps.Keys(changed)) {
		wrong = append(wrong, l.judgeWindows(changed[shards])...)
	}
	return wrong, lost
}

// judgeStored checks that each transaction is whole and has its inputs, and the accounts' sum.
func (l *ledger) judgeStored() (wrong []string) {
	sum := 0
	for _, key := range slices.Sorted(maps.Keys(l.Stored)) {
		var v struct {
			receipt
			account
		}
		if err := json.Unmarshal([]byte(l.Stored[key]), &v); err != nil {
			return []string{fmt.Sprintf("key %q: %v", key, err)}
		}
		if sum += v.Balance; strings.Contains(key, accountsPart) {
			v.Keys = []string{v.Writer}
		}
		for _, other := range v.Keys {
			if _, ok := l.Stored[other]; !ok {
				wrong = append(wrong, fmt.Sprintf("a transaction is split: %q is there, and %q is not", key, other))
			}
		}
		for _, other := range v.Read {
			if _, ok := l.Stored[other]; !ok && key == v.Keys[0] {
				wrong = append(wrong, fmt.Sprintf("the transaction %q has survived %q, whose write it has read", key, other))
			}
		}
	}
	if sum != 0 {
		wrong = append(wrong, fmt.Sprintf("the accounts are off by %d", sum))
	}
	return wrong
}

// judgeAge checks that a lost transaction was among the last ones before a cut. The time until the
// cut says nothing, because writes wait while disks are slow. So it looks for a transaction of the
// same shards that is later by more than the loss window, and has survived the cut. The shards of
// a transaction that has met a move are not known, so it is compared with no other.
func (l *ledger) judgeAge(lost entry) []string {
	next, _ := slices.BinarySearch(l.Cuts, lost.Began)
	if next == len(l.Cuts) {
		return []string{fmt.Sprintf("the acknowledged transaction %q is lost, and began after the last power cut", lost.Name)}
	}
	for _, e := range l.Entries {
		if e.Began <= lost.Returned+int64(l.Window) || e.Returned >= l.Cuts[next] || e.Outcome != check.Committed || !slices.Equal(e.Shards, lost.Shards) {
			continue
		}
		if _, there := l.Stored[e.Name]; there && !e.Moved && !lost.Moved {
			return []string{fmt.Sprintf("the acknowledged transaction %q is lost, and %q of %v later is not", lost.Name, e.Name, time.Duration(e.Began-lost.Returned))}
		}
	}
	return nil
}

// judgeWindows checks that the lost transactions of the same shards fit into their loss windows.
func (l *ledger) judgeWindows(changed []entry) []string {
	allowed := 0
	for _, s := range changed[0].Shards {
		allowed += l.Windows[s]
	}
	slices.SortFunc(changed, func(a, b entry) int { return cmp.Compare(a.Returned, b.Returned) })
	needed, until := 0, int64(0)
	for _, e := range changed {
		if needed == 0 || e.Began > until {
			needed, until = needed+1, e.Returned+int64(l.Window)
		}
	}
	if needed <= allowed {
		return nil
	}
	return []string{fmt.Sprintf("shards %v: %d transactions from %q on are lost. They fill %d loss windows, and the cold starts explain %d",
		changed[0].Shards, len(changed), changed[0].Name, needed, allowed)}
}
