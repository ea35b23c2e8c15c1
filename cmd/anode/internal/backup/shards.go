package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/internal/directory"
	"github.com/anodekv/anode/shard"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn"
)

// Shards come to a node and leave it. A backup has those of which the node is a member by its own
// directory. The journal of a new member begins with a checkpoint from before the change, and that
// of a former one ends after it. So there is no gap if both are followed.

// undecidedTime is longer than the end of a backup in which outcomes of transactions are missing.
const undecidedTime = txn.Timestamp(60e9)

// layout returns the topology and the founding number that the node has stored. An earlier version
// stores no topology, and has that of its configuration. The number is 0 then.
func layout(node *server.Config) (top shard.Topology, founding uint64, err error) {
	path := filepath.Join(node.DataDir, directory.FileName)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return node.Topology, 0, nil
	}
	if err != nil {
		return top, 0, err
	}
	switch f, err := directory.Decode(b); {
	case err != nil:
		return top, 0, fmt.Errorf("%s: %w: restart the node, which gets it from the others", path, err)
	case f.Name != "" && f.Name != node.Name:
		return top, 0, fmt.Errorf("%s is the data directory of node %s, not of %s: name the node with --node", node.DataDir, f.Name, node.Name)
	case f.Directory.Complete() && f.Directory.Founding != 0:
		return f.Directory.Topology(), f.Directory.Founding, nil
	}
	return node.Topology, 0, nil
}

// Topology returns the layout of the cluster at the last update.
func (b *Backup) Topology() *shard.Topology { return &b.top }

// followLayout begins to back up the shards that have come, and ends with those that have left.
func (b *Backup) followLayout() (failed error) {
	switch top, founding, err := layout(b.node); {
	case err != nil:
		failed = err
	case founding == 0: // a running node writes the file again
	case b.founding != 0 && founding != b.founding:
		return fmt.Errorf("%s: %w, of a cluster that was founded later or earlier", b.node.DataDir, journal.ErrForeign)
	default:
		b.top, b.founding = top, founding
	}
	var shards []followed
	for _, s := range b.top.ReplicasOn(b.node.Name) {
		if i := slices.IndexFunc(b.shards, func(f followed) bool { return f.id == s.Group }); i >= 0 {
			shards, b.shards = append(shards, b.shards[i]), slices.Delete(b.shards, i, i+1)
			continue
		}
		from := server.JournalDir(b.node.DataDir, s.Group)
		shards = append(shards, followed{journal.NewBackup(from, shardDir(b.dir, s.Group), b.info.Founding), s.Group})
	}
	for _, left := range b.shards {
		if err := left.Finish(); err != nil {
			failed = errors.Join(failed, fmt.Errorf("back up the end of %v, which has left the node: %w", left.id, err))
		}
	}
	b.shards = shards
	return failed
}

// journalsOf returns the backups of a shard that some nodes have in the directory of all nodes.
func (b *Backup) journalsOf(id shard.ID, of func(node string) bool) (dirs []string) {
	root := filepath.Dir(b.dir)
	nodes, _ := os.ReadDir(root) // a reader of the backup reports that
	for _, node := range nodes {
		if of(node.Name()) {
			dirs = append(dirs, journalsIn(shardDir(filepath.Join(root, node.Name()), id))...)
		}
	}
	return dirs
}

func journalsIn(dir string) (dirs []string) {
	entries, _ := os.ReadDir(dir) // most nodes lack most shards
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), "journal-") {
			dirs = append(dirs, filepath.Join(dir, e.Name()))
		}
	}
	return dirs
}

func anyNode(string) bool { return true }

// lastWritten returns when a file in some directories was last written, or the zero time.
func lastWritten(dirs []string) (last time.Time) {
	for _, dir := range dirs {
		entries, _ := os.ReadDir(dir) // a reader of the backup reports that
		for _, e := range entries {
			if info, err := e.Info(); err == nil && info.ModTime().After(last) {
				last = info.ModTime()
			}
		}
	}
	return last
}

// Stranded returns the shards that the directory of all nodes has only from former members, or
// longer from them than from a present one. Nothing can be restored from there after they have
// left.
func (b *Backup) Stranded() (ids []shard.ID) {
	for g, group := range b.top.Groups {
		member := func(node string) bool { return slices.Contains(group.Members, node) }
		if id := shard.ID(g); !member(b.node.Name) &&
			lastWritten(b.journalsOf(id, anyNode)).Sub(lastWritten(b.journalsOf(id, member))) > time.Duration(undecidedTime) {
			ids = append(ids, id)
		}
	}
	return ids
}

// endOf returns the last time that any node's backup has of a shard, or 0.
func (b *Backup) endOf(id shard.ID) (end txn.Timestamp) {
	a := &Archive{info: b.info}
	for _, dir := range b.journalsOf(id, anyNode) {
		if r, err := a.openReplica(dir); err == nil {
			end = max(end, r.end)
		}
	}
	return end
}
