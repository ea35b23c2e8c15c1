package journal

// lap is the part of the node log from one new file to the next. It begins with a piece of each
// member, so each member has one in the files that remain.
//
// A journal has a whole lap to write the records of earlier laps to its segments. If its files
// hang, those records are copied into the new lap. Only then are the old files reused.
type lap struct {
	start   uint64 // the position in the log
	segment uint64 // the newest one after the first pieces
}

// beginLap begins a lap, and frees the files before the last one.
func (l *NodeLog) beginLap() error {
	last := l.lap
	if err := l.writeLap(func(m *member) bool { return m.writer.synced.Load() < m.due }); err != nil {
		return err
	}
	l.segments.needed.Store(last.start)
	return nil
}

// renew begins a lap in a new file, copies all records into it that no segment has, and removes the
// other files. So it needs nothing from them.
func (l *NodeLog) renew() error {
	s := l.segments
	s.close()
	s.removeSpare()
	s.manifest.renew()
	old := s.id.Segment
	if err := l.writeLap(func(*member) bool { return true }); err != nil {
		return err
	}
	s.removeUpTo(old)
	l.failed = false
	return nil
}

// writeLap writes the first pieces of a lap. copies says whether those of a member have the records
// that its segments lack. Otherwise they are empty.
func (l *NodeLog) writeLap(copies func(*member) bool) error {
	start := l.segments.position
	l.roll.members = l.allMembers()
	for _, m := range l.roll.members {
		end := m.writer.durable()
		from, due := end, end
		if copies(m) {
			from, due = m.writer.synced.Load(), 0
		}
		if err := l.add(m, from, end); err != nil {
			return err
		}
		m.due = due
		m.writer.ask(end)
	}
	if err := l.flush(); err != nil {
		return err
	}
	l.lap = lap{start: start, segment: l.segments.id.Segment}
	return nil
}

// trim removes all records from the disk that the journals have in their segments.
func (l *NodeLog) trim() {
	l.busy.Lock()
	defer l.busy.Unlock()
	if !l.ended.Load() {
		_ = l.renew() // RepairFiles tries again
	}
}
