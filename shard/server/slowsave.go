package server

import (
	"context"
	"sync"
	"time"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
)

// slowSave is the time after which the status stops waiting for a replica that saves its promise.
const slowSave = 100 * time.Millisecond

// watchedDisk is the disk of a replica's promise. A save is the only place where the replica's
// goroutine waits for a disk, so its last report stands in for it then.
type watchedDisk struct {
	replica.Disk

	mu     sync.Mutex
	saving bool
	last   *report
}

func (d *watchedDisk) Save(p paxos.Promise) error {
	d.setSaving(true)
	defer d.setSaving(false)
	return d.Disk.Save(p)
}

func (d *watchedDisk) setSaving(saving bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.saving = saving
}

// remember is called in the replica's goroutine.
func (d *watchedDisk) remember(r report) report {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.last = &r
	return r
}

// standIn returns the report of a member that saves, and so takes no part for the moment.
func (d *watchedDisk) standIn() (r report, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.saving || d.last == nil || d.last.change.Learner {
		return r, false
	}
	r = *d.last
	r.Role.Serving, r.Presence.Led = false, false
	return r, true
}

// report asks a replica for its state, and does not wait for its disk.
func (s *hosted) report(ctx context.Context, slotsPlanned bool) (report, error) {
	var answer report
	done := make(chan error, 1)
	go func() {
		done <- s.do(ctx, func(r *replica.Replica) { answer = s.promises.remember(s.state(r, slotsPlanned)) })
	}()
	for tick := time.Tick(slowSave); ; {
		select {
		case err := <-done:
			if err != nil {
				return report{}, err
			}
			return answer, nil
		case <-tick:
			if r, ok := s.promises.standIn(); ok {
				return r, nil
			}
		}
	}
}
