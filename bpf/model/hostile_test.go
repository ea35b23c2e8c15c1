package model

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/anodekv/anode/bpf/hostile"
	"github.com/anodekv/anode/internal/wire"
)

const (
	hostilePackets = 20_000
	hostileSeed    = 3
)

// nothingHostileIsTaken sends a follower and a leader the packets of an attacker without a key.
// Package bpf has the same test for the programs.
func nothingHostileIsTaken() error {
	if err := siege(hostile.New(hostileSeed), ipv4); err != nil {
		return err
	}
	return siege(hostile.NewIPv6(hostileSeed), ipv6)
}

func siege(a *hostile.Attacker, family layout) error {
	addr := hostile.Addr
	if family == ipv6 {
		addr = func(r wire.ReplicaID) wire.Addr { return hostile.Addr6(hostile.Addr(r)) }
	}
	m := NewMachine(8)
	f, l := m.Open(Key{addr(hostile.Follower), hostile.Shard}), m.Open(Key{addr(hostile.Leader), hostile.Shard})
	f.Arm(besieged(hostile.Follower, addr), hostile.Base)
	l.Lead(besieged(hostile.Leader, addr), make([]wire.Op, hostile.Members), hostile.Last)
	for _, p := range hostile.Genuine() {
		if family == ipv6 {
			p = hostile.IPv6(p)
		}
		m.Ingress(p)
	}
	if last := f.following().op(f.State.Op()); last != hostile.Held || l.Chosen() != hostile.Base+4 || hostile.Base != hostile.View.Epoch().Base() {
		return fmt.Errorf("the follower holds op %d, the leader knows %d to be chosen", last, l.Chosen())
	}
	states := func() string {
		return fmt.Sprintf("%v %v %v, %v %v %v, %v %v %v", f.State, f.Released, f.Log, f.Proposals, f.Recorded, f.Taken, l.Cell, l.ChosenMark, l.LeadLast)
	}
	before, counted := states(), total(m)
	for i := range hostilePackets {
		p := a.Next()
		v, answer := m.Ingress(p.Bytes)
		switch {
		case p.Answer != nil && (v != Answer || !bytes.Equal(answer[family.frame():], p.Answer)):
			return fmt.Errorf("packet %d, which may be answered: verdict %d, %x", i, v, answer)
		case p.Answer == nil && v != Pass && (v != Consume || !p.Again):
			return fmt.Errorf("packet %d, %s: verdict %d\n%x", i, p.Kind, v, p.Bytes)
		case total(m) != counted+1:
			return fmt.Errorf("packet %d, %s: counted %d times", i, p.Kind, total(m)-counted)
		case i%64 == 0 && states() != before:
			return fmt.Errorf("before packet %d, %s, something has changed", i, p.Kind)
		}
		counted++
	}
	if now := states(); now != before {
		return fmt.Errorf("the replicas were %s, and are %s", before, now)
	}
	return nil
}

func besieged(self wire.ReplicaID, addr func(wire.ReplicaID) wire.Addr) Config {
	c := Config{Cluster: hostile.Cluster, View: hostile.View, Self: self, Leader: hostile.Leader, Key: wire.NewKey(hostile.Key),
		ClientKey: wire.NewKey(hostile.ClientKey), Proposals: true}
	for r := range wire.ReplicaID(hostile.Members) {
		c.Members = append(c.Members, Member{addr(r), hostile.Incarnation(r)})
	}
	return c
}

// total returns the number of packets that the machine has counted.
func total(m *Machine) (n uint64) {
	counts := [][Reasons]uint64{m.Elsewhere}
	for s := range slices.Values(m.slots) {
		counts = append(counts, s.Counts)
	}
	for _, row := range counts {
		for _, c := range row {
			n += c
		}
	}
	return n
}
