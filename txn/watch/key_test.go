package watch

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/txn"
)

// mixedLeaders lets an older leader begin a commit, in which it takes the key for a prefix. The
// next leader knows better.
func mixedLeaders() (wrong string) {
	w := New(1, txn.Selection{Prefix: []byte("key"), Exact: true}, txn.EndOf(1), []Shard{{}})
	at := func(time txn.Timestamp, key string) txn.Change {
		return txn.Change{Key: []byte(key), Stamp: txn.Stamp{Time: time, Tie: 5}}
	}
	large := []txn.Change{at(3, "key-backup"), at(3, "key")}
	_ = w.Add([]Reply{{0, txn.WatchReply{Changes: []txn.Change{at(2, "key-backup"), large[0]}, Through: txn.Stamp{Time: 3, Tie: 4}, More: true}}})
	if commit, ok := w.Next(); ok {
		return fmt.Sprint("the watch shows ", commit)
	}
	q, rest := w.Requests()[0], txn.WatchReply{Through: txn.EndOf(3)}
	for _, c := range large {
		if q.Select.Covers(c.Key) {
			rest.Changes = append(rest.Changes, c)
		}
	}
	rest.Changes = rest.Changes[q.Skip:]
	_ = w.Add([]Reply{{0, rest}})
	if commit, _ := w.Next(); len(commit) != 1 || string(commit[0].Key) != "key" {
		return fmt.Sprint("the large commit is ", commit)
	}
	return ""
}

func TestAWatchOfOneKeyAtOlderNodes(t *testing.T) {
	if wrong := mixedLeaders(); wrong != "" {
		t.Error(wrong)
	}
}
