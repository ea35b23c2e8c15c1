//go:build linux

package bpf

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"sync/atomic"

	"github.com/cilium/ebpf"

	"github.com/anodekv/anode/internal/wire/readcache"
)

// Sizes of the table from which leaders answer reads.
const (
	defaultTableBytes = 1 << 20
	minTableBytes     = readcache.MinLines * readcache.LineBytes
	maxTableBytes     = 1 << 30
)

// readMaps is the shared memory for reads, see src/table.h.
type readMaps struct {
	ring, index memory[readcache.Line]
	header      memory[readcache.Header]
	readers     memory[kernelReader]
	table       *readcache.Table
}

// sizeTable sets the size of the table before the programs are loaded.
func sizeTable(spec *ebpf.CollectionSpec, bytes int) error {
	bytes = cmp.Or(bytes, defaultTableBytes)
	if bytes < minTableBytes || bytes > maxTableBytes || bytes&(bytes-1) != 0 {
		return fmt.Errorf("bpf: a table of %d bytes: it must be a power of two from %d to %d", bytes, minTableBytes, maxTableBytes)
	}
	lines := uint32(bytes / readcache.LineBytes)
	spec.Maps[kernelMapReadRing].MaxEntries = lines
	spec.Maps[kernelMapReadIndex].MaxEntries = lines / readcache.LinesPerBucket
	if err := spec.Variables[kernelVarRingMask].Set(lines - 1); err != nil {
		return fmt.Errorf("bpf: set the size of the table: %w", err)
	}
	return nil
}

func (m *readMaps) share(maps *kernelMaps) (err error) {
	if m.ring, err = share[readcache.Line](maps.ReadRing); err != nil {
		return err
	}
	if m.index, err = share[readcache.Line](maps.ReadIndex); err != nil {
		return err
	}
	if m.header, err = share[readcache.Header](maps.ReadHeader); err != nil {
		return err
	}
	if m.readers, err = share[kernelReader](maps.Readers); err != nil {
		return err
	}
	header := &m.header.of[0]
	if err := binary.Read(rand.Reader, binary.LittleEndian, &header.Key); err != nil {
		return fmt.Errorf("draw the key of the table: %w", err)
	}
	m.table = readcache.NewTable(m.index.of, m.ring.of, header)
	return nil
}

func (m *readMaps) unmap() {
	m.ring.unmap()
	m.index.unmap()
	m.header.unmap()
	m.readers.unmap()
	m.table = nil
}

// TableBytes returns the size of the table from which leaders answer reads.
func (k *Kernel) TableBytes() int { return len(k.reads.ring.of) * readcache.LineBytes }

func (s *Slot) reader() *kernelReader { return &s.kernel.reads.readers.of[s.index] }

// BeginReads lets the programs answer reads for a leader, with the entries of a new generation.
// They answer nothing before [Slot.ExtendReads]. It fails with [ErrConfig].
func (s *Slot) BeginReads(c Config) (*readcache.Table, readcache.Generation, error) {
	s.EndReads()
	config, err := s.record(&c)
	if err != nil {
		return nil, 0, err
	}
	r, table := s.reader(), s.kernel.reads.table
	r.Config, r.Keys, r.ProofKey, r.Limit = config.kernelConfig, c.clientKeys(), keyWords(c.ProofKey), uint64(c.AnswerBytes)
	s.ExtendReads(readcache.Times{})
	generation := table.NewGeneration()
	atomic.StoreUint64(&r.Generation, uint64(generation)) // must be last: from now on the programs act
	return table, generation, nil
}

// ExtendReads sets the deadlines of the reads, and the clocks for their answers.
func (s *Slot) ExtendReads(t readcache.Times) {
	r, clock := s.reader(), s.kernel.clock
	atomic.StoreUint64(&r.Until, uint64(clock.toHost(t.Until)))
	atomic.StoreUint64(&r.Lease, uint64(clock.toHost(t.Lease)))
	atomic.StoreUint64(&r.WallAhead, uint64(t.WallAhead+int64(clock)))
	atomic.StoreUint64(&r.ProofStep, uint64(t.ProofStep))
}

// EndReads ends the generation of the reads.
func (s *Slot) EndReads() {
	generation := &s.reader().Generation
	atomic.SwapUint64(generation, 0)
	orderWrites(generation)
}
