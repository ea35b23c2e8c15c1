package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/anodekv/anode/internal/fsync"
	"github.com/anodekv/anode/internal/parse"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/topology"
)

const (
	// infoFile describes the backup of a node, in its directory. The journals are in shard-N.
	infoFile = "backup.json"
	// A backup has firstVersion until a shard is added or a slot moves. Programs that know only
	// this version would leave new shards out.
	firstVersion, reshardedVersion = 1, 2
)

// info is what infoFile contains.
type info struct {
	Version int `json:"version"`
	origin
	// Resharded has all shards that the cluster has ever had, by their numbers. It is empty in
	// firstVersion. It can be outdated, so only logs decide who has owned a slot.
	Resharded []shardInfo `json:"resharded,omitempty"`
}

// origin describes the bootstrap of a cluster.
type origin struct {
	Cluster   uint64 `json:"cluster"`
	Bootstrap uint64 `json:"founding"`
	Shards    uint32 `json:"shards"`
	Map       uint64 `json:"map"`
}

// shardInfo says how many slots a shard has at an ownership version, and since when.
type shardInfo struct {
	Version wire.Op       `json:"version"`
	Slots   int           `json:"slots"`
	Changed txn.Timestamp `json:"changed"`
	Removed bool          `json:"removed,omitempty"`
}

func infoOf(d *metadata.Metadata) info {
	i := info{Version: firstVersion, origin: origin{d.Cluster, d.Bootstrap, d.Map.Shards, d.Map.Version}}
	if d.Resharded() {
		i.Version = reshardedVersion
		for _, s := range d.Shards {
			f := d.SlotsOf(s.ID)
			i.Resharded = append(i.Resharded, shardInfo{f.Version, f.Slots.Count(), txn.Timestamp(f.Changed), f.Removed})
		}
	}
	return i
}

// with returns the newest that two descriptions of one cluster say.
func (i info) with(other info) info {
	i.Version, i.Resharded = max(i.Version, other.Version), slices.Clone(i.Resharded)
	for id, s := range other.Resharded {
		if id == len(i.Resharded) {
			i.Resharded = append(i.Resharded, s)
		} else if s.Version > i.Resharded[id].Version {
			i.Resharded[id] = s
		}
	}
	return i
}

// allShards counts the shards that the cluster has ever had.
func (i info) allShards() int { return max(int(i.Shards), len(i.Resharded)) }

// added reports whether a shard came after the bootstrap.
func (i info) added(id topology.ID) bool { return uint32(id) >= i.Shards }

// vacant reports whether a shard had no slots at the last update. Nobody writes to such a shard, so
// its log may end at any time.
func (i info) vacant(id topology.ID) bool {
	return int(id) < len(i.Resharded) && i.Resharded[id].Slots == 0
}

// vacantAt reports whether a shard had given up all its slots before a time, or has never had any.
func (i info) vacantAt(id topology.ID, at txn.Timestamp) bool {
	return i.vacant(id) && i.Resharded[id].Changed < at
}

// gone reports whether a shard is removed, and had given up all its slots before a time.
func (i info) gone(id topology.ID, at txn.Timestamp) bool {
	return i.vacantAt(id, at) && i.Resharded[id].Removed
}

// ErrNoBackup means that a directory has no backup.
var ErrNoBackup = errors.New("there is no backup")

func readInfo(dir string) (i info, err error) {
	path := filepath.Join(dir, infoFile)
	b, err := parse.ReadFile(path, parse.SmallFile)
	if errors.Is(err, fs.ErrNotExist) {
		return i, fmt.Errorf("%w in %s", ErrNoBackup, dir)
	}
	if err != nil {
		return i, err
	}
	if err := json.Unmarshal(b, &i); err != nil {
		return i, fmt.Errorf("%s is damaged: %w", path, err)
	}
	if i.Version > reshardedVersion || i.Map > topology.MapVersion {
		return i, isNewer(path)
	}
	if i.Shards > topology.Slots {
		return i, fmt.Errorf("%s is damaged: it has %d shards, and the limit is %d", path, i.Shards, topology.Slots)
	}
	return i, nil
}

// isNewer replaces [journal.ErrNewer], whose advice is for nodes: to empty the directory.
func isNewer(path string) error {
	return fmt.Errorf("%s was written by a newer version of anode: use that version", path)
}

// write writes the description of the backup to stable storage. Without it, nothing in the
// backup can be read.
func (i info) write(dir string) error {
	path := filepath.Join(dir, infoFile)
	text, err := json.Marshal(i)
	if err != nil {
		return err
	}
	return fsync.File{Path: path}.Replace(append(text, '\n'))
}
