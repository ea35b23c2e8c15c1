package conn

import (
	"sync"
	"testing"
	"time"
)

// Every call is taken exactly once.
func TestQueueLosesNothing(t *testing.T) {
	const putters, each = 8, 5000
	var q queue
	var all sync.WaitGroup
	for range putters {
		all.Go(func() {
			for range each {
				q.put(&Call{})
			}
		})
	}
	seen := map[*Call]int{}
	for deadline := time.Now().Add(time.Minute); len(seen) < putters*each && time.Now().Before(deadline); {
		for taken := q.take(); taken.len > 0; {
			k := taken.pop()
			if seen[k]++; seen[k] > 1 {
				t.Fatal("a message was taken twice")
			}
		}
	}
	if len(seen) < putters*each {
		t.Fatalf("%d of %d messages were taken", len(seen), putters*each)
	}
	all.Wait()
}

func TestAClosedQueueKeepsItsCalls(t *testing.T) {
	var q queue
	calls := []*Call{{}, {}}
	for i, k := range calls {
		if wake, ok := q.put(k); !ok || wake != (i == 0) {
			t.Fatalf("call %d: accepted %v, wake %v", i, ok, wake)
		}
	}
	q.remove(calls[0])
	q.close()
	if _, ok := q.put(&Call{}); ok {
		t.Error("a closed queue accepts a call")
	}
	if taken := q.take(); taken.len != 1 || taken.first != calls[1] {
		t.Errorf("took %+v, want the second call", taken)
	}
}
