//go:build linux

package bpf

import (
	"encoding/binary"
	"fmt"
	"unsafe"

	"github.com/anodekv/anode/internal/wire"
)

const (
	// overflowRecords is the number of records for the rest of one large entry.
	overflowRecords = int(kernelLimitLIMIT_OVERFLOW)
	lengthOffset    = unsafe.Offsetof(kernelFrame{}.Length)
)

// largeSlots returns for how many ops a log of that size has overflow records.
func largeSlots(logSlots int) int { return (logSlots-1)>>4 + 1 }

// recordsFor returns the number of all records of a slot: entries, proposals and overflow.
func recordsFor(logSlots int) int {
	return logSlots + proposalSlots(logSlots) + largeSlots(logSlots)*overflowRecords
}

// logSlots is the inverse of recordsFor. Older versions have pinned logs without overflow records,
// and without proposals.
func logSlots(records int) int {
	n := 1
	for recordsFor(n) != records && 2*n <= records {
		n *= 2
	}
	return n
}

func (r *kernelRecord) bytes() []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(&r.Words)), unsafe.Sizeof(r.Words))
}

// entryOf parses the published record of an op. The frame is valid until the next call. It returns
// false if a later op has taken the overflow records, which can happen once this one is released.
// The programs change the tag of the first one before its content, so the tag is read after the
// copy.
func (s *Slot) entryOf(r *kernelRecord, tag stateWord) (wire.Frame, bool) {
	length := int(binary.LittleEndian.Uint32(r.bytes()[lengthOffset:]))
	if length <= MaxBody {
		return frameOf(r), true
	}
	s.joined = append(s.joined[:0], r.bytes()...)
	rest := s.overflow[int(tag.op())&(largeSlots(len(s.entries))-1)*overflowRecords:]
	for i := 0; len(s.joined) < wire.HeaderSize+length; i++ {
		s.joined = append(s.joined, rest[i].bytes()...)
	}
	return parseStored(s.joined), loadWordAfter(&rest[0].Tag) == tag
}

// frameOf parses a published record that holds a whole frame. The frame aliases the log.
func frameOf(r *kernelRecord) wire.Frame { return parseStored(r.bytes()) }

func parseStored(b []byte) wire.Frame {
	f, _, _, err := wire.Parse(b)
	if err != nil {
		panic(fmt.Sprintf("bpf: the programs stored an invalid frame: %v", err))
	}
	return f
}
