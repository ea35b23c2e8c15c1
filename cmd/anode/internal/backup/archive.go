package backup

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/internal/opendir"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/topology"
)

// Archive is a directory with the backups of one or more nodes of a cluster.
type Archive struct {
	dir string
	// own is the directory of the node that this process backs up, or "". The backups of other
	// nodes cannot make that fail.
	own string
	// follows is set by [Backup.Follow].
	follows bool
	info    info
	// replicas are the journals of each shard. If slots have moved, a shard may have none.
	replicas [][]*replica
	// Damaged says what cannot be read. Other replicas may have it.
	Damaged []error
	// Restoring means that the last dump shows a time at which a restore into the cluster had not
	// ended.
	Restoring bool
	// cutOff has the results of [replica.cutOff], by directory.
	cutOff map[string]error
	// unread says why journals are not among the replicas, by directory.
	unread map[string]error
	// ends are only known to a restore.
	ends journalEnds
}

// Open finds the backups in a directory, or in its direct sub-directories.
func Open(dir string) (*Archive, error) {
	a := &Archive{dir: dir, ends: readEnds(dir)}
	if err := a.refresh(); err != nil {
		return nil, err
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

// refresh reads what is new in the directory.
func (a *Archive) refresh() error {
	known := byDir(a.replicas)
	a.Damaged, a.cutOff, a.unread = nil, map[string]error{}, map[string]error{}
	nodes, err := a.findNodes()
	if err != nil {
		return err
	}
	var all []*replica
	var ids []topology.ID
	for _, node := range nodes {
		for id := range topology.ID(len(a.replicas)) {
			for _, dir := range opendir.Glob(shardDir(node, id), "journal-*") {
				all, ids = append(all, cmp.Or(known[dir], &replica{dir: dir, node: node, bootstrap: a.shardMap(), losses: losses{}})), append(ids, id)
			}
		}
	}
	errs := make([]error, len(all))
	var readers errgroup.Group
	readers.SetLimit(runtime.GOMAXPROCS(0))
	for i, r := range all {
		readers.Go(func() error { errs[i] = a.read(r); return nil })
	}
	_ = readers.Wait()
	clear(a.replicas)
	for i, r := range all {
		a.Damaged = append(a.Damaged, r.damaged...)
		a.cutOff[r.dir] = r.cutOff()
		switch newer := errors.Is(errs[i], journal.ErrNewer); {
		case newer && (a.own == "" || a.own == r.node):
			return isNewer(r.dir)
		case newer:
			a.Damaged = append(a.Damaged, isNewer(r.dir))
		case errs[i] != nil:
			a.Damaged = append(a.Damaged, errs[i])
			a.unread[r.dir] = errs[i]
		default:
			a.replicas[ids[i]] = append(a.replicas[ids[i]], r)
		}
	}
	for _, warning := range a.ends.compare(a) {
		repeated := func(known error) bool { return strings.HasPrefix(warning.Error(), known.Error()) }
		a.Damaged = append(slices.DeleteFunc(a.Damaged, repeated), warning)
	}
	return nil
}

// byDir returns the journals of all shards by their directories.
func byDir(shards [][]*replica) map[string]*replica {
	all := map[string]*replica{}
	for _, r := range slices.Concat(shards...) {
		all[r.dir] = r
	}
	return all
}

// read refreshes a replica. Only the backup of its node saves its index.
func (a *Archive) read(r *replica) (err error) {
	if r.History == nil {
		if r.History, err = journal.OpenHistory(r.dir); err != nil {
			return err
		}
		r.ignoresIndex = a.ends.hasLost(r.dir)
	}
	busy := a.follows && a.own != r.node && time.Since(lastWritten(opendir.Glob(r.dir, "*"))).Abs() < time.Duration(lagTime)
	err = r.refresh(busy)
	if err == nil && r.unsaved && a.own == r.node {
		r.unsaved = r.write(r.dir) != nil // the next update reports a disk that fails
	}
	return err
}

// findNodes returns the directories of the nodes, and reads their descriptions.
func (a *Archive) findNodes() (nodes []string, err error) {
	found := opendir.Glob(a.dir, "*/"+infoFile)
	switch _, err := readInfo(a.dir); {
	case a.own != "":
	case !errors.Is(err, ErrNoBackup):
		found = []string{filepath.Join(a.dir, infoFile)}
	case len(found) == 0:
		return nil, fmt.Errorf("%w: name the directory that was given to `anode backup`%s", err, archivesIn(a.dir))
	}
	for _, path := range found {
		node := filepath.Dir(path)
		of, err := readInfo(node)
		a.info.origin = cmp.Or(a.info.origin, of.origin)
		if err == nil && of.origin != a.info.origin {
			err = fmt.Errorf("%s and %s are backups of different clusters: move one of them to another directory", cmp.Or(a.own, filepath.Dir(found[0])), node)
		}
		switch {
		case err == nil:
			a.learn(of)
			nodes = append(nodes, node)
		case a.own == "":
			return nil, err
		default:
			a.Damaged = append(a.Damaged, err)
		}
	}
	return nodes, nil
}

// archivesIn lists the sub-directories that have backups, as a hint.
func archivesIn(dir string) string {
	var hint strings.Builder
	for _, sub := range opendir.Glob(dir, "*") {
		if len(opendir.Glob(sub, "*/"+infoFile)) > 0 {
			fmt.Fprintf(&hint, "\nHint: %s has a backup, last written at %s", sub, lastWritten(opendir.Glob(sub, "*/shard-*/*/*")).UTC().Format(time.RFC3339))
		}
	}
	return hint.String()
}

func (a *Archive) learn(known info) {
	a.info = a.info.with(known)
	a.replicas = append(a.replicas, make([][]*replica, a.info.allShards()-len(a.replicas))...)
}

// lastWritten returns when one of some files was last written, or the zero time.
func lastWritten(paths []string) (last time.Time) {
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil && info.ModTime().After(last) {
			last = info.ModTime()
		}
	}
	return last
}

func shardDir(node string, id topology.ID) string {
	return filepath.Join(node, fmt.Sprintf("shard-%d", id))
}

func (a *Archive) shardMap() topology.Map {
	return topology.Map{Version: a.info.Map, Shards: a.info.Shards}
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

// longest returns the journal that ends last.
func longest(replicas []*replica) *replica {
	return slices.MaxFunc(replicas, func(x, y *replica) int { return cmp.Compare(x.end, y.end) })
}

func timeOf(t txn.Timestamp) time.Time { return time.Unix(0, int64(t)).UTC() }
