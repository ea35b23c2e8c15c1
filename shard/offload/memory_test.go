package offload

import "testing"

func TestLogsShrinkWithTheirMemory(t *testing.T) {
	defer wantedSlots.Store(0)
	for room, want := range map[int]int64{0: 768 << 10, 2 << 20: 1536 << 10, 1 << 30: 3 << 20} {
		SetLogBytes(room)
		if got := KernelBytes(1) - KernelBytes(0); got != want {
			t.Errorf("with room for %d bytes a log takes %d", room, got)
		}
	}
}

func TestTableGrowsWithTheMemoryLimit(t *testing.T) {
	defer wantedTable.Store(0)
	for limit, want := range map[int64]int64{
		0: 1 << 20, 32 << 20: 1 << 20, 4 << 30: 64 << 20, 24 << 30: 256 << 20, 64 << 30: 1 << 30, 1 << 40: 1 << 30,
	} {
		SetMemoryLimit(limit)
		if got := tableBytes(); got != want {
			t.Errorf("a limit of %d bytes gives a table of %d, want %d", limit, got, want)
		}
	}
}
