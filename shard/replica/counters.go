package replica

import "github.com/anodekv/anode/internal/transport"

// Counters counts what happened to frames at one replica. They only grow. See package admin for the
// tags.
type Counters struct {
	FramesIn  uint64 `json:"in" metric:"frames_received_total" help:"Frames received."`
	FramesOut uint64 `json:"out" metric:"frames_sent_total" help:"Frames sent."`
	// BadFrames counts frames that are malformed or have a wrong MAC, by reason.
	BadFrames [transport.Rejects]uint64 `json:"-"`
	// NotForServers counts answers, which only clients accept.
	NotForServers uint64 `json:"not_for_servers" metric:"frames_rejected_total,reason=not_for_servers" help:"Frames that were rejected."`
	WrongCluster  uint64 `json:"wrong_cluster" metric:"frames_rejected_total,reason=wrong_cluster"`
	WrongShard    uint64 `json:"wrong_shard" metric:"frames_rejected_total,reason=wrong_shard"`
	// WrongSource counts frames of a replica from an address that is not the replica's.
	WrongSource uint64 `json:"wrong_source" metric:"frames_rejected_total,reason=wrong_source"`
	// Unproved counts requests without a valid proof of the client's address.
	Unproved uint64 `json:"unproved_address" metric:"frames_rejected_total,reason=unproved_address"`
	// ClearServed and ClearRefused count the requests of clients that have not logged in.
	ClearServed  uint64 `json:"clear_served" metric:"clear_requests_total,result=served" help:"Requests that were not encrypted. A node refuses them if encryption is required."`
	ClearRefused uint64 `json:"clear_refused" metric:"clear_requests_total,result=refused"`
	// Unreadable counts the datagrams of clients that did not decrypt. They are in BadFrames, too.
	Unreadable uint64 `json:"unreadable" metric:"unreadable_requests_total" help:"Requests that could not be decrypted. After a change of keys their clients log in again."`
	// Dropped counts frames for which one iteration had no room, and datagrams that arrived while
	// the disk failed.
	Dropped uint64 `json:"dropped" metric:"frames_unsent_total,reason=queue_full" help:"Frames that could not be sent."`
	// NoAddress counts frames for a replica whose address is not known.
	NoAddress uint64 `json:"no_address" metric:"frames_unsent_total,reason=unknown_replica"`
	Promises  uint64 `json:"promises" metric:"promises_saved_total" help:"Writes of the promise file, each synced."`
	// PromiseFailures counts failed writes of the promise.
	PromiseFailures uint64 `json:"promise_failures" metric:"promise_failures_total" help:"Failed writes of the promise file. The replica pauses until a write succeeds."`
	// JournalFailures counts the attempts to write to a journal without room.
	JournalFailures uint64 `json:"journal_failures" metric:"journal_full_total" help:"How often the journal had no room, because the disk is too slow. The replica pauses then."`
	// JournalLags counts how often the disk fell behind by more than the loss window.
	JournalLags uint64 `json:"journal_lags" metric:"journal_lags_total" help:"How often the disk fell behind by more than loss-window. The replica acknowledges no writes then."`
	// ClockSets counts how often the wall clock was set by more than half a second.
	ClockSets uint64 `json:"clock_sets" metric:"clock_set_total" help:"How often the wall clock was set by more than half a second. The clocks of the shards follow the median of their nodes' clocks, and never go back."`
}
