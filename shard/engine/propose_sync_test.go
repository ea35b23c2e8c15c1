package engine_test

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn"
)

// syncedJournal writes each record to its disk after some time.
type syncedJournal struct {
	replica.Journal
	g       *shard
	takes   wire.Duration
	records []syncedRecord
}

type syncedRecord struct {
	view    wire.View
	op      wire.Op
	savedAt wire.Time
}

func (j *syncedJournal) Append(r *paxos.JournalRecords) error {
	next := j.records[len(j.records)-1]
	if r.Enter != nil {
		next = syncedRecord{view: r.Enter.View, op: r.Enter.From}
	}
	next.op += wire.Op(len(r.Entries))
	next.savedAt = j.g.now.Add(j.takes)
	j.records = append(j.records, next)
	return nil
}

func (j *syncedJournal) Positions() (end, saved uint64) {
	end = uint64(len(j.records) - 1)
	for saved < end && j.records[saved+1].savedAt <= j.g.now {
		saved++
	}
	return end, saved
}

func (j *syncedJournal) OnDisk() (wire.View, wire.Op) {
	_, saved := j.Positions()
	return j.records[saved].view, j.records[saved].op
}

// syncedShard returns a shard with durability sync, and a proposal for it.
func syncedShard(t *testing.T, diskTakes wire.Duration) (*shard, transport.Datagram) {
	g := newShardWithin(strict{t}, bothKeys, paxos.DefaultLimits())
	g.early = true
	for r := range wire.ReplicaID(members) {
		g.journals[r] = &syncedJournal{g: g, takes: diskTakes, records: make([]syncedRecord, 1)}
		g.members[r] = g.boot(r, &replica.MemoryDisk{}, replica.UserSpace{})
	}
	g.put(1, "k", "v")
	var s txn.SessionReply
	answer := g.ask(wire.KindOpenSession, txn.OpenSessionBody.Append(nil, &txn.OpenSession{Client: 2, First: 1}))
	see(txn.SessionReplyBody.Decode(answer.Body, &s) == nil, "a session opens")
	g.run(wire.Second)
	p := g.proposal(s.Session)
	return g, g.datagram(clientAddr, g.client(wire.KindPropose, p.Append(nil)), g.keys.Client)
}

// promisesWithin lets time pass, and counts the replies to proposals that have come.
func (g *shard) promisesWithin(d wire.Duration) (n int) {
	g.run(d)
	for _, datagram := range g.answers {
		transport.Each(datagram.Data, g.keys, func(f wire.Frame) {
			if f.Kind == wire.KindEarly || f.Kind == wire.KindNoted {
				n++
			}
		})
	}
	g.answers = nil
	return n
}

// syncStories are named after the mutants that they catch.
var syncStories = map[string]func(*testing.T){
	"noted-before-synced": repliesWaitForDisks,
	"early-before-synced": repliesWaitForDisks,
	"held-replies-unbounded": func(t *testing.T) {
		g, proposal := syncedShard(t, 10*iteration)
		for range 5000 {
			g.step(g.members[1], proposal)
		}
		n := g.promisesWithin(12 * iteration)
		see(n > 0 && n < 5000, fmt.Sprint("some of the replies are held: ", n))
	},
	"fast-path-saves-the-disk": func(t *testing.T) {
		g, _ := syncedShard(t, 20*iteration)
		w := newWriter(g)
		var reply txn.TxnReply
		see(txn.TxnReplyBody.Decode(g.ask(wire.KindSubmit, g.submit(9, w.session.Session, "k", "v")).Body, &reply) == nil, "a put is answered")
		see(reply.Early && reply.Saves == iteration, fmt.Sprint("the leader offers to save a round trip: ", reply.Saves))
	},
}

// repliesWaitForDisks also retransmits the proposal at a follower whose log has it by then.
func repliesWaitForDisks(t *testing.T) {
	g, proposal := syncedShard(t, 10*iteration)
	for _, m := range g.members {
		g.step(m, proposal)
	}
	see(g.promisesWithin(3*iteration) == 0, "nobody answers at once")
	g.step(g.members[1], proposal)
	see(g.promisesWithin(7*iteration) == 0, "nobody answers before its disk has the proposal")
	see(g.promisesWithin(iteration) == members+1, "all answer then")
}
