package engine

import (
	"bytes"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/txn/participant"
)

// The source of a copy works in short steps, because its clients wait during each. A far receiver
// still needs long bursts. So after each answer the source reads ahead, one step in each iteration
// of its loop, and the next request gets what is ready by then.

const (
	// stepBytes is how much of a snapshot one step encodes and verifies.
	stepBytes = 64 << 10
	// A step is longer by loggedFactor times the entries that were applied since the last one.
	// Otherwise busy writers would outrun the copy.
	loggedFactor = 2
)

// burst is a part of the stream of a snapshot.
type burst struct {
	data []byte
	next []byte // the cursor after it
	last bool
}

// stepEnd is a place at which a burst can end.
type stepEnd struct {
	bytes int // of the step before it
	next  []byte
	last  bool
}

// readAhead has the next bytes for one receiver.
type readAhead struct {
	to paxos.ReplicaID
	// start is the end of the last burst. data has the steps that follow it.
	start stepEnd
	data  bytes.Buffer
	steps []stepEnd
	// asked is the offset of the receiver's last request. wanted is the length to prepare.
	asked  uint64
	wanted int
	// logged is the size of the entries that were applied since its last step.
	logged int
}

// seek makes the data begin at a cursor.
func (a *readAhead) seek(cursor []byte) {
	a.start = stepEnd{next: bytes.Clone(cursor)}
	a.data.Reset()
	a.steps = nil
}

func (a *readAhead) end() stepEnd {
	if len(a.steps) == 0 {
		return a.start
	}
	return a.steps[len(a.steps)-1]
}

func (a *readAhead) incomplete() bool { return !a.end().last && a.data.Len() < a.wanted }

// step prepares more bytes, if more are wanted.
func (a *readAhead) step(snapshot *participant.Snapshot) error {
	if !a.incomplete() {
		return nil
	}
	n := min(stepBytes+loggedFactor*a.logged, a.wanted-a.data.Len())
	a.logged = 0
	data, next, last, err := snapshot.VerifiedPiece(a.end().next, n)
	if err != nil {
		a.wanted = 0
		return err
	}
	a.data.Write(data)
	a.steps = append(a.steps, stepEnd{len(data), next, last})
	return nil
}

// canAnswer reports whether the prepared steps can begin the answer to a request.
func (a *readAhead) canAnswer(r *paxos.SnapshotRequest) bool {
	return len(a.steps) > 0 && a.steps[0].bytes <= r.Bytes && bytes.Equal(r.Cursor, a.start.next)
}

// take removes the steps that fit into the wanted length.
func (a *readAhead) take() burst {
	n := 0
	for len(a.steps) > 0 && n+a.steps[0].bytes <= a.wanted {
		a.start = a.steps[0]
		a.steps = a.steps[1:]
		n += a.start.bytes
	}
	return burst{a.data.Next(n), a.start.next, a.start.last}
}

// copySource makes the bursts of the held snapshot.
type copySource struct {
	receivers []*readAhead
	// steppedAt is the time of the last iteration with a step or an answer.
	steppedAt wire.Time
}

func (s *copySource) receiver(to paxos.ReplicaID) *readAhead {
	for _, a := range s.receivers {
		if a.to == to {
			return a
		}
	}
	a := &readAhead{to: to}
	s.receivers = append(s.receivers, a)
	return a
}

// applied notes the size of an entry.
func (s *copySource) applied(size int) {
	for _, a := range s.receivers {
		a.logged += size
	}
}

// answer returns the burst for a request. It is valid until the next call of answer or step.
func (s *copySource) answer(now wire.Time, snapshot *participant.Snapshot, r *paxos.SnapshotRequest) (b burst, err error) {
	s.steppedAt = now
	a := s.receiver(r.To)
	if r.Offset == a.asked || r.Skip > 0 {
		// The first request, or a retransmitted one. The answer to that may still arrive, so what
		// follows it stays prepared.
		b.data, b.next, b.last, err = snapshot.VerifiedPiece(r.Cursor, r.Skip+min(r.Bytes, stepBytes))
		return b, err
	}
	if !a.canAnswer(r) {
		a.seek(r.Cursor)
	}
	a.asked = r.Offset
	a.wanted = r.Bytes
	if err := a.step(snapshot); err != nil {
		return b, err
	}
	return a.take(), nil
}

// step reads ahead, unless this iteration has worked on the copy already.
func (s *copySource) step(now wire.Time, snapshot *participant.Snapshot) error {
	if now == s.steppedAt {
		return nil
	}
	s.steppedAt = now
	for _, a := range s.receivers {
		if err := a.step(snapshot); err != nil {
			return err
		}
	}
	return nil
}

// busy reports whether there is more to read ahead.
func (s *copySource) busy() bool { return slices.ContainsFunc(s.receivers, (*readAhead).incomplete) }
