package journal

import (
	"bytes"
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/internal/opendir"
	"github.com/anodekv/anode/paxos"
)

// Small entries cost a journal no write of its own, however long they wait.
func TestAnIdleMemberWritesNoSegment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSimNode(t, 0, 1)
		s := n.shards[0]
		n.put(10, 0) // begins a new file
		go s.writer.run()
		defer func() {
			close(s.writer.killed)
			<-s.writer.ended
		}()
		synctest.Wait()
		const entries = 4
		before := n.disk.writes
		for range entries {
			n.put(10, 0)
			time.Sleep(time.Hour)
		}
		if writes := n.disk.writes - before; writes != entries || s.acked != len(s.log) {
			t.Errorf("%d entries have taken %d writes, and %d of %d ops are durable", entries, writes, s.acked, len(s.log))
		}
		s.writer.ask(s.end)
		synctest.Wait()
		if s.writer.synced.Load() != s.end {
			t.Error("the segments lack records that were asked for")
		}
	})
}

// A record from before a trim gets into no later file, although only the node log had it.
func TestATrimLeavesNoOldRecordForLater(t *testing.T) {
	const secret = "a value that is deleted"
	n := newSimNode(t, 0, 1)
	s := n.shards[0]
	s.record(nil, []paxos.Entry{{Op: 1, Body: []byte(secret)}})
	n.writeLog()
	s.Trim(t.Context())
	n.put(10, 0)
	succeed(t, s.writeSegments())
	for _, path := range append(n.logFiles(), s.file(segmentPrefix, 0)) {
		if content, _ := os.ReadFile(path); bytes.Contains(content, []byte(secret)) {
			t.Errorf("%s has the record", path)
		}
	}
}

// following is a backup of shard 0 that stays open.
type following struct {
	*Backup
	node *simNode
	log  *NodeLogReader
}

func follow(n *simNode) *following {
	s := n.shards[0]
	f := &following{NewBackup(s.cfg.Dir, n.t.TempDir(), s.cfg.Owner.Bootstrap), n, NewNodeLogReader(n.dir)}
	n.t.Cleanup(f.Close)
	return f
}

func (f *following) update() {
	succeed(f.node.t, errors.Join(f.log.Read(), f.Update(), f.AddTail(f.log)))
}

// The log takes many laps, the journal writes segments now and then, and the node restarts. After
// each update the backup has all records. Its reader begins again only after a restart.
func TestABackupFollowsTheNodeLog(t *testing.T) {
	n := newSimNode(t, 0, 2)
	s, b := n.shards[0], follow(n)
	b.update()
	history, err := OpenHistory(b.Dir())
	succeed(t, err)
	state := &machine{}
	reader := history.NewSkimmer(0, state)
	for round := range 90 {
		for range 1 + round%13/12*30 { // now and then the backup misses whole files of the log
			n.put(1500, 0, 1)
		}
		if round%5 == 4 {
			succeed(t, errors.Join(s.writeSegments(), n.shards[1].writeSegments()))
			n.put(10, 0)
		}
		if round%40 == 39 {
			if wrong := n.restart(); wrong != "" {
				t.Fatal(wrong)
			}
			n.writeLog()
			reader = history.NewSkimmer(0, state)
		}
		b.update()
		_, err := history.Refresh()
		succeed(t, err)
		if reached, err := reader.Read(func() bool { return false }); reached != s.end || err != nil || *state != *s.stateAt(state.Op) {
			t.Fatalf("round %d: the reader is at %d of %d, %v", round, reached, s.end, err)
		}
		if kept := len(b.log.streams[s.id.stream()].data); kept > int(s.end-s.writer.synced.Load()) {
			t.Fatalf("round %d: %d bytes stay in memory", round, kept)
		}
	}
}

// An update appends one block to the tail, and writes nothing without new records.
func TestATailGrowsInPlace(t *testing.T) {
	n := newSimNode(t, 0, 1)
	b := follow(n)
	tail := func() os.FileInfo {
		b.update()
		files := opendir.Glob(b.Dir(), segmentPrefix+"*")
		info, err := os.Stat(files[len(files)-1])
		succeed(t, err)
		return info
	}
	n.put(10, 0)
	first := tail()
	for blocks := range int64(10) {
		n.put(10, 0)
		b.update()
		if now := tail(); !os.SameFile(first, now) || now.Size()/block != blocks+1 {
			t.Fatalf("after %d more entries the tail has %d bytes", blocks+1, now.Size())
		}
	}
}

// A restore has found a tail, which the running backup then removes, or begins anew.
func TestAReplayOutlivesATail(t *testing.T) {
	for _, later := range []int{0, 1} {
		n := newSimNode(t, 0, 1)
		s, b := n.shards[0], follow(n)
		succeed(t, s.writeSegments())
		for range 3 {
			n.put(10, 0)
		}
		b.update()
		history, err := OpenHistory(b.Dir())
		succeed(t, err)
		succeed(t, s.writeSegments())
		for range later {
			n.put(10, 0)
		}
		b.update()
		state := &machine{}
		if err := history.Replay(0, state, func() bool { return false }); err != nil || state.Op != s.chosen {
			t.Errorf("with %d later entries the replay ends at op %d of %d, %v", later, state.Op, s.chosen, err)
		}
	}
}
