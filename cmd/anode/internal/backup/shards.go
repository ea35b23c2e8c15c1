package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/anodekv/anode/internal/parse"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
)

// Shards come to a node and leave it. A backup has those of which the node is a member by its own
// metadata. The journal of a new member begins with a checkpoint from before the change, and that
// of a former one ends after it. So there is no gap if both are followed.

// layout is what a node has stored about its cluster. An earlier version stores no topology, and
// has that of its configuration. The bootstrap number is 0 then.
type layout struct {
	top     topology.Topology
	known   info
	entries slots.Entries
	removed bool // the node has left the cluster
}

func readLayout(node *server.Config) (layout, error) {
	top := node.Topology
	l := layout{top: top, known: info{Version: firstVersion, origin: origin{Cluster: top.Cluster, Shards: top.Map.Shards, Map: top.Map.Version}}}
	path := filepath.Join(node.DataDir, metadata.FileName)
	b, err := parse.ReadFile(path, metadata.MaxFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return l, nil
	}
	if err != nil {
		return l, err
	}
	switch f, err := metadata.Decode(b); {
	case err != nil:
		return l, fmt.Errorf("%s: %w: restart the node, which gets it from the others", path, err)
	case f.Name != "" && f.Name != node.Name:
		return l, fmt.Errorf("%s is the data directory of node %s, not of %s: name the node with --node", node.DataDir, f.Name, node.Name)
	case f.Metadata.Complete() && f.Metadata.Bootstrap != 0:
		own, _ := f.Metadata.Node(node.Name)
		return layout{f.Metadata.Topology(), infoOf(&f.Metadata), f.Metadata.Slots, own.Removed}, nil
	}
	return l, nil
}

// Topology returns the layout of the cluster at the last update.
func (b *Backup) Topology() topology.Topology {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.top
}

// Bootstrap returns the bootstrap number of a node's cluster, or 0 if it has none yet.
func Bootstrap(node *server.Config) (uint64, error) {
	l, err := readLayout(node)
	return l.known.Bootstrap, err
}

// followLayout begins to back up the shards that have come, and ends with those that have left.
func (b *Backup) followLayout() (failed error) {
	switch l, err := readLayout(b.node); {
	case err != nil:
		failed = err
	case l.known.Bootstrap == 0: // a running node writes the file again
	case b.known.Bootstrap != 0 && l.known.Bootstrap != b.known.Bootstrap:
		return fmt.Errorf("%s: %w, of a cluster that was founded later or earlier", b.node.DataDir, journal.ErrForeign)
	default:
		b.layout = l
		failed = b.learn(l.known)
	}
	var shards []*followed
	for _, s := range b.top.ReplicasOn(b.node.Name) {
		if b.removed { // it may not have heard of the new members
			break
		}
		if i := slices.IndexFunc(b.shards, func(f *followed) bool { return f.id == s.Group }); i >= 0 {
			shards, b.shards = append(shards, b.shards[i]), slices.Delete(b.shards, i, i+1)
			continue
		}
		from := server.JournalDir(b.node.DataDir, s.Group)
		shards = append(shards, &followed{Backup: journal.NewBackup(from, shardDir(b.dir, s.Group), b.info.Bootstrap), id: s.Group})
	}
	for _, left := range b.shards {
		b.finishAside(left)
	}
	b.shards = shards
	return failed
}

// learn adds to the description of the backup what is new about shards and their slots.
func (b *Backup) learn(known info) error {
	next := b.info.with(known)
	if slices.Equal(next.Resharded, b.info.Resharded) {
		return nil
	}
	if err := next.write(b.dir); err != nil {
		return err
	}
	b.info = next
	return nil
}

// notFormed reports whether an error only means that a new shard has no journal yet.
func (b *Backup) notFormed(id topology.ID, err error) bool {
	return errors.Is(err, journal.ErrNone) && b.info.vacant(id)
}
