package slots

import (
	"cmp"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/topology"
)

// Entry says which slots a shard owns. Its leader publishes it when it is on the disks of the
// shard. It is encoded as an array. New fields go at the end.
type Entry struct {
	Shard wire.ShardID `json:"Shard"`
	// Version is the ownership version: the op that last changed the slots, or 0.
	Version wire.Op `json:"Version"`
	Slots   Set     `json:"Slots"`
	// Changed is a commit time. At all later times the shard has owned exactly these slots.
	Changed int64 `json:"Changed"`
	// Sources are the shards from which it has taken slots.
	Sources []Source `json:"Sources"`
	// Removed: the shard is gone for ever.
	Removed bool `json:"Removed"`
}

// Source is a shard that has given slots to another, and its version after the last such move.
type Source struct {
	Shard   wire.ShardID `json:"Shard"`
	Version wire.Op      `json:"Version"`
}

// Took reports whether the shard has taken the slots of a move, which is named by its source and
// its number.
func (f *Entry) Took(source wire.ShardID, move wire.Op) bool {
	return slices.ContainsFunc(f.Sources, func(s Source) bool { return s.Shard == source && s.Version >= move })
}

// Entries are in ascending order of shard. A shard without an entry has version 0. No function
// changes the list, so copies share it.
type Entries []Entry

func (all Entries) search(g wire.ShardID) (int, bool) {
	return slices.BinarySearchFunc(all, g, func(f Entry, g wire.ShardID) int { return cmp.Compare(f.Shard, g) })
}

// Of returns the entry about a shard of a cluster that was bootstrapped with a map.
func (all Entries) Of(bootstrap topology.Map, g wire.ShardID) Entry {
	if i, found := all.search(g); found {
		return all[i]
	}
	return Entry{Shard: g, Slots: AtBootstrap(bootstrap, g)}
}

// Removed reports whether a shard is removed.
func (all Entries) Removed(g wire.ShardID) bool {
	i, found := all.search(g)
	return found && all[i].Removed
}

// With returns what is known after further entries, and whether any of them is news. A removal wins
// over all other entries, and otherwise the higher version.
func (all Entries) With(more ...Entry) (_ Entries, news bool) {
	for _, f := range more {
		i, found := all.search(f.Shard)
		switch {
		case f.Version == 0 || !f.Slots.Valid():
		case !found:
			all, news = slices.Insert(slices.Clone(all), i, f), true
		case f.Removed && !all[i].Removed, f.Removed == all[i].Removed && f.Version > all[i].Version:
			all, news = slices.Clone(all), true
			all[i] = f
		}
	}
	return all, news
}
