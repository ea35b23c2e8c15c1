//go:build linux

package bpf

import (
	"testing"

	"github.com/anodekv/anode/bpf/model"
	"github.com/anodekv/anode/internal/wire"
)

// Frames that only user space handles, such as encrypted requests, do not count as damaged.
func TestValidFramesAreNotMalformed(t *testing.T) {
	k, s, c := follower(t, 8, 0)
	const kindAt, flagsAt = 5, 6
	send := func(frame []byte) uint64 {
		hooks[0].run(t, k, toFollower(frame))
		counts, err := s.Counters()
		if err != nil {
			t.Fatal(err)
		}
		return counts[model.ReasonMalformed]
	}
	frame := accept(c, testShard, 1, []byte("v"))
	for kind := range 256 {
		for flags := range 256 {
			frame[kindAt], frame[flagsAt] = byte(kind), byte(flags)
			if _, _, _, err := wire.Parse(frame); err == nil && send(frame) != 0 {
				t.Fatalf("%v with the flags %#x counts as malformed", wire.Kind(kind), flags)
			}
		}
	}
	if send(frame) != 1 {
		t.Error("unknown flags do not count as malformed")
	}
}
