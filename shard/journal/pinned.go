package journal

import (
	"errors"
	"fmt"
	"runtime/debug"
)

// Kernel programs can acknowledge entries and record proposals in the name of the replica. They
// cannot write to the ring, so they store both in memory of their own, which outlives the process
// like the ring. The replica copies them to the ring soon, and then their memory is used again.
//
// The ring has the number of that memory. So a process that starts knows whether there may be more
// entries than in the ring, and whether it has found the right ones.

var errNotPinned = errors.New("the newest entries were in the kernel, and are lost")

// SetPinned notes that there may be entries in the kernel that are not in the ring, or, with 0,
// that there are none. It is called before the first such entry is acknowledged.
func (j *Journal) SetPinned(number uint64) {
	defer j.ring.catch(debug.SetPanicOnFault(true), new(error)) // the next ring gets the number
	j.pinned = number
	j.ring.pinned.Store(number)
}

// TakePinned appends what only the kernel has stored. The replica has ended. After an
// error the next start tries again, if the journal is abandoned and not closed.
func (j *Journal) TakePinned() error {
	number := j.pinned
	if number == 0 || !j.entered {
		return nil
	}
	r, err := j.cfg.Pinned(number, j.view, j.last)
	if err == nil {
		err = j.Append(r)
	}
	return err
}

// replayPinned feeds the proposals and entries that follow the end of the ring. They belong to the
// tail, which the journal writes to disk before it replaces the ring.
func (j *Journal) replayPinned(number uint64, d *disk, r *replay) {
	if r.incomplete != nil || !r.entered {
		return
	}
	records, err := j.cfg.Pinned(number, r.saved.View, r.last())
	if err != nil {
		r.incomplete = fmt.Errorf("%w: %w", errNotPinned, err)
		return
	}
	d.cut(r)
	for _, p := range records.Proposals {
		d.feed(r, append(appendProposalHead(nil, proposalRecord, &p), p.Command...))
	}
	for i := range records.Entries {
		e := &records.Entries[i]
		head := headOf(entryRecord, e, records.Chosen)
		d.feed(r, append(head[:], e.Body...))
	}
}

// feed continues the stream with records that are not on disk.
func (d *disk) feed(r *replay, data []byte) {
	r.feed(data)
	d.tail, d.end = append(d.tail, data...), r.next
}

// cut removes what follows the last record that counts.
func (d *disk) cut(r *replay) {
	d.tail = d.tail[:max(0, len(d.tail)-int(r.next-r.whole))]
	d.end, r.next = r.whole, r.whole
	r.partial, r.staged = r.partial[:0], nil
}
