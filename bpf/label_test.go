//go:build linux

package bpf

import (
	"encoding/binary"
	"testing"

	"github.com/anodekv/anode/bpf/model"
	"github.com/anodekv/anode/internal/wire"
)

// labelled returns c as a node without keys has it. With bootstrap 0 it has no label.
func labelled(c Config, bootstrap uint64) Config {
	c.Key = wire.Keys{}.Bootstrapped(bootstrap).Replica.Bytes()
	return c
}

// Without keys, the programs acknowledge and count the frames of their own bootstrap, and those
// without a label.
func TestLabelsKeepBootstrapsApart(t *testing.T) {
	const own, other = 7, 8
	for _, h := range hooks {
		t.Run(h.name, func(t *testing.T) {
			k, c := loadKernelFor(t, Options{LogSlots: 8}), labelled(testConfig(3, 1), own)
			if err := open(t, k, Key{replicaAddr(1), testShard}).Arm(c, 4); err != nil {
				t.Fatal(err)
			}
			if v, _ := h.run(t, k, toFollower(accept(labelled(c, other), testShard, 5, nil))); v != model.Pass {
				t.Errorf("an entry of another founding: verdict %d", v)
			}
			for i, bootstrap := range []uint64{own, 0} {
				v, out := h.run(t, k, toFollower(accept(labelled(c, bootstrap), testShard, wire.Op(5+i), nil)))
				if label := binary.LittleEndian.Uint64(out[len(out)-8:]); v != model.Answer || label != own {
					t.Errorf("an entry with label %d: verdict %d, label %d", bootstrap, v, label)
				}
			}

			c.Self = 0
			s := open(t, k, Key{replicaAddr(0), testShard})
			if err := s.Lead(c, make([]wire.Op, 3), 100); err != nil {
				t.Fatal(err)
			}
			for _, ack := range []struct {
				bootstrap  uint64
				op, chosen wire.Op
			}{{own, 1, 1}, {other, 2, 1}, {0, 3, 3}} {
				if h.run(t, k, toLeader(labelled(c, ack.bootstrap), 1, ack.op)); s.Chosen() != ack.chosen {
					t.Errorf("%+v: op %d is chosen", ack, s.Chosen())
				}
			}
		})
	}
}
