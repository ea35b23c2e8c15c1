package backup

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"time"

	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc/participant"
)

// headBytes is more than the head of a checkpoint usually has, and maxHead more than it can have.
const headBytes, maxHead = 1 << 16, 1 << 24

// Archive is a directory with the backups of one or more nodes of a cluster.
type Archive struct {
	info info
	// replicas are the journals of each shard. If slots have moved, a shard may have none.
	replicas [][]*replica
	// Damaged says what cannot be read. Other replicas may have it.
	Damaged []error
}

// replica is the backup of one journal.
type replica struct {
	*journal.History
	dir    string
	starts []start // in the order of time
	// first is the time of the first entry, if the log is there from its beginning.
	first txn.Timestamp
	// end is the time up to which the journal is known to contain everything.
	end txn.Timestamp
	// wall is the time of day of the last entry. Times after undated are times of day.
	wall, undated txn.Timestamp
	losses        losses
}

// start is where a replay can begin: a checkpoint, or 0 for the beginning of the log.
type start struct {
	checkpoint uint64
	// clock is the first time that can be restored from here. It is 0 for the beginning of a new
	// cluster, because a shard is empty before its first entry.
	clock      txn.Timestamp
	generation wire.Generation
	// clocks are those of the checkpoint.
	clocks clocks
}

// Open finds the backups in a directory, or in its direct sub-directories.
func Open(dir string) (*Archive, error) {
	nodes := []string{dir}
	if _, err := readInfo(dir); errors.Is(err, ErrNoBackup) {
		found, _ := filepath.Glob(filepath.Join(dir, "*", infoFile)) // the pattern is valid
		if len(found) == 0 {
			return nil, fmt.Errorf("%w: name the directory that was given to `anode backup`", err)
		}
		nodes = nil
		for _, path := range found {
			nodes = append(nodes, filepath.Dir(path))
		}
	}
	a := &Archive{}
	for i, node := range nodes {
		of, err := readInfo(node)
		if err != nil {
			return nil, err
		}
		if i == 0 {
			a.info = of
		}
		if of.origin != a.info.origin {
			return nil, fmt.Errorf("%s and %s are backups of different clusters: move one of them to another directory", nodes[0], node)
		}
		a.info = a.info.with(of)
	}
	a.replicas = make([][]*replica, a.info.allShards())
	for _, node := range nodes {
		if err := a.addNode(node); err != nil {
			return nil, err
		}
	}
	for id, all := range a.replicas {
		if len(all) == 0 && len(a.info.Resharded) == 0 {
			return nil, errors.Join(fmt.Errorf("shard %d is missing in %s: add the backup of a node that has it", id, dir), errors.Join(a.Damaged...))
		}
	}
	if len(slices.Concat(a.replicas...)) == 0 {
		return nil, errors.Join(fmt.Errorf("all shards are missing in %s: add the backups of nodes that have them", dir), errors.Join(a.Damaged...))
	}
	return a, nil
}

func (a *Archive) addNode(dir string) error {
	for id := range a.replicas {
		journals, _ := filepath.Glob(filepath.Join(shardDir(dir, shard.ID(id)), "journal-*"))
		for _, path := range journals {
			r, err := a.openReplica(path)
			if errors.Is(err, journal.ErrNewer) {
				return isNewer(path)
			}
			if err != nil {
				a.Damaged = append(a.Damaged, err)
				continue
			}
			a.replicas[id] = append(a.replicas[id], r)
		}
	}
	return nil
}

func shardDir(node string, id shard.ID) string {
	return filepath.Join(node, fmt.Sprintf("shard-%d", id))
}

// openReplica finds out which time a journal covers.
func (a *Archive) openReplica(dir string) (*replica, error) {
	h, err := journal.OpenHistory(dir)
	if err != nil {
		return nil, err
	}
	r := &replica{History: h, dir: dir, losses: losses{}}
	if h.Whole() {
		var first span
		err := h.Skim(0, &first, func() bool { return first.begin > 0 })
		if errors.Is(err, journal.ErrNewer) {
			return nil, err
		}
		if r.first = first.begin; r.first > 0 { // what is missing behind it matters only to those who need it
			s := start{generation: first.generation}
			if first.generation > 0 {
				s.clock = r.first
			}
			r.starts = append(r.starts, s)
		}
	}
	for _, n := range h.Checkpoints {
		head, err := a.headOf(h, n)
		if errors.Is(err, journal.ErrNewer) {
			return nil, err
		}
		if err != nil {
			a.Damaged = append(a.Damaged, err)
			continue
		}
		s := start{n, head.Clock(), head.Op().Generation(), clocks{head.Clock(), head.Shift(), head.Undated()}}
		usable, err := r.addLosses(&s, head.Endings())
		if err != nil {
			return nil, err
		}
		if usable {
			r.starts = append(r.starts, s)
		}
	}
	if len(r.starts) == 0 {
		return nil, fmt.Errorf("%s has no usable checkpoint yet, and no beginning of the log", dir)
	}
	last := r.starts[len(r.starts)-1]
	rest := span{end: last.clock, clocks: last.clocks}
	if err := h.Skim(last.checkpoint, &rest, func() bool { return false }); err != nil {
		return nil, err
	}
	r.end, r.wall, r.undated = rest.end, rest.wall, rest.undated
	return r, nil
}

// headOf returns the beginning of the state in a checkpoint.
func (a *Archive) headOf(h *journal.History, checkpoint uint64) (*participant.Staging, error) {
	for size := headBytes; ; size *= 4 {
		b := make([]byte, size)
		n, err := h.Peek(checkpoint, b)
		if err != nil {
			return nil, err
		}
		state := participant.New(participant.Config{Group: h.Owner.Group, Map: a.shardMap()}).Stage()
		err = state.Add(b[:n])
		switch {
		case state.Level() > participant.NewestLevel:
			return nil, journal.ErrNewer
		case state.Level() > 0:
			return state, nil
		case err != nil || n < size || size >= maxHead:
			return nil, fmt.Errorf("checkpoint %016x of shard %d is damaged: %w",
				checkpoint, h.Owner.Group, errors.Join(err, participant.ErrSnapshot))
		}
	}
}

func (a *Archive) shardMap() shard.Map { return shard.Map{Version: a.info.Map, Shards: a.info.Shards} }

// Range returns the times at which the backup can be used, as far as it has the shards. A shard
// counts only while it has slots. The end can be too late, if transactions or moves were under way.
func (a *Archive) Range() (begin, end time.Time) {
	first, last, written := txn.Timestamp(0), txn.Timestamp(math.MaxInt64), txn.Timestamp(math.MaxInt64)
	for id, all := range a.replicas {
		if len(all) > 0 && !a.info.vacant(shard.ID(id)) {
			last = min(last, lastEnd(all))
		}
	}
	last = a.limit(min(last, lastEnd(slices.Concat(a.replicas...))))
	for id, all := range a.replicas {
		b := txn.Timestamp(math.MaxInt64)
		for _, r := range all {
			if b = min(b, r.starts[0].clock); r.first > 0 {
				written = min(written, r.first)
			}
		}
		if a.info.vacant(shard.ID(id)) {
			if left := a.info.Resharded[id].Changed; b > left || lastEnd(all) < min(left, last) {
				b = left // its last move
			}
		}
		if b < math.MaxInt64 {
			first = max(first, b)
		}
	}
	if first == 0 {
		first = written // nobody asks for the time before the cluster
	}
	return timeOf(first), timeOf(last)
}

// earliest returns the first time that any journal has.
func (a *Archive) earliest() txn.Timestamp {
	first := txn.Timestamp(math.MaxInt64)
	for _, r := range slices.Concat(a.replicas...) {
		first = min(first, max(r.first, r.starts[0].clock))
	}
	return first
}

// lastEnd returns the latest end of some journals, or 0.
func lastEnd(replicas []*replica) (end txn.Timestamp) {
	for _, r := range replicas {
		end = max(end, r.end)
	}
	return end
}

func timeOf(t txn.Timestamp) time.Time { return time.Unix(0, int64(t)).UTC() }
