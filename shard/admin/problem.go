package admin

import (
	"slices"
	"time"

	"github.com/anodekv/anode/txn/topology"
)

// Severity says how bad a problem is.
type Severity string

const (
	// Warning: the node is ready, and somebody should act before it no longer is.
	Warning Severity = "warning"
	// Passing: the node is not ready, but mostly becomes ready by itself, for instance after a
	// recovery. Without progress it becomes a failure.
	Passing Severity = "passing"
	// Failure: the node is not ready, and somebody has to act unless it ends soon.
	Failure Severity = "failure"
)

// Cause names a kind of problem. It is the same in JSON, metrics and the log, and never changes.
type Cause string

const (
	// CauseStuck: the loop of a replica has ended, or does not answer.
	CauseStuck Cause = "stuck"
	// CauseDataLoss: more than half of the members have lost data, and the shard is closed. It
	// waits for an operator or, with durability: async, for all of its members.
	CauseDataLoss Cause = "data_loss"
	// CauseNoQuorum: so many members do not answer that the shard serves nobody.
	CauseNoQuorum Cause = "no_quorum"
	// CauseNoLeader: enough members answer, but the shard has no leader.
	CauseNoLeader Cause = "no_leader"
	// CauseNoCommit: the leader of the shard hears enough members, but they store no entry.
	CauseNoCommit Cause = "no_commit"
	// CauseElecting: the members of the shard elect a leader.
	CauseElecting Cause = "electing"
	// CauseForming: the shard has never served, and waits until all of its members run.
	CauseForming Cause = "forming"
	// CauseRecovering: after a restart, a replica copies its data from the other members.
	CauseRecovering Cause = "recovering"
	// CauseRollingBack: after a loss of data, the shard waits for answers of other shards.
	CauseRollingBack Cause = "rolling_back"
	// CauseOffload: the configuration demands offloads, and the node works without them.
	CauseOffload Cause = "offload"
	// CauseDisk: the disk fails to save the promise or the journal of a replica, or hangs. Without
	// a shard: files of the node were removed or moved.
	CauseDisk Cause = "disk"
	// CauseDiskSpace: the disk is short of space. With a shard: a replica stores no entries.
	CauseDiskSpace Cause = "disk_space"
	// CauseUnsynced: writes wait for the disk for longer than usual.
	CauseUnsynced Cause = "unsynced"
	// CauseMemory: the data of the node nearly fills the room that the memory limit leaves for it.
	CauseMemory Cause = "memory"
	// CauseFull: the shard refuses writes that add data, because a member has no memory for them.
	// Or it refuses all writes but deletes, because no majority has disk space.
	CauseFull Cause = "full"
	// CauseClockAhead: the clock of a shard is ahead of the wall clocks of its nodes, and nearly
	// stands still until they reach it.
	CauseClockAhead Cause = "clock_ahead"
	// CauseUnresolved: the name of a host in the configuration cannot be resolved.
	CauseUnresolved Cause = "unresolved_name"
	// CauseLoopback: the host of a node is a loopback address, and other nodes are on other
	// machines.
	CauseLoopback Cause = "loopback"
	// CauseFeatureLevel: the shard uses a feature level that this version of anode does not know,
	// or has yet to raise one at which it does not serve.
	CauseFeatureLevel Cause = "feature_level"
	// CauseBootstrap: the cluster has no bootstrap number yet, because not all of its nodes have
	// been started. Or the node has not reached the cluster that it is to join.
	CauseBootstrap Cause = "founding"
	// CauseSocket: the node cannot open the Unix socket at which it takes commands.
	CauseSocket Cause = "admin_socket"
	// CauseChangeWaits: a change of the shard's members waits for a node, or for a feature level.
	CauseChangeWaits Cause = "change_waits"
	// CauseMoveWaits: the shard is to give hash slots to another shard, and makes no progress.
	CauseMoveWaits Cause = "move_waits"
	// CauseReclaiming: after a loss of data, the shard asks the other shards which hash slots it
	// owns.
	CauseReclaiming Cause = "reclaiming"
	// CauseRestoring: a restore has closed the shard to other clients. The node stays ready, so
	// that the restore can reach it.
	CauseRestoring Cause = "restoring"
	// CauseFewShards: one core limits the shard's requests or its start, and the node has more.
	CauseFewShards Cause = "few_shards"
	// CauseSlowCopy: a node that copies the shard is too slow for the shard's writes.
	CauseSlowCopy Cause = "slow_copy"
	// CauseDamaged: the data of a replica is damaged in memory, or was lately.
	CauseDamaged Cause = "damaged"
	// CauseBadCopy: a replica has rejected a snapshot from another member.
	CauseBadCopy Cause = "bad_copy"
	// CauseInDoubt: transactions hold locks, and another shard does not tell its votes.
	CauseInDoubt Cause = "in_doubt"
	// CauseDiskRetry: work with files fails or hangs, and the replicas can go on without it.
	CauseDiskRetry Cause = "disk_retry"

	// The following are about another member, or about this node if no member is named.

	// CauseSilent: it does not answer.
	CauseSilent Cause = "silent"
	// CauseDegraded: it answers, but would serve much worse than the other members.
	CauseDegraded Cause = "sick"
	// CauseBadLink: it is well, but the link to it is cut, slow, or loses packets.
	CauseBadLink Cause = "bad_link"
	// CauseOldData: its data directory is an old copy, and the other members ignore it.
	CauseOldData Cause = "old_data"
	// CauseDiffers: its data differs from the data of other members, after the same log entries.
	CauseDiffers Cause = "data_differs"
	// CauseOtherBootstrap: its data directory is left over from an earlier cluster.
	CauseOtherBootstrap Cause = "other_founding"
	// CauseWrongKey: its frames have a wrong MAC.
	CauseWrongKey Cause = "wrong_key"
	// CauseOtherVersion: it speaks another version of the protocol.
	CauseOtherVersion Cause = "other_version"
	// CauseOtherCluster: its frames are of another cluster.
	CauseOtherCluster Cause = "other_cluster"
	// CauseOtherLayout: its file lays out the cluster in another way.
	CauseOtherLayout Cause = "other_layout"
	// CauseTCPBlocked: it answers by UDP and accepts no TCP connections.
	CauseTCPBlocked Cause = "tcp_blocked"
)

// Problem is something that is wrong with a node. Health, status, metrics and the log use the same
// words for it.
type Problem struct {
	Cause    Cause    `json:"cause"`
	Severity Severity `json:"severity"`
	// Shard is the affected shard, or nil if the problem concerns the whole node.
	Shard *topology.ID `json:"shard,omitempty"`
	// Member is the name of another node that is concerned, such as one that does not answer.
	Member string `json:"member,omitempty"`
	// Since is when it began.
	Since time.Time `json:"since,omitzero"`
	// Text says what has happened, what it means, and what to do next.
	Text string `json:"text"`
	// Count is how often it has happened, if that can be counted.
	Count uint64 `json:"count,omitempty"`
	// Resolved, if set, is logged when the problem ends.
	Resolved string `json:"-"`
	// Logged: another part of the node logs the problem.
	Logged bool `json:"-"`
}

// Ready reports whether there are only warnings.
func Ready(all []Problem) bool {
	return !slices.ContainsFunc(all, func(p Problem) bool { return p.Severity != Warning })
}
