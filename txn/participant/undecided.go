package participant

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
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
	r, err := skim(snapshot)
	return r.found, err
}

// ReadUsers is like [ReadUndecided], and returns the user records.
func ReadUsers(snapshot io.Reader) ([]perm.Record, error) {
	r, err := skim(snapshot)
	return r.users, err
}

func skim(snapshot io.Reader) (skimmer, error) {
	r := skimmer{in: bufio.NewReaderSize(snapshot, 1<<20)}
	for {
		length, err := binary.ReadUvarint(r.in)
		if errors.Is(err, io.EOF) {
			return r, nil
		}
		if err == nil {
			err = r.readItem(length)
		}
		if err != nil {
			return skimmer{}, fmt.Errorf("%w: %w", ErrSnapshot, err)
		}
	}
}

type skimmer struct {
	in     *bufio.Reader
	client txn.ClientID // of the last session
	found  Undecided
	users  []perm.Record
}

func (r *skimmer) readItem(length uint64) error {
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
	case itemUser:
		err = r.readUser(size)
	default:
		_, err = r.in.Discard(size)
	}
	return err
}

func (r *skimmer) readRecord(size int) error {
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

func (r *skimmer) readUser(size int) error {
	body := make([]byte, size)
	if _, err := io.ReadFull(r.in, body); err != nil {
		return err
	}
	user, err := perm.Decode(body)
	r.users = append(r.users, user)
	return err
}

func (r *skimmer) decode(size int, item any) error {
	body := make([]byte, size)
	if _, err := io.ReadFull(r.in, body); err != nil {
		return err
	}
	return wire.DecodeValue(body, item)
}
