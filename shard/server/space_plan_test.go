package server

import "testing"

func TestTheReserveHoldsTheLargestCheckpoint(t *testing.T) {
	const mib = 1 << 20
	for name, c := range map[string]struct {
		total, free int64
		replicas    []diskUse
		low, short  bool
	}{
		"an empty disk":              {1 << 40, 1 << 40, []diskUse{{}}, false, false},
		"a disk that others fill":    {1 << 40, 1000 * mib, []diskUse{{}}, true, false},
		"room for two checkpoints":   {1 << 40, 2500 * mib, []diskUse{{checkpoint: 1024 * mib}, {checkpoint: mib}}, true, false},
		"no room for the checkpoint": {1 << 40, 1100 * mib, []diskUse{{checkpoint: mib}, {checkpoint: 1024 * mib}}, true, true},
		"it is being written":        {1 << 40, 1100 * mib, []diskUse{{checkpoint: 1024 * mib, claimed: 1024 * mib, saved: 500 * mib}}, true, false},
		"records wait for the disk":  {300 * mib, 30 * mib, []diskUse{{unwritten: 16 * mib}}, true, true},
	} {
		if p := planSpace(c.total, c.free, c.replicas); p.low() != c.low || p.Room <= 0 != c.short {
			t.Errorf("%s: %+v", name, p)
		}
	}
}

func TestCheckpointsComeSoonerAsRoomEnds(t *testing.T) {
	const size = 100 << 20
	due := func(free, files int64) bool {
		use := diskUse{checkpoint: size, files: files}
		p := planSpace(1<<30, free, []diskUse{use})
		return p.gain(&use) > 0
	}
	if due(340<<20, size*3/2) || !due(200<<20, size*3/2) {
		t.Error("a checkpoint that frees half of its size is due with much room, or is not with little")
	}
	if due(170<<20, size+size/100) {
		t.Error("a checkpoint that frees almost nothing is due")
	}
	if due(size, 10*size) {
		t.Error("a checkpoint that does not fit is due")
	}
}

// Writers wait for room that will come, and are refused otherwise.
func TestTheRoomThatComesLater(t *testing.T) {
	const mib = 1 << 20
	for name, c := range map[string]struct {
		use  diskUse
		room bool
	}{
		"the journal is all data":   {diskUse{checkpoint: 40 * mib, files: 40 * mib}, false},
		"it has been overwritten":   {diskUse{checkpoint: 40 * mib, files: 200 * mib}, true},
		"its checkpoints fail":      {diskUse{checkpoint: 40 * mib, files: 200 * mib, unable: true}, false},
		"old versions have to wait": {diskUse{checkpoint: 80 * mib, old: 70 * mib, files: 80 * mib}, true},
	} {
		if p := planSpace(300*mib, 50*mib, []diskUse{c.use}); p.Room > 0 || p.Later > 0 != c.room {
			t.Errorf("%s: %+v", name, p)
		}
	}
}
