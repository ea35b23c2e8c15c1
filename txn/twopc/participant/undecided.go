package participant

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// Undecided has the transactions of a snapshot whose outcomes only later entries of the log show.
type Undecided struct {
	// Prepared are the votes for transactions that read or write keys.
	Prepared []twopc.Vote
	// FirstUnproven and LatestUnproven enclose the commits of [Locks.Unproven], or are 0.
	FirstUnproven, LatestUnproven txn.Timestamp
}

// ReadUndecided reads the stream of a snapshot. It skips the keys, so it needs no memory for them,
// and does not verify the hash of the state.
func ReadUndecided(snapshot io.Reader) (Undecided, error) {
	r := undecidedReader{in: bufio.NewReaderSize(snapshot, 1<<20)}
	for {
		length, err := binary.ReadUvarint(r.in)
		if errors.Is(err, io.EOF) {
			return r.found, nil
		}
		if err == nil {
			err = r.readItem(length)
		}
		if err != nil {
			return Undecided{}, fmt.Errorf("%w: %w", ErrSnapshot, err)
		}
	}
}

type undecidedReader struct {
	in     *bufio.Reader
	client txn.ClientID // of the last session
	found  Undecided
}

func (r *undecidedReader) readItem(length uint64) error {
	if length == 0 || length > maxItem {
		return fmt.Errorf("an item of %d bytes", length)
	}
	kind, err := r.in.ReadByte()
	if err != nil {
		return err
	}
	size := int(length) - 1
	switch kind {
	case itemHead:
		var head snapshotHead
		err = r.decode(size, &head)
		r.found.FirstUnproven, r.found.LatestUnproven = head.Unproven.First, head.Unproven.Latest
	case itemSession:
		var session snapshotSession
		err = r.decode(size, &session)
		r.client = session.Client
	case itemRecord:
		err = r.readRecord(size)
	default:
		_, err = r.in.Discard(size)
	}
	return err
}

func (r *undecidedReader) readRecord(size int) error {
	var item snapshotRecord
	if err := r.decode(size, &item); err != nil {
		return err
	}
	record, err := item.record(r.client)
	if err != nil {
		return err
	}
	if record.prepare != nil && !record.prepare.Work.Empty() {
		r.found.Prepared = append(r.found.Prepared, twopc.Vote{ID: record.id, Time: record.time})
	}
	return nil
}

func (r *undecidedReader) decode(size int, item any) error {
	body := make([]byte, size)
	if _, err := io.ReadFull(r.in, body); err != nil {
		return err
	}
	return wire.DecodeValue(body, item)
}
