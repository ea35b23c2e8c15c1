package leader

import (
	"fmt"

	"github.com/anodekv/anode/txn"
)

// memoryLimit is how much memory the data of a shard may take, and the name of the node that sets
// the limit. 0 is no limit.
type memoryLimit struct {
	bytes int64
	node  string
}

// SetMemory sets how much memory the shard's data may take, and which member's node has the least
// room. 0 is no limit. The leader refuses new writes beyond the limit. The log is applied
// regardless of it.
func (l *Leader) SetMemory(bytes int64, node string) { l.memory = memoryLimit{bytes, node} }

// outOfMemory returns why there is no room for a command of so many bytes, or nil. Only commands
// that write values are refused.
func (l *Leader) outOfMemory(work *txn.Work, size int) *txn.Refusal {
	if l.memory.bytes == 0 || l.state.Memory()+int64(l.inFlight.bytes+size) <= l.memory.bytes || !writesValues(work) {
		return nil
	}
	l.garbage.wanted, l.garbage.wantedUntil = int64(l.inFlight.bytes+size), l.now.Add(wantedTime)
	return l.noRoomFor(size)
}

func (l *Leader) noRoomFor(size int) *txn.Refusal {
	needs := ""
	if size > quickBytes {
		needs = fmt.Sprintf("the transaction needs %d MB, ", size/1e6)
	}
	return &txn.Refusal{Reason: txn.ReasonOutOfMemory, Detail: needs + fmt.Sprintf(
		"the shard's data takes %d MB, and its node %s has room for %d MB: delete something, or raise memory-limit there",
		l.state.Memory()/1e6, l.memory.node, l.memory.bytes/1e6)}
}

func writesValues(work *txn.Work) bool {
	if work == nil {
		return false
	}
	for i := range work.Writes {
		if !work.Writes[i].Delete {
			return true
		}
	}
	return false
}
