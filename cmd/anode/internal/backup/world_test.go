package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/anodekv/anode/cmd/anode/internal/dump"
	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/topology"
	"github.com/anodekv/anode/txn/twopc"
)

// world has the only replica of each of some shards, and one client. It knows the commit time and
// the writes of every transaction.
type world struct {
	t      testing.TB
	r      *rand.Rand
	node   server.Config
	shards []*member
	now    txn.Timestamp
	seq    uint64
	open   []*transfer // in the order of their numbers
	truth  []committed
}

type committed struct {
	time   txn.Timestamp
	writes []txn.Write
}

// member is a replica with its journal. Its clock is ahead of the world's by skew.
type member struct {
	*journal.Journal
	state   *participant.State
	session wire.Op
	skew    txn.Timestamp
	// queue has the commands of the next entry, and done what is called with their results.
	queue [][]byte
	done  []func(participant.Result)

	view wire.View
	// entries are those in the journal. As long as the disk lags, new ones are only in the state.
	entries []loggedEntry
	lags    bool
}

type loggedEntry struct {
	proposed txn.Timestamp
	commands [][]byte
}

// transfer is a transaction over two shards.
type transfer struct {
	id     txn.ID
	parts  [2]int
	writes [2]txn.Write
	votes  int
	time   txn.Timestamp
	no     bool
	// because is a participant that has voted no.
	because wire.ShardID
	ended   int // participants that have applied the outcome
}

// ringBytes is the least ring that a node chooses. The tests open hundreds of journals.
const ringBytes = 2 << 20

var secrets = [2]twopc.Secret{{1}, {2}}

func newWorld(t testing.TB, seed uint64, shards int) *world {
	return newWorldWith(t, seed, shards, 16<<10)
}

func newWorldWith(t testing.TB, seed uint64, shards int, segmentBytes int) *world {
	w := &world{t: t, r: rand.New(rand.NewPCG(seed, 1)), now: txn.Timestamp(time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC).UnixNano())}
	node := topology.Node{Name: "a", Host: "127.0.0.1", Port: 7000}
	w.node = server.Config{Name: "a", DataDir: t.TempDir(), Durability: server.Async, Topology: topology.Topology{
		Cluster: 9, Map: topology.NewMap(uint32(shards)), Nodes: []topology.Node{node}, Groups: topology.Place([]topology.Node{node}, shards, 1)}}
	skew := 3_000_000 >> (seed % 4 * 3)
	for range shards {
		w.addMember(txn.Timestamp(w.r.IntN(skew)), segmentBytes)
	}
	return w
}

// addMember starts the next shard.
func (w *world) addMember(skew txn.Timestamp, segmentBytes int) {
	i := len(w.shards)
	m := &member{state: participant.New(participant.Config{Shard: wire.ShardID(i), Map: w.node.Topology.Map}), skew: skew, view: 1}
	cfg := journal.Config{Dir: server.JournalDir(w.node.DataDir, topology.ID(i)), Incarnation: 1, SegmentBytes: segmentBytes,
		RingBytes: ringBytes, Owner: journal.Owner{Cluster: 9, Bootstrap: 77, Shard: wire.ShardID(i)}}
	var err error
	if m.Journal, _, err = journal.Open(cfg, &span{}); err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(m.Abandon)
	w.append(m, &paxos.JournalRecords{Enter: &paxos.Enter{View: 1, Begins: paxos.Empty}})
	w.shards = append(w.shards, m)
	m.add(wire.KindLevel, twopc.LevelBody.Append(nil, &twopc.Level{To: feature.Newest}), func(participant.Result) {})
	m.add(wire.KindOpenSession, wire.AppendValue(nil, &txn.OpenSession{Client: 7, First: 1}), func(r participant.Result) { m.session = r.Session })
	w.log(m)
}

func (w *world) append(m *member, r *paxos.JournalRecords) {
	if err := m.Append(r); err != nil {
		w.t.Fatal(err)
	}
}

func (m *member) add(kind wire.Kind, body []byte, done func(participant.Result)) {
	m.queue, m.done = append(m.queue, participant.Encode(kind, body)), append(m.done, done)
}

// log makes an entry of what has been queued.
func (w *world) log(m *member) {
	w.now += txn.Timestamp(w.r.IntN(100_000))
	proposed := w.now + m.skew
	body := wire.AppendStruct(nil, 2)
	body = wire.AppendInt(body, int64(proposed))
	body = wire.AppendList(body, m.queue, wire.AppendElem)
	op := m.state.Applied() + 1
	if !m.lags {
		w.append(m, &paxos.JournalRecords{Entries: []paxos.Entry{{Op: op, Body: body}}, Chosen: op - 1})
		m.entries = append(m.entries, loggedEntry{proposed, m.queue})
	}
	done, results := m.done, m.state.Apply(op, proposed, m.queue, nil)
	m.queue, m.done = nil, nil
	for i, r := range results {
		done[i](r)
	}
}

func (w *world) lowWater() uint64 {
	for len(w.open) > 0 && w.open[0].ended == 2 {
		w.open = w.open[1:]
	}
	if len(w.open) > 0 {
		return w.open[0].id.Seq
	}
	return w.seq
}

// key returns a random key of a shard.
func (w *world) key(id int) []byte {
	for {
		k := fmt.Appendf(nil, "key-%d", w.r.IntN(40*len(w.shards)))
		if k[len(k)-1] == '7' { // an element of a Redis collection
			k = append([]byte{0, 'e', 0, byte(len(k))}, k...)
		}
		if w.shards[id].state.Ownership().Slots.HasKey(k) {
			return k
		}
	}
}

func (w *world) write(id int) txn.Write {
	if w.r.IntN(6) == 0 {
		return txn.Write{Key: w.key(id), Delete: true}
	}
	return txn.Write{Key: w.key(id), Value: fmt.Append(nil, w.seq), Expiry: txn.TTL(wire.Duration(w.seq%3) * wire.Second)}
}

// step does one thing at random.
func (w *world) step() {
	var owners []int
	for id, m := range w.shards {
		if len(m.state.Ownership().Slots) > 0 {
			owners = append(owners, id)
		}
	}
	i := w.r.IntN(len(owners))
	m := owners[i]
	switch w.r.IntN(4) {
	case 0:
		w.seq++
		id, writes := txn.ID{Client: 7, Seq: w.seq}, []txn.Write{w.write(m)}
		s := &txn.Submit{ID: id, Session: w.shards[m].session, LowWater: w.lowWater(), Work: txn.Work{Writes: writes}}
		s.Ownership = w.shards[m].state.Ownership().Version
		w.shards[m].add(wire.KindSubmit, txn.SubmitBody.Append(nil, s), func(r participant.Result) {
			if r.Status == txn.StatusCommitted {
				w.truth = append(w.truth, committed{r.Time, writes})
			}
		})
	case 1:
		w.prepare(m, owners[(i+1+w.r.IntN(len(owners)-1))%len(owners)])
	default:
		if len(w.shards[m].queue) > 0 {
			w.log(w.shards[m])
		}
	}
}

func (w *world) prepare(a, b int) {
	w.seq++
	x := &transfer{id: txn.ID{Client: 7, Seq: w.seq}, parts: [2]int{min(a, b), max(a, b)}}
	p := &twopc.Prepare{ID: x.id, LowWater: w.lowWater(), Secrets: twopc.SecretHashes{Commit: secrets[0].Hash(), Abort: secrets[1].Hash()}}
	for i, id := range x.parts {
		x.writes[i] = w.write(id)
		p.Members = append(p.Members, twopc.Member{Shard: wire.ShardID(id), Session: w.shards[id].session})
	}
	w.open = append(w.open, x)
	for i, id := range x.parts {
		p.Work, p.Ownership = txn.Work{Writes: x.writes[i : i+1]}, w.shards[id].state.Ownership().Version
		w.shards[id].add(wire.KindPrepare, twopc.PrepareBody.Append(nil, p), func(r participant.Result) { w.voted(x, id, r) })
	}
}

// voted ends a transaction when all votes are there.
func (w *world) voted(x *transfer, by int, r participant.Result) {
	x.votes++
	x.time = max(x.time, r.Time)
	if r.Status != txn.StatusYes {
		x.no, x.because = true, wire.ShardID(by)
	}
	if x.votes < 2 {
		return
	}
	kind, body := wire.KindCommit, twopc.CommitBody.Append(nil, &twopc.Commit{ID: x.id, Time: x.time, Secret: secrets[0]})
	if x.no {
		kind, body = wire.KindAbort, twopc.AbortBody.Append(nil, &twopc.Abort{ID: x.id, Because: x.because, Secret: secrets[1]})
	} else {
		w.truth = append(w.truth, committed{x.time, x.writes[:]})
	}
	for _, id := range x.parts {
		w.shards[id].add(kind, body, func(participant.Result) { x.ended++ })
	}
}

// checkpoint writes a checkpoint of a shard.
func (w *world) checkpoint(m *member) {
	op := m.state.Applied()
	c, err := m.BeginCheckpoint(op,
		&paxos.JournalRecords{Enter: &paxos.Enter{View: m.view, From: op}, Chosen: op})
	if err != nil {
		w.t.Fatal(err)
	}
	data, _, _, err := m.state.Snapshot().Piece(nil, 1<<30)
	if err == nil {
		_, err = c.Write(data)
	}
	if err == nil {
		err = c.Commit()
	}
	if err != nil {
		w.t.Fatal(err)
	}
}

// settle lets all transactions end, and waits until the disk has everything that is chosen.
func (w *world) settle() {
	for range 5 {
		for _, m := range w.shards {
			if len(m.state.Ownership().Slots) == 0 {
				continue
			}
			m.add(wire.KindAdvance, twopc.AdvanceBody.Append(nil, &twopc.Advance{}), func(participant.Result) {})
			w.log(m)
		}
	}
	w.sync()
}

func (w *world) sync() {
	for _, m := range w.shards {
		for _, op := m.Durable(); !m.lags && op < m.state.Applied(); _, op = m.Durable() {
			time.Sleep(time.Millisecond)
		}
	}
}

// at returns what the keys were at a time.
func (w *world) at(t txn.Timestamp) map[string]string {
	values, times := map[string]string{}, map[string]txn.Timestamp{}
	for _, c := range w.truth {
		for _, write := range c.writes {
			key := string(write.Key)
			if c.time > t || c.time < times[key] {
				continue
			}
			times[key], values[key] = c.time, fmt.Sprintf("%s until %d", write.Value, write.Expiry.Time(c.time))
			if write.Delete {
				delete(values, key)
			}
		}
	}
	return values
}

// backUp backs all shards up.
func (w *world) backUp(into string) {
	w.t.Helper()
	b, err := Begin(&w.node, into)
	if err != nil {
		w.t.Fatal(err)
	}
	defer b.Close()
	if err := b.Update(context.Background()); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) dumpPath() string { return filepath.Join(w.t.TempDir(), "dump") }

func dumpTo(a *Archive, at time.Time, path string) (dump.Summary, error) {
	var out bytes.Buffer
	s, err := a.Dump(at, &out, io.Discard)
	return s, errors.Join(err, os.WriteFile(path, out.Bytes(), 0o600))
}

func drop(b *Backup, before txn.Timestamp) error {
	_, err := b.Drop(timeOf(before))
	return err
}

func report(t testing.TB, b *Backup) *Report {
	t.Helper()
	r, err := b.Report()
	if err != nil {
		t.Fatal(err)
	}
	return r
}
