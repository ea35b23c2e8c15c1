// Package directory holds the facts that the nodes of a cluster tell each other. Of two versions of
// a fact the higher one wins, so nodes agree in whatever order they hear of them. The package does
// no I/O.
//
// The types are encoded as arrays, on disk and in frames. New fields go at the end.
package directory

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/anodekv/anode/paxos/wire"
)

// Directory is the set of facts about one founding of a cluster.
type Directory struct {
	// Founding is the founding number, or 0 if it is not known.
	Founding uint64
	// Layout is the digest of the layout to which the facts about shards refer.
	Layout uint64
	// Founders are the IDs of the data directories with which the cluster was founded, in ascending
	// order. Any other data directory replaces a lost one.
	Founders []uint64
	// Shards are those about which something is known, in ascending order of ID.
	Shards []Shard
}

// Shard is the fact about one shard. Its version is the epoch.
type Shard struct {
	ID    wire.GroupID
	Epoch wire.Epoch
	// Served: the shard has served in the epoch.
	Served bool
}

// Shard returns the fact about a shard. It is zero if nothing is known.
func (d *Directory) Shard(id wire.GroupID) Shard {
	if i, found := d.find(id); found {
		return d.Shards[i]
	}
	return Shard{}
}

func (d *Directory) find(id wire.GroupID) (int, bool) {
	return slices.BinarySearchFunc(d.Shards, id, func(s Shard, id wire.GroupID) int { return cmp.Compare(s.ID, id) })
}

// AddShard adds a fact, and reports whether it is news.
func (d *Directory) AddShard(s Shard) bool {
	i, found := d.find(s.ID)
	switch {
	case !found:
		d.Shards = slices.Insert(d.Shards, i, s)
	case s.Epoch > d.Shards[i].Epoch, s.Epoch == d.Shards[i].Epoch && s.Served && !d.Shards[i].Served:
		d.Shards[i] = s
	default:
		return false
	}
	return true
}

// Founder reports whether the cluster was founded with a data directory.
func (d *Directory) Founder(disk uint64) bool {
	_, found := slices.BinarySearch(d.Founders, disk)
	return found
}

// AddFounder adds a founder, and reports whether it is news. 0 is no data directory.
func (d *Directory) AddFounder(disk uint64) bool {
	i, found := slices.BinarySearch(d.Founders, disk)
	if found || disk == 0 {
		return false
	}
	d.Founders = slices.Insert(d.Founders, i, disk)
	return true
}

// Merge adds the facts of another directory, and reports whether any is news. It ignores the
// directory of another founding, and the shards of another layout.
func (d *Directory) Merge(other *Directory) (news bool) {
	if other.Founding != d.Founding || d.Founding == 0 {
		return false
	}
	for _, disk := range other.Founders {
		news = d.AddFounder(disk) || news
	}
	if other.Layout != d.Layout {
		return news
	}
	for _, s := range other.Shards {
		news = d.AddShard(s) || news
	}
	return news
}

// Digest is the same for directories with the same facts. It is never 0.
func (d *Directory) Digest() uint64 {
	same := Directory{d.Founding, d.Layout, append([]uint64{}, d.Founders...), append([]Shard{}, d.Shards...)} // nil is encoded in another way
	return max(1, xxhash.Sum64(wire.AppendValue(nil, &same)))
}

// File is what a node stores.
type File struct {
	// Disk is the ID of the node's data directory, a random number.
	Disk      uint64
	Directory Directory
}

// The file begins with magic, which ends in the version of the layout, and a checksum of the rest.
const (
	magic    = "anodedr1"
	headSize = len(magic) + 8
)

// Encode returns the content of the file.
func (f *File) Encode() []byte {
	body := wire.AppendValue(nil, f)
	return append(binary.LittleEndian.AppendUint64([]byte(magic), xxhash.Sum64(body)), body...)
}

// Decode is the inverse of [File.Encode].
func Decode(b []byte) (File, error) {
	if len(b) < headSize || !bytes.HasPrefix(b, []byte(magic)) || binary.LittleEndian.Uint64(b[len(magic):]) != xxhash.Sum64(b[headSize:]) {
		return File{}, errors.New("the file is damaged")
	}
	var f File
	if err := wire.DecodeValue(b[headSize:], &f); err != nil {
		return File{}, err
	}
	return f, nil
}
