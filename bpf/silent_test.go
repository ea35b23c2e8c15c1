//go:build linux

package bpf

import (
	"slices"
	"testing"

	"github.com/anodekv/anode/bpf/model"
	"github.com/anodekv/anode/internal/wire"
)

func TestSilentEntries(t *testing.T) {
	for _, h := range hooks {
		t.Run(h.name, func(t *testing.T) {
			k, s, c := follower(t, 8, 4)
			entry := func(kind wire.Kind, op wire.Op, flags wire.Flags) []byte {
				return seal(c, wire.Frame{Header: wire.Header{Kind: kind, Flags: flags, Cluster: c.Cluster, Shard: testShard,
					View: c.View, Op: op, Incarnation: c.Members[0].Incarnation}})
			}
			unsealed := entry(wire.KindAccept, 7, 0)
			unsealed[6] = byte(wire.FlagSilent)
			for _, step := range []struct {
				what  string
				frame []byte
				want  model.Verdict
			}{
				{"the next entry", entry(wire.KindAccept, 5, wire.FlagSilent), model.Consume},
				{"the same again", entry(wire.KindAccept, 5, wire.FlagSilent), model.Answer},
				{"an entry behind a gap", entry(wire.KindAccept, 7, wire.FlagSilent), model.Pass},
				{"the missing entry", entry(wire.KindAccept, 6, wire.FlagSilent), model.Consume},
				{"a flag that the MAC does not cover", unsealed, model.Pass},
				{"another kind with the flag", entry(wire.KindReadIndexProbe, 0, wire.FlagSilent), model.Pass},
				{"the last entry", entry(wire.KindAccept, 7, 0), model.Answer},
			} {
				if v, _ := h.run(t, k, toFollower(step.frame)); v != step.want {
					t.Errorf("%s: verdict %d, want %d", step.what, v, step.want)
				}
			}
			if got := ops(s); !slices.Equal(got, []wire.Op{5, 6, 7}) {
				t.Errorf("stored %v", got)
			}
			s.Fence()
			if v, _ := h.run(t, k, toFollower(entry(wire.KindAccept, 8, wire.FlagSilent))); v != model.Pass {
				t.Errorf("behind a fence: verdict %d", v)
			}
		})
	}
}
