package backup

import (
	"slices"
	"time"

	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// SettleTime is how long transactions need to end while all shards serve, even if their clients
// have died.
const SettleTime = time.Second

// votes has the Prepares of a log whose outcomes have not followed. No time after a yes can be
// restored without its outcome. But only the state tells a yes from a no, which has no outcome in
// the log. So a vote counts as yes until its client is done with it, or until two timestamps show
// that all shards have served for [SettleTime].
type votes map[txn.ClientID][]vote

type vote struct {
	Seq  uint64        `json:"Seq"`
	Time txn.Timestamp `json:"Time"`
	// Timestamp: the transaction is empty, as that of a snapshot read.
	Timestamp bool `json:"Moment"`
	// Served is the time of day of the first timestamp after the vote, or 0.
	Served txn.Timestamp `json:"Served"`
}

func (all votes) remove(client txn.ClientID, ended func(vote) bool) {
	if open, ok := all[client]; ok {
		all[client] = slices.DeleteFunc(open, ended)
		if len(all[client]) == 0 {
			delete(all, client)
		}
	}
}

// pass ends the votes below the low-water mark of a client.
func (all votes) pass(client txn.ClientID, lowWater uint64) {
	all.remove(client, func(v vote) bool { return v.Seq < lowWater })
}

// decide ends the vote of a transaction, and reports whether that is a timestamp.
func (all votes) decide(id txn.ID) bool {
	moment := slices.ContainsFunc(all[id.Client], func(v vote) bool { return v.Seq == id.Seq && v.Timestamp })
	all.remove(id.Client, func(v vote) bool { return v.Seq == id.Seq })
	return moment
}

// lastVotes is the place of one vote that stands for all last Prepares that the log does not show
// to be on disk. Time is that of the first, and Seq that of the latest. No client has this ID.
const lastVotes txn.ClientID = 0

// addLast adds a last Prepare whose time lies between two others.
func (all votes) addLast(from, to txn.Timestamp) {
	if open := all[lastVotes]; len(open) > 0 {
		from = open[0].Time
	}
	all[lastVotes] = []vote{{Seq: uint64(to), Time: from}}
}

// prove ends the last Prepares up to a time.
func (all votes) prove(durable txn.Timestamp) {
	all.pass(lastVotes, uint64(durable)+1)
	if open := all[lastVotes]; len(open) > 0 {
		open[0].Time = max(open[0].Time, durable+1)
	}
}

// serve notes that all shards have served at a time of day.
func (all votes) serve(wall txn.Timestamp) {
	for client, open := range all {
		for i := range open {
			if open[i].Served == 0 || open[i].Served > wall {
				open[i].Served = wall
			}
		}
		all.remove(client, func(v vote) bool { return wall-v.Served >= txn.Timestamp(SettleTime) })
	}
}

// decided returns the last time that needs none of the outcomes.
func (all votes) decided() txn.Timestamp {
	last := twopc.Never
	for _, open := range all {
		for _, v := range open {
			if !v.Timestamp {
				last = min(last, v.Time-1)
			}
		}
	}
	return last
}
