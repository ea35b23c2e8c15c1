package participant

import (
	"encoding/binary"
	"slices"

	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/twopc"
	"github.com/cespare/xxhash/v2"
)

// Recent commits. After a power loss each shard may have lost another part of its last moment. To
// find out which transactions are left in part, a shard must know its latest commits over several
// shards. Their records may be gone, because the client has raised its low-water mark.

// maxRecent bounds the list. It is enough for 100 ms with 300,000 commits per second.
const maxRecent = 1 << 15

// RecentCommit is a transaction over several shards that has written here.
type RecentCommit struct {
	ID   txn.ID
	Time txn.Timestamp
	// Applied is the shard's clock when the commit was applied here. That can be much later.
	Applied txn.Timestamp
	Members []twopc.Member
}

// recentCommits are the recent commits in the order of the log. Snapshots share the elements of the
// list, which never change.
type recentCommits struct {
	list   []RecentCommit
	digest uint64 // the sum of those of the list
}

func newRecentCommits(list []RecentCommit) (r recentCommits) {
	r.list = list
	for i := range list {
		r.digest += list[i].digest()
	}
	return r
}

// rememberCommit adds a commit to the recent ones, and drops those that are too old.
func (s *State) rememberCommit(r *record, time txn.Timestamp) {
	if meaning(s.level).forgetsCommits() || len(r.members) < 2 || len(r.prepare.Work.Writes) == 0 {
		return
	}
	recent := &s.recent
	recent.list = append(recent.list, RecentCommit{r.id, time, s.clock, r.members})
	recent.digest += recent.list[len(recent.list)-1].digest()
	for recent.list[0].Applied < s.clock-times.RecentTime || len(recent.list) > maxRecent {
		recent.digest -= recent.list[0].digest()
		recent.list = recent.list[1:]
	}
}

func (c *RecentCommit) digest() uint64 {
	var b [33]byte
	b[0] = 'c'
	binary.LittleEndian.PutUint64(b[1:], uint64(c.ID.Client))
	binary.LittleEndian.PutUint64(b[9:], c.ID.Seq)
	binary.LittleEndian.PutUint64(b[17:], uint64(c.Time))
	binary.LittleEndian.PutUint64(b[25:], uint64(c.Applied))
	return xxhash.Sum64(b[:])
}

// Committed returns when a transaction over several shards has committed, if it did so recently.
// The answer is known even if the record of the transaction is gone.
func (r *Reader) Committed(id txn.ID) (txn.Timestamp, bool) {
	for i := range r.endings {
		committed := r.endings[i].Committed
		if i, ok := slices.BinarySearchFunc(committed, id, compareVote); ok {
			return committed[i].Time, true
		}
	}
	for i := len(r.recent.list) - 1; i >= 0; i-- {
		if c := &r.recent.list[i]; c.ID == id {
			return c.Time, true
		}
	}
	return 0, false
}

func compareVote(v twopc.Vote, id txn.ID) int { return v.ID.Compare(id) }

// SharesTransactions reports whether the shard has a prepared transaction, or remembers a commit
// over several shards.
func (r *Reader) SharesTransactions() bool { return len(r.recent.list) > 0 || len(r.Prepared()) > 0 }
