package paxos

import (
	"encoding/binary"
	"fmt"
	"hash/fnv"
)

// toy is a state machine for tests. Its state is a digest of all applied entries. Its snapshot
// grows with the log, so that sending it takes several bursts. Its cursors are offsets.
type toy struct {
	applied Op
	digest  uint64
	// previous is the digest before the last entry that was applied.
	previous uint64
	// staged is the received part of a snapshot at stagedOp.
	staged   []byte
	stagedOp Op
}

func (t *toy) apply(body []byte) {
	t.applied++
	t.previous, t.digest = t.digest, link(t.digest, body)
}

// begin sets the initial state of an epoch, with the merged proposals.
func (t *toy) begin(r *Ready) {
	digest := link(t.digest, []byte("begin"))
	for _, command := range r.Merged {
		digest = link(digest, command)
	}
	*t = toy{applied: r.Begin, digest: digest}
}

// link returns the digest of a history with one more entry.
func link(digest uint64, body []byte) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(binary.LittleEndian.AppendUint64(nil, digest))
	_, _ = h.Write(body)
	return h.Sum64()
}

// snapshot returns the encoded state: the digest, and filler that differs between states.
func (t *toy) snapshot() []byte {
	b := binary.LittleEndian.AppendUint64(nil, t.digest)
	for i := range min(t.applied, 300) {
		b = append(b, byte(t.digest>>(i%57)), byte(i))
	}
	return b
}

// pieceOf answers a request with the present state, so a receiver has to begin again whenever the
// state has changed.
func pieceOf(op Op, stream []byte, r SnapshotRequest) SnapshotPiece {
	start, end := 0, r.Bytes
	if r.At == op {
		if len(r.Cursor) == 8 {
			start = int(binary.LittleEndian.Uint64(r.Cursor))
		}
		end = start + r.Skip + r.Bytes
	}
	end = min(end, len(stream))
	start = min(start, end)
	return SnapshotPiece{Op: op, Data: stream[start:end], Next: binary.LittleEndian.AppendUint64(nil, uint64(end)), Last: end == len(stream)}
}

func (t *toy) stage(s Staging) {
	if s.First {
		t.staged, t.stagedOp = nil, s.Op
	}
	t.staged = append(t.staged, s.Data...)
}

// complete reports whether the staged data is a valid snapshot.
func (t *toy) complete() bool {
	if len(t.staged) < 8 {
		return false
	}
	staged := &toy{applied: t.stagedOp, digest: binary.LittleEndian.Uint64(t.staged)}
	return string(staged.snapshot()) == string(t.staged)
}

func (t *toy) restore(op Op) error {
	if t.stagedOp != op || !t.complete() {
		return fmt.Errorf("restores op %d from a snapshot of op %d, %d bytes of it", op, t.stagedOp, len(t.staged))
	}
	*t = toy{applied: op, digest: binary.LittleEndian.Uint64(t.staged)}
	return nil
}

// snapshots has the snapshots that a host has sent.
type snapshots []storedSnapshot

type storedSnapshot struct {
	op     Op
	stream []byte
}

// find returns the requested snapshot, or one that is not below base, or a new one.
func (g *snapshots) find(t *toy, at, base Op) storedSnapshot {
	for _, p := range *g {
		if p.op >= base && p.op == at {
			return p
		}
	}
	p := storedSnapshot{t.applied, t.snapshot()}
	*g = append((*g)[max(0, len(*g)-1):], p)
	return p
}
