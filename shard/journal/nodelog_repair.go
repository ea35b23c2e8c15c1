package journal

import (
	"errors"
	"slices"

	"github.com/anodekv/anode/internal/opendir"
)

// RepairFiles is [Journal.RepairFiles] for the node log. The rings of the journals still have all
// that it needs, so the repair is complete when it returns. It also ends the pause of the log after
// a failed write.
//
// One goroutine at a time may call it, regularly.
func (l *NodeLog) RepairFiles(create bool) (lost, err error) {
	moved := l.dir.Check()
	removed := errors.Is(moved, opendir.ErrRemoved)
	if removed {
		lost, moved = moved, nil
	} else {
		lost = l.lostFile()
	}
	l.busy.Lock()
	defer l.busy.Unlock()
	if l.ended.Load() {
		return nil, nil
	}
	if lost != nil {
		l.fail(nil)
	}
	if removed && !create {
		return lost, errors.New("the directory above it is not in place")
	}
	if removed {
		if err := l.dir.Recreate(false); err != nil {
			return lost, err
		}
		writeInPlace(l.segments.dir)
	}
	if l.failed {
		if err := l.renew(); err != nil && lost != nil { // else only the members report it
			return lost, err
		}
	}
	return lost, moved
}

// lostFile checks the manifest and the segments. Writes go on meanwhile.
func (l *NodeLog) lostFile() error {
	s := l.segments
	l.busy.Lock()
	checked, id := slices.Clone(s.used), s.id.Journal
	l.busy.Unlock()
	if len(checked) == 0 { // the log is closed
		return nil
	}
	lost := l.dir.CheckFile(manifestName)
	for i := 0; lost == nil && i < len(checked); i++ {
		lost = checked[i].check(l.dir, id)
	}
	l.busy.Lock()
	defer l.busy.Unlock()
	if len(s.used) == 0 || s.used[0].number != checked[0].number {
		return nil // the log has taken a file away itself
	}
	for i, c := range checked {
		u := &s.used[i]
		u.checked, u.written = c.checked, c.written || u.newest != c.newest
	}
	return lost
}
