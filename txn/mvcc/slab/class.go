package slab

import "math/bits"

const (
	// There are 1<<sizeBits sizes of slots for each power of two, at least 1<<leastStep bytes
	// apart. That makes sizes of them up to [MaxSlot].
	sizeBits  = 4
	leastStep = 4
	sizes     = 128
	// ranks is the number of steps in which a class sorts its slabs by how full they are.
	ranks = 8
	// A new slab has the slots of its class divided by growth, so a small store stays small.
	growth = 16
	// pageBytes is the unit in which Go allocates large objects.
	pageBytes = 8 << 10
)

// sizeFor returns the number and the size of the smallest slots for a length.
func sizeFor(length int) (number, size int) {
	step := max(bits.Len(uint(length-1))-1-sizeBits, leastStep)
	steps := (length-1)>>step + 1
	return (step-leastStep)<<sizeBits + steps - 1, steps << step
}

// class has the slabs with one size of slots.
type class struct {
	size int
	// open has the slabs that take new values, from the emptiest rank to the fullest.
	open [ranks][]*slab
	// slots counts those of all slabs, and used those that have a user. closedSlots are the slots
	// of the closed slabs.
	slots       int
	used        int
	closedSlots int
}

// unlisted is the rank of a slab that is full, closed or new.
const unlisted = ranks

// update lists a slab by its present state.
func (c *class) update(s *slab) {
	rank := unlisted
	if !s.closed && s.used > 0 {
		rank = s.used * ranks / s.slots
	}
	if rank == s.rank {
		return
	}
	if s.rank != unlisted {
		list := c.open[s.rank]
		last := list[len(list)-1]
		last.place = s.place
		list[s.place] = last
		c.open[s.rank] = list[:len(list)-1]
	}
	s.rank = rank
	if rank != unlisted {
		s.place = len(c.open[rank])
		c.open[rank] = append(c.open[rank], s)
	}
}

// fullest returns the slab for the next value, or nil. So overwrites drain the emptier slabs.
func (c *class) fullest() *slab {
	for rank := ranks - 1; rank >= 0; rank-- {
		if list := c.open[rank]; len(list) > 0 {
			return list[len(list)-1]
		}
	}
	return nil
}

// dispensable returns one of the emptiest open slabs if the others have room for all values of the
// class, and otherwise nil.
func (c *class) dispensable() *slab {
	for _, list := range &c.open {
		if len(list) == 0 {
			continue
		}
		s := list[len(list)-1]
		if c.slots-c.closedSlots-s.slots < c.used {
			return nil
		}
		return s
	}
	return nil
}

// nextBytes returns the length of the next slab. It nearly fills whole pages.
func (c *class) nextBytes() int {
	wanted := min(c.slots/growth*c.size, maxSlots*c.size, maxBytes)
	pages := max(wanted/pageBytes, 1)
	return min(max(pages*pageBytes/c.size, 1), maxSlots) * c.size
}

// fits reports whether the memory of an empty slab can become a slab of this class.
func (c *class) fits(memory []byte) bool {
	slots := min(cap(memory)/c.size, maxSlots)
	unused := cap(memory) - slots*c.size
	return cap(memory) <= maxBytes && unused < min(pageBytes, cap(memory)/4)
}
