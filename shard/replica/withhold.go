package replica

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/times"
)

// A disk that fails. The engine has made a promise, and nobody may learn of it before it is on
// disk: after a restart the replica would not know it, and could break it. Until the disk has saved
// the promise, the replica pauses. It gives its engine neither messages nor time, and sends
// nothing: no vote in the view that it has promised, and no acknowledgement or answer in the view
// that it has left. Messages that arrive are dropped.
//
// This is safe. To the others such a replica looks like a process that was paused for a while, or
// whose disk is slow, and the protocol tolerates both. The process must not end because of a disk:
// the replica's memory may hold the last copy of the data, and the replica goes on from it as soon
// as the disk works.
//
// The price is availability, but only if f+1 disks of a shard fail at the same time and the shard
// then changes its leader. To go on in the old view, the engine would have to take back a promise,
// and its protocol has no rule for that.

// ErrReload ends a replica whose engine needs data that only the journal has. Its owner starts it
// again, as after a crash.
var ErrReload = errors.New("replica: the state must be loaded from the journal")

// duties are the actions that an engine asks for, and the results that it gets afterwards.
type duties struct {
	Ready
	acknowledged wire.Time // when the offload acknowledged last, before the fence
}

// withheld has the duties that wait until a promise is on disk.
type withheld struct {
	duties
	err      error
	since    wire.Time
	retryAt  wire.Time
	reported bool // tellDisk was called with an error
}

// withhold keeps the duties that must not be done yet, and tries again after a time. Messages among
// them may use memory that is reused after this iteration. Entries and replies are kept if the
// journal is full, which is usual under load. The others are lost, as on a bad network.
func (r *Replica) withhold(t Instant, d *duties, err error, again wire.Duration) {
	if r.withheld == nil {
		r.withheld = &withheld{duties: *d, since: t.Now}
		r.withheld.Send, r.withheld.CrossShard, r.withheld.Replies = nil, nil, nil
		if d.Journal != nil {
			r.withheld.copyMessages(&d.Ready)
		}
	}
	r.withheld.duties.Journal, r.withheld.err, r.withheld.retryAt = d.Journal, err, t.Now.Add(again)
}

// copyMessages keeps the messages whose loss makes others send large values again.
//
// Invariant: the engine is not asked for another Ready while duties are withheld. So the bodies of
// entries stay valid without a copy, like those in the records for the journal.
func (w *withheld) copyMessages(d *Ready) {
	for _, e := range d.Send {
		if e.Frame.Kind == wire.KindAccept {
			w.Send = append(w.Send, e)
		}
	}
	for _, reply := range d.Replies {
		reply.Body = bytes.Clone(reply.Body)
		w.Replies = append(w.Replies, reply)
	}
}

// awaitsRoom reports whether the replica has just begun to wait for room in its journal.
func (r *Replica) awaitsRoom(now wire.Time) bool {
	w := r.withheld
	return w != nil && w.Journal != nil && now.Sub(w.since) < times.ShortPause
}

// standsStill tries to save the promise again when it is time, and reports whether the replica
// still has to wait.
func (r *Replica) standsStill(t Instant) (bool, error) {
	w := r.withheld
	switch {
	case w == nil:
		return false, nil
	case w.Reload:
		return true, ErrReload
	case t.Now < w.retryAt:
		return true, nil
	}
	if _, err := r.carryOut(t, &w.duties); err != nil {
		return true, err
	}
	return r.withheld != nil, nil
}

// tellDisk reports that the disk fails, or works again if err is nil.
func (r *Replica) tellDisk(err error) {
	if r.cfg.DiskFails != nil {
		r.cfg.DiskFails(err)
	}
}

// DiskError returns why the disk does not save the replica's promise or its log, for which the
// replica waits. It is nil while the disk works.
func (r *Replica) DiskError() error {
	if r.withheld == nil {
		return nil
	}
	return r.withheld.err
}

// keep saves the promise among the duties, if there is one, and reports whether the other duties
// may follow.
func (r *Replica) keep(t Instant, d *duties) bool {
	if d.Reload { // the iteration ends as in a pause
		r.withhold(t, d, ErrReload, 0)
		return false
	}
	if d.Persist != nil {
		r.willBlock()
		if err := r.disk.Save(*d.Persist); err != nil {
			r.counters.PromiseFailures++
			r.withhold(t, d, fmt.Errorf("the promise of view %d is not saved: %w", d.Persist.View, err), times.SaveEvery)
			if !r.withheld.reported {
				r.withheld.reported = true
				r.tellDisk(r.withheld.err)
			}
			return false
		}
		r.counters.Promises++
	}
	if w := r.withheld; w != nil {
		r.withheld = nil
		if w.reported {
			r.tellDisk(nil)
		}
	}
	return true
}
