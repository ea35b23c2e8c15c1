package server

import (
	"slices"

	"github.com/anodekv/anode/paxos"
)

// A node keeps a reserve on its disk, with which it can start, store deletes, and write its largest
// checkpoint. What is free beyond the reserve is its room:
//
//	room                the node
//	below the low mark  warns, keeps one checkpoint of each replica, and writes checkpoints sooner
//	none                stores only what its shards need of it, see paxos/space.go

const (
	// The margin is the part of the reserve that is for starts, deletes, the node log, and the
	// writes in flight when the room ends. It is the size of the disk divided by marginShare,
	// within bounds. It grows with the largest checkpoint, during which deletes go on, and with
	// each replica.
	marginShare             = 16
	leastMargin, mostMargin = 4 << 20, 128 << 20
	marginOfCheckpointShare = 8
	marginOfReplica         = 128 << 10
	// The low mark is the size of the disk divided by lowShare, up to mostLow, or the reserve if
	// that is more.
	lowShare, mostLow = 8, 1 << 30
	// A checkpoint is worth writing if it frees leastGain, and its own size divided by gainShare.
	leastGain, gainShare = 256 << 10, 16
)

// diskUse is what one replica takes of the disk, in bytes.
type diskUse struct {
	// checkpoint is the size that a checkpoint would have now. old is the part of it that old
	// versions take, which go by themselves.
	checkpoint, old int64
	// files is the size of its journal, or 0 unless the disk is low. unwritten is what the journal
	// is about to write.
	files, unwritten int64
	// claimed is the size of the checkpoint that is being written, and saved how much of that the
	// disk has.
	claimed, saved int64
	// unable says that it can write no checkpoint now.
	unable bool
}

// spacePlan is how a node divides its disk at one time.
type spacePlan struct {
	paxos.Space
	total, reserve, lowMark int64
	// saved is what the checkpoints have taken that are being written.
	saved int64
}

// planSpace divides a disk of which some bytes are free.
func planSpace(total, free int64, replicas []diskUse) spacePlan {
	p := divideSpace(total, free, replicas)
	lean := slices.Clone(replicas)
	for i := range lean {
		lean[i].checkpoint = max(lean[i].checkpoint-lean[i].old, 0)
	}
	later := divideSpace(total, free, lean)
	p.Later = later.Room
	for i := range lean {
		if !lean[i].unable {
			p.Later += later.gain(&lean[i])
		}
	}
	return p
}

// divideSpace returns the plan without the room that there will be later.
func divideSpace(total, free int64, replicas []diskUse) spacePlan {
	var largest, claimed, saved int64
	for _, r := range replicas {
		free -= r.unwritten
		largest, claimed, saved = max(largest, r.checkpoint), claimed+r.claimed, saved+min(r.saved, r.claimed)
	}
	margin := min(max(total/marginShare, leastMargin), mostMargin) + largest/marginOfCheckpointShare + int64(len(replicas))*marginOfReplica
	p := spacePlan{total: total, reserve: largest + margin, saved: saved}
	p.lowMark = max(p.reserve, min(total/lowShare, mostLow))
	p.Free, p.Grace = max(free, 1), margin/2
	p.Room = free + saved - max(largest, claimed) - margin
	return p
}

// low reports whether the room is below the low mark. The zero plan has no limit.
func (p *spacePlan) low() bool { return p.Room < p.lowMark }

// fits reports whether a checkpoint can be written if no other one is. It leaves what a start
// needs.
func (p *spacePlan) fits(checkpoint int64) bool {
	return checkpoint+min(checkpoint, leastMargin/2) < p.Free+p.saved
}

// gain returns what an early checkpoint of a replica would free, or 0 if it is not due. The less
// room there is, the less it has to free.
func (p *spacePlan) gain(r *diskUse) int64 {
	if !p.low() || !p.fits(r.checkpoint) {
		return 0
	}
	least := int64(float64(r.checkpoint) * float64(p.Room) / float64(p.lowMark))
	if gain := r.files + r.unwritten - r.checkpoint; gain >= max(least, r.checkpoint/gainShare, leastGain) {
		return gain
	}
	return 0
}
