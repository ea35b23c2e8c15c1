package participant

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// The changes of a yes-vote's [twopc.Standing]. Only a withdrawable vote changes, and only once.

// nextStanding returns the standing that a Resolve gives a record. It returns false if the standing
// stays as it is.
func (r *record) nextStanding(m *twopc.Resolve) (twopc.Standing, bool) {
	switch {
	case r.standing != twopc.Withdrawable:
	case m.Bind:
		return twopc.Binding, true
	case m.Withdraw != twopc.Secret{} && m.Withdraw.Hash() == r.prepare.Withdrawal:
		return twopc.Withdrawn, true
	}
	return r.standing, false
}

func (s *State) setStanding(r *record, standing twopc.Standing) {
	s.digest -= r.digest()
	r.standing = standing
	s.digest += r.digest()
	if standing == twopc.Withdrawn {
		s.counts.Withdrawn++
	}
}

// doubtVotes marks the withdrawable votes of a copy that lacks the end of its log. If that end had
// a withdrawal, the client has retried the transaction, and a commit would apply it twice. The
// [Rollback] freezes these votes before the shard serves.
func (s *State) doubtVotes() {
	for _, id := range s.Prepared() {
		s.copyOnWrite(id.Client)
		if r := s.find(id); r.standing == twopc.Withdrawable {
			s.setStanding(r, twopc.Doubtful)
		}
	}
}

// withoutUnknownVotes drops the proposals that could be withdrawn, if the copy is older than the
// level for that. Their votes would be binding here, although the lost end may have the level and
// the withdrawal. Without a record they count as lost.
func (s *State) withoutUnknownVotes(merged [][]byte) [][]byte {
	if !meaning(s.level).bindsAllVotes() {
		return merged
	}
	return slices.DeleteFunc(slices.Clone(merged), func(command []byte) bool {
		var p twopc.Prepare
		isPrepare := len(command) > 0 && wire.Kind(command[0]) == wire.KindPrepare
		return isPrepare && twopc.PrepareBody.DecodeShared(command[1:], &p) == nil && p.Withdrawal != twopc.SecretHash{}
	})
}

// reportedStatus returns the status that others learn. A withdrawn vote is reported as an abort,
// which clients and shards of all releases know. Like every abort, it is reported only from disk.
func (r *record) reportedStatus() txn.Status {
	if r.standing == twopc.Withdrawn {
		return txn.StatusAborted
	}
	return r.status
}
