package worktest_test

import (
	"bytes"
	"flag"
	"io"
	"os"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/engine"
	"github.com/anodekv/anode/shard/engine/worktest"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/mvcc"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/slots"
)

var seed = flag.Uint64("work.seed", 1, "draws the shapes of data")

const (
	// At ten times the size, the longest iteration and the total may grow by these factors.
	// Searches take a few more steps, and the tables of the index have a random seed.
	longestFactor = 3
	totalFactor   = 15
	// fewSteps take well under a millisecond. An iteration may always have so many.
	fewSteps = 20_000
	// pieceBytes is how much of a checkpoint is written or read at a time.
	pieceBytes = 64 << 10
)

type phase struct {
	name string
	run  func(*loaded)
}

// Each story begins with new data.
var stories = map[string][]phase{
	"moved": {
		{"read of the past", (*loaded).readPast},
		{"validation", (*loaded).validateAll},
		{"new slots", (*loaded).validateAfterNewSlots},
		{"rollback", (*loaded).rollBack},
		{"copy", (*loaded).copyToMember},
		{"checkpoint", (*loaded).writeCheckpoint},
		{"start", (*loaded).start},
		{"move", (*loaded).move},
	},
	"aged": {
		{"rest", (*loaded).rest},
		{"removal", (*loaded).age},
	},
}

func TestSlowNoIterationGrowsWithTheData(t *testing.T) {
	if os.Getenv(countingVariable) == "" {
		output, err := runCounting(buildCounting(t), "", "")
		t.Log(output)
		must(t, err)
		return
	}
	for _, s := range drawShapes(*seed) {
		for name, phases := range stories {
			t.Run(s.name+"-"+name, func(t *testing.T) { compare(t, s, phases) })
		}
	}
}

func compare(t *testing.T, s shape, phases []phase) {
	one, ten := load(newCluster(t), s, 1), load(newCluster(t), s, 10)
	judge := func(name string) {
		small, large := one.cost, ten.cost
		t.Logf("%-16s longest %7d and %7d, total %9d and %9d", name, small.longest, large.longest, small.total, large.total)
		if small.total == 0 {
			t.Fatalf("%s: nothing was counted", name)
		}
		if large.longest > max(longestFactor*small.longest, fewSteps) || large.total > totalFactor*small.total {
			t.Errorf("%s: the work grows too fast with %+v", name, s)
		}
	}
	judge("writes")
	for _, p := range phases {
		for _, l := range []*loaded{one, ten} {
			l.run(20 * iteration)
			l.cost = cost{}
			p.run(l)
		}
		judge(p.name)
	}
}

// readPast reads the oldest version of the hot key, also by a scan.
func (l *loaded) readPast() {
	key := l.key('a', 0)
	var read txn.ReadReply
	request := txn.ReadRequestBody.Append(nil, &txn.ReadRequest{Nonce: 1, Keys: [][]byte{key}, Time: l.began})
	must(l.t, txn.ReadReplyBody.Decode(l.ask(0, wire.KindRead, wire.KindReadReply, request)[0].Body, &read))
	var scan txn.ScanReply
	request = txn.ScanRequestBody.Append(nil, &txn.ScanRequest{Nonce: 2, End: []byte("b"), Time: l.began})
	must(l.t, txn.ScanReplyBody.Decode(l.ask(0, wire.KindScan, wire.KindScanReply, request)[0].Body, &scan))
	if v := read.Values[0]; !v.Found || v.At.Op != l.session+1 || len(scan.Pairs) != 1 {
		l.t.Fatalf("read %+v, scanned %+v", read, scan)
	}
}

// validateAll validates a scan of all keys.
func (l *loaded) validateAll() {
	var reply txn.ValidateReply
	all := txn.Work{Ranges: []txn.Range{{At: txn.After(l.state().Applied())}}}
	request := txn.ValidateRequestBody.Append(nil, &txn.ValidateRequest{Nonce: 3, Work: all})
	must(l.t, txn.ValidateReplyBody.Decode(l.ask(0, wire.KindValidate, wire.KindValidateReply, request)[0].Body, &reply))
	if !reply.Valid {
		l.t.Fatalf("%q has changed", reply.Key)
	}
}

// newestVersions returns a store with the keys of the shard, all of time 1 and one position.
func (l *loaded) newestVersions() (*mvcc.Store, txn.Position) {
	store, at := mvcc.New(), txn.After(l.state().Applied())
	for key := range l.state().Store().Ascend(nil, nil, at) {
		store.Put(key, nil, at, 1)
	}
	return store, at
}

// validateAfterNewSlots validates a scan of all keys, after which a move has brought one more.
func (l *loaded) validateAfterNewSlots() {
	const arrival = "\xff arrival"
	store, scanned := l.newestVersions()
	store.Hide(func(key []byte) bool { return string(key) == arrival })
	store.Put([]byte(arrival), nil, txn.After(scanned.Op+1), 2)
	store.Hide(nil)

	var changed []byte
	l.cost.count(func() { changed, _ = store.ChangedIn(nil, nil, scanned) })
	if string(changed) != arrival {
		l.t.Fatalf("the first change is %q", changed)
	}
}

// rollBack takes the last write from a copy of the newest versions.
func (l *loaded) rollBack() {
	store, at := l.newestVersions()
	store.Put([]byte("late"), nil, at, 2)
	l.cost.count(func() { store.Rollback(2) })
}

// copyToMember starts a follower without its data.
func (l *loaded) copyToMember() {
	m := l.members[2]
	m.boot()
	l.await("the follower has its copy", func() bool {
		return m.engine.State().Status == paxos.Normal && m.engine.Hash() == l.leader().engine.Hash()
	})
	if n := m.engine.State().Snapshots.Restored; n != 1 {
		l.t.Fatalf("%d snapshots were restored", n)
	}
}

// writeCheckpoint reads a snapshot as a node does, after keys were overwritten.
func (l *loaded) writeCheckpoint() {
	var snapshot *participant.Snapshot
	l.cost.count(func() { snapshot = l.leader().engine.Snapshot() })
	l.writeKeys('p', l.plain, txn.Write{Value: make([]byte, l.valueBytes)})
	var cursor []byte
	for last := false; !last; l.run(iteration) {
		l.cost.count(func() {
			var data []byte
			var err error
			data, cursor, last, err = snapshot.VerifiedPiece(cursor, pieceBytes)
			must(l.t, err)
			l.checkpoint = append(l.checkpoint, data...)
			snapshot.Passed(cursor)
		})
	}
	l.savedOp = snapshot.Op()
	l.cost.count(snapshot.Release)
}

// pieces reads a checkpoint, and counts the work between two pieces as an iteration.
type pieces struct {
	from   io.Reader
	cost   *cost
	before int
}

func (p *pieces) Read(b []byte) (int, error) {
	p.lap()
	return p.from.Read(b[:min(len(b), pieceBytes)])
}

func (p *pieces) lap() {
	p.cost.add(worktest.Steps - p.before)
	p.before = worktest.Steps
}

// start loads the checkpoint.
func (l *loaded) start() {
	file := pieces{bytes.NewReader(l.checkpoint), &l.cost, worktest.Steps}
	must(l.t, engine.NewSaved(l.leader().shard(), feature.Newest).Load(l.savedOp, &file))
	file.lap()
}

// move gives all slots to shard 1. Keys expire before shard 0 purges them.
func (l *loaded) move() {
	l.metadata.AddPlan(metadata.Plan{Counter: 1, Slots: []slots.Set{1: slots.All()}})
	l.await("the keys have left", func() bool { return l.state().Stats().Store.Versions == 0 })
	if !l.members[3].engine.Participant().Value(l.key('a', 0)).Found {
		l.t.Fatal("the hot key has not arrived")
	}
}

// rest lasts until the leader has looked for idle sessions.
func (l *loaded) rest() { l.run(sessionTimeout / 6) }

// age deletes most keys under a snapshot. It waits until old versions, expired keys and idle
// sessions are gone, and then until the gaps are closed.
func (l *loaded) age() {
	snapshot := l.leader().engine.Snapshot()
	l.writeKeys('p', l.plain*9/10, txn.Write{Delete: true})
	for range 3 {
		l.run(sessionTimeout / 2)
		l.submit(l.hotWrite()) // which advances the shard's clock
	}
	l.await("all that is old is gone", func() bool {
		s := l.state().Stats()
		return s.Store.Versions <= s.Store.Keys+3 && s.Store.Expiring == 0 && s.Sessions == 1
	})
	l.cost.count(snapshot.Release)
	l.cost.count(func() { l.leader().engine.SetCompactions(1) })
	l.run(wire.Second)
}
