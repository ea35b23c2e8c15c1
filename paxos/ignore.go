package paxos

import "fmt"

// Reason tells why a message was ignored.
type Reason uint8

// Reasons to ignore a message. They are caused by other replicas or by the network, and are
// counted, never returned as errors.
const (
	ignoredNone Reason = iota
	IgnoredUnknownSender
	IgnoredOldIncarnation
	IgnoredOldView
	IgnoredFutureView
	IgnoredNotLeader
	IgnoredNotFollower
	IgnoredWrongStatus
	IgnoredFencing
	IgnoredMalformed
	IgnoredDuplicate
	IgnoredGap
	IgnoredAboveLast
	IgnoredStaleNonce
	IgnoredHasLeader
	IgnoredSilent
	IgnoredOldEpoch
	IgnoredFutureEpoch
	IgnoredArriving
	IgnoredOtherLayout
	IgnoredUnknownLevel
	IgnoredNoRoom
	reasons
)

var reasonNames = [reasons]string{
	ignoredNone: "none", IgnoredUnknownSender: "unknown sender", IgnoredOldIncarnation: "old incarnation",
	IgnoredOldView: "old view", IgnoredFutureView: "future view", IgnoredNotLeader: "sender does not lead",
	IgnoredNotFollower: "receiver does not lead", IgnoredWrongStatus: "wrong status", IgnoredFencing: "fencing",
	IgnoredMalformed: "malformed body", IgnoredDuplicate: "duplicate", IgnoredGap: "gap",
	IgnoredAboveLast: "above the last op", IgnoredStaleNonce: "stale nonce", IgnoredHasLeader: "sender has a leader",
	IgnoredSilent: "leader is silent", IgnoredOldEpoch: "old epoch", IgnoredFutureEpoch: "future epoch",
	IgnoredArriving: "what it asks for is on its way", IgnoredOtherLayout: "other layout",
	IgnoredUnknownLevel: "unknown feature level", IgnoredNoRoom: "no disk space",
}

func (r Reason) String() string { return nameOf("Reason", r, reasonNames[:]) }

// Ignored counts ignored messages by reason.
type Ignored [reasons]uint64

func (c *Core) ignore(r Reason) { c.ignored[r]++ }

// Ignored returns the counts since the start.
func (c *Core) Ignored() Ignored { return c.ignored }

// assert panics if an invariant does not hold. That is a bug, and to continue could spread the
// damage.
func assert(ok bool, format string, args ...any) {
	if !ok {
		violated(format, args...)
	}
}

// violated panics like assert. Frequent checks call it in a branch, so that the arguments are not
// evaluated in vain.
func violated(format string, args ...any) {
	panic("paxos: " + fmt.Sprintf(format, args...))
}
