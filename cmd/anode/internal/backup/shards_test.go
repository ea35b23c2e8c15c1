package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/opendir"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/topology"
)

// handover is a world with two shards on node a, of which shard 1 moves to the new node d.
type handover struct {
	*world
	known metadata.Metadata
	d     server.Config // it has joined, so its configuration has no topology
	into  string
}

func newMove(t *testing.T, into string, segmentBytes int) *handover {
	m := &handover{world: newWorldWith(t, 2, 2, segmentBytes), d: server.Config{Name: "d", DataDir: t.TempDir(), Durability: server.Async}, into: into}
	m.known = metadata.New(&m.node.Topology)
	m.known.Bootstrap = 77
	m.known.AddNode(metadata.Node{Name: "d", Host: "127.0.0.2", Port: 7000})
	m.publish()
	return m
}

func (m *handover) must(err error) {
	if m.t.Helper(); err != nil {
		m.t.Fatal(err)
	}
}

func (m *handover) publish() {
	for _, node := range []*server.Config{&m.node, &m.d} {
		f := metadata.File{Metadata: m.known, Name: node.Name}
		m.must(os.WriteFile(filepath.Join(node.DataDir, metadata.FileName), f.Encode(), 0o600))
	}
}

// work runs transactions, and returns a time at which all have ended.
func (m *handover) work() txn.Timestamp {
	for range 100 {
		m.step()
	}
	m.settle()
	m.now += 10_000_000
	at := m.now
	m.now += 10_000_000
	m.settle()
	return at
}

// handOver gives d a journal that begins with a checkpoint. a has a little more, and deletes it.
func (m *handover) handOver() {
	s := m.shards[1]
	learner, _, err := journal.Open(journal.Config{Dir: server.JournalDir(m.d.DataDir, 1), Incarnation: 1, SegmentBytes: 16 << 10,
		Owner: journal.Owner{Cluster: 9, Bootstrap: 77, Shard: 1, Replica: journal.AnyReplica}}, &span{})
	m.must(err)
	m.t.Cleanup(learner.Abandon)
	s.Abandon()
	s.Journal = learner
	m.append(s, &paxos.JournalRecords{Enter: &paxos.Enter{View: 1, From: s.state.Applied(), Begins: paxos.Replaced}})
	m.checkpoint(s)
	m.known.AddShard(metadata.Shard{ID: 1, Epoch: 1, Served: true, Members: []string{"d"}})
	m.publish()
	m.must(journal.Discard(server.JournalDir(m.node.DataDir, 1)))
	_, err = journal.Sweep(m.node.DataDir, false)
	m.must(err)
}

func (m *handover) begin(node *server.Config) *Backup {
	b, err := Begin(node, m.into)
	m.must(err)
	m.t.Cleanup(b.Close)
	m.must(b.Update(context.Background()))
	return b
}

// restore returns an error unless the backup has the state at a time.
func (m *handover) restore(at txn.Timestamp) error {
	a, err := Open(m.into)
	if err != nil {
		return err
	}
	path := m.dumpPath()
	if _, err := dumpTo(a, timeOf(at), path); err != nil {
		return err
	}
	if got, want := read(m.t, path), m.at(at); !maps.Equal(got, want) {
		return fmt.Errorf("at %v: %s", timeOf(at), difference(got, want))
	}
	return nil
}

// followsAMove backs both nodes up all the time. Files are copied, so a's last writes are in a
// journal that is deleted before the next update.
func followsAMove(t *testing.T) string {
	into, err := os.MkdirTemp("/dev/shm", "anode-test-")
	if err != nil {
		into = t.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(into) })
	m := newMove(t, into, 16<<10)
	times := []txn.Timestamp{m.work()}
	a, d := m.begin(&m.node), m.begin(&m.d)
	times = append(times, m.work()) // in further segments
	m.handOver()
	times = append(times, m.work())
	if err := errors.Join(a.Update(context.Background()), d.Update(context.Background())); err != nil || report(t, a).Shards != 1 || report(t, d).Shards != 1 || len(report(t, a).Stranded) > 0 {
		return fmt.Sprintf("%d and %d shards, %v are stranded: %v", report(t, a).Shards, report(t, d).Shards, report(t, a).Stranded, err)
	}
	for _, at := range times {
		if err := m.restore(at); err != nil {
			return err.Error()
		}
	}
	if spared, err := journal.Sweep(m.node.DataDir, false); spared || err != nil {
		return fmt.Sprint("the node keeps the journal that is saved: ", err)
	}
	m.must(drop(a, times[2]))
	if left := opendir.Glob(shardDir(a.dir, 1), "*"); len(left) > 0 {
		return fmt.Sprint(left, " is not needed, and stays")
	}
	m.must(m.restore(times[2]))
	return ""
}

func TestABackupFollowsAShardThatMoves(t *testing.T) {
	if why := followsAMove(t); why != "" {
		t.Error(why)
	}
}

// keepsWhatHasMoved backs up now and then, and at first only node a.
func keepsWhatHasMoved(t *testing.T) string {
	m := newMove(t, t.TempDir(), 16<<10)
	before := m.work()
	m.backUp(m.into)
	m.must(os.Rename(m.into, m.into+".linked")) // so that the backup does not grow with the journals
	copyTree(t, m.into+".linked", m.into)
	missed := m.work()
	m.handOver()
	for range 3 {
		m.now += txn.Timestamp(time.Hour)
		m.work()
		m.backUp(m.into)
		m.checkpoint(m.shards[0])
	}
	after := m.work()
	a := m.begin(&m.node)
	stale := filepath.Join(shardDir(filepath.Join(m.into, "d"), 1), "journal-0", "segment") // of a service that has stopped
	m.must(errors.Join(os.MkdirAll(filepath.Dir(stale), 0o700), os.WriteFile(stale, nil, 0o600), os.Chtimes(stale, time.Time{}, time.Now().Add(-time.Hour))))
	if !slices.Equal(report(t, a).Stranded, []topology.ID{1}) {
		return fmt.Sprint(report(t, a).Stranded, " are stranded")
	}
	m.must(errors.Join(drop(a, after), os.RemoveAll(filepath.Join(m.into, "d"))))
	if err := m.restore(before); err != nil {
		return fmt.Sprint("the last complete time is lost: ", err)
	}
	if err := m.restore(after); err == nil || !strings.Contains(err.Error(), "outside of the backup") {
		return fmt.Sprint("a time after the move: ", err)
	}
	m.begin(&m.d)
	if err := m.restore(missed); err == nil || !strings.Contains(err.Error(), "the backup of shard 1 has a gap") {
		return fmt.Sprint("a time between both backups: ", err)
	}
	m.must(errors.Join(m.restore(before), m.restore(after)))
	return ""
}

func TestKeepSparesTheLastTimeBeforeAShardHasMoved(t *testing.T) {
	if why := keepsWhatHasMoved(t); why != "" {
		t.Error(why)
	}
}

func TestABackupChecksWhoseDirectoryItReads(t *testing.T) {
	m := newMove(t, t.TempDir(), 16<<10)
	d := m.begin(&m.d)
	m.known.Bootstrap++
	m.publish()
	if err := d.Update(context.Background()); !errors.Is(err, journal.ErrForeign) {
		t.Errorf("another founding: %v", err)
	}
	m.d.Name = "e"
	if _, err := Begin(&m.d, m.into); err == nil || !strings.Contains(err.Error(), "of node d, not of e") {
		t.Errorf("another name: %v", err)
	}
}
