package slab

import "slices"

const (
	// PoolBytes bounds the pool. Versions are removed some time after they were replaced, so it
	// must even out a rate of writes that varies.
	PoolBytes = 4 << 20
	// poolSearch is the number of empty slabs among which one that fits is sought.
	poolSearch = 16
)

// pool keeps the memory of empty slabs for new ones. So a store whose keys are overwritten at a
// steady rate allocates nothing.
type pool struct {
	memory [][]byte
	bytes  int
}

// get returns an empty slice whose memory fits, or nil. If none fits, the sizes of the values have
// changed, and it drops one.
func (p *pool) get(fits func([]byte) bool) []byte {
	if len(p.memory) == 0 {
		return nil
	}
	first := max(len(p.memory)-poolSearch, 0)
	for i := len(p.memory) - 1; i >= first; i-- {
		if fits(p.memory[i]) {
			return p.take(i)
		}
	}
	p.take(first)
	return nil
}

func (p *pool) take(i int) []byte {
	memory := p.memory[i]
	p.memory = slices.Delete(p.memory, i, i+1)
	p.bytes -= cap(memory)
	return memory[:0]
}

func (p *pool) put(memory []byte) {
	if cap(memory) > 0 && p.bytes+cap(memory) <= PoolBytes {
		p.memory = append(p.memory, memory)
		p.bytes += cap(memory)
	}
}
