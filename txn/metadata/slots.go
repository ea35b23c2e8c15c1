package metadata

import (
	"cmp"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/slots"
)

// Addition is the entry that shard 0 has given out the number of a new shard.
type Addition struct {
	ID wire.ShardID
	// Members are the first members, and Disks the IDs of their data directories at that time.
	Members []string
	Disks   []uint64
}

// NextAddition returns the shard that the plan adds next, if any.
func (d *Metadata) NextAddition() (Addition, bool) {
	g := len(d.Shards)
	if g >= len(d.Plan.Slots) || g >= len(d.Plan.Members) || len(d.Plan.Members[g]) == 0 {
		return Addition{}, false
	}
	a := Addition{ID: wire.ShardID(g), Members: d.Plan.Members[g]}
	for _, name := range a.Members {
		n, _ := d.Node(name)
		a.Disks = append(a.Disks, n.Disk)
	}
	return a, true
}

// AddAddition adds the next shard, and reports whether it is news. It ignores all other numbers.
func (d *Metadata) AddAddition(a Addition) bool {
	if !d.Complete() || int64(a.ID) != int64(len(d.Shards)) || !d.AddShard(Shard{ID: a.ID, Members: a.Members}) {
		return false
	}
	d.Added = append(slices.Clip(d.Added), a)
	return true
}

// settleAddition decides between two additions of one number, so that all nodes agree, and reports
// whether a has won. Shard 0 gives out a number twice only if it has lost its data.
func (d *Metadata) settleAddition(a Addition) bool {
	i := slices.IndexFunc(d.Added, func(known Addition) bool { return known.ID == a.ID })
	if i < 0 || cmp.Or(slices.Compare(a.Members, d.Added[i].Members), slices.Compare(a.Disks, d.Added[i].Disks)) <= 0 {
		return false
	}
	d.Added = slices.Clone(d.Added)
	d.Added[i] = a
	return true
}

// AddSlots adds entries, and reports whether any is news.
func (d *Metadata) AddSlots(entries ...slots.Entry) (news bool) {
	d.Slots, news = d.Slots.With(entries...)
	return news
}

// SlotsOf returns the entry about the slots of a shard.
func (d *Metadata) SlotsOf(id wire.ShardID) slots.Entry { return d.Slots.Of(d.Map, id) }

// SlotLayout returns the owners of all slots.
func (d *Metadata) SlotLayout() *slots.Layout { return slots.NewLayout(d.Map, len(d.Shards), d.Slots) }

// WantedSlots returns the slots that the plan gives to a shard. Slots that it gives to none stay
// where they are.
func (d *Metadata) WantedSlots(id wire.ShardID) slots.Set {
	if int64(id) >= int64(len(d.Plan.Slots)) || !d.Plan.Slots[id].Valid() || d.Slots.Removed(id) {
		return nil
	}
	return d.Plan.Slots[id]
}

// Resharded reports whether the bootstrap map no longer describes the cluster.
func (d *Metadata) Resharded() bool { return len(d.Slots) > 0 || len(d.Added) > 0 }

// Unused reports whether a shard came after the bootstrap, and has never had slots.
func (d *Metadata) Unused(id wire.ShardID) bool {
	return uint32(id) >= d.Map.Shards && d.SlotsOf(id).Version == 0
}
