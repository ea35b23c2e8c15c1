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
