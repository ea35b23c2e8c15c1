package mover

import "testing"

func TestMovesGrowWithTheShard(t *testing.T) {
	const gib = 1 << 30
	for _, c := range []struct{ configured, taken, limit, want int64 }{
		{0, gib, 0, gib / 4},
		{0, 48 * gib, 100 * gib, 6 * gib},
		{0, 48 * gib, 58 * gib, 5 * gib},
		{1000, 48 * gib, 0, 1000},
	} {
		if got := moveBytes(c.configured, c.taken, c.limit); got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
}
