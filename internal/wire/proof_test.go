package wire_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/wire"
)

// A proof is valid for one address, on all servers with the same key whose clocks differ by little,
// for some minutes.
func TestAddressProofs(t *testing.T) {
	addr := netip.MustParseAddrPort("10.0.0.1:5000")
	now := int64(1_700_000_000_000_000_000)
	key := wire.NewKey([wire.KeySize]byte{1})
	mine, others := wire.NewAddressProofs(key), wire.NewAddressProofs(wire.NewKey([wire.KeySize]byte{2}))
	proof := mine.For(addr, now)
	for name, c := range map[string]struct {
		addr  string
		later time.Duration
		key   wire.Key
		good  bool
	}{
		"at once":                         {addr.String(), 0, key, true},
		"the same address as IPv6 has it": {"[::ffff:10.0.0.1]:5000", 0, key, true},
		"after two minutes":               {addr.String(), 2 * time.Minute, key, true},
		"by a clock that is behind":       {addr.String(), -2 * time.Minute, key, true},
		"after four minutes":              {addr.String(), 4 * time.Minute, key, false},
		"another port":                    {"10.0.0.1:5001", 0, key, false},
		"another host":                    {"10.0.0.2:5000", 0, key, false},
		"another key":                     {addr.String(), 0, wire.NewKey([wire.KeySize]byte{2}), false},
	} {
		server := wire.NewAddressProofs(c.key)
		for range 2 { // the second time the last proof is cached
			if good := server.Valid(netip.MustParseAddrPort(c.addr), now+int64(c.later), proof); good != c.good {
				t.Errorf("%s: good %v", name, good)
			}
		}
	}
	if mine.Valid(addr, now, 0) || mine.Valid(addr, now, others.For(addr, now)) {
		t.Error("what is no proof is believed")
	}
}

func TestDerivedKeys(t *testing.T) {
	key := wire.NewKey([wire.KeySize]byte{1})
	seen := map[wire.Key]bool{key: true}
	for _, k := range []wire.Key{key.Derive("a", 0), key.Derive("a", 1), key.Derive("b", 0), wire.NewKey([wire.KeySize]byte{2}).Derive("a", 0)} {
		if seen[k] {
			t.Errorf("%x twice", k.Bytes())
		}
		seen[k] = true
	}
	if again := wire.NewKey([wire.KeySize]byte{1}).Derive("a", 0); !seen[again] {
		t.Error("a derived key is another one each time")
	}
	if !(wire.Key{}).Derive("a", 0).Zero() {
		t.Error("a key is derived of none")
	}
}

// Each request and each answer takes a proof: one MAC for those of a datagram.
func BenchmarkAddressProofs(b *testing.B) {
	addrs := []wire.Addr{netip.MustParseAddrPort("10.0.0.1:5000"), netip.MustParseAddrPort("10.0.0.1:5001")}
	for name, others := range map[string]int{"same": 0, "changing": 1} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			p := wire.NewAddressProofs(wire.NewKey([wire.KeySize]byte{1}))
			now := int64(1_700_000_000_000_000_000)
			proof := [2]wire.Op{p.For(addrs[0], now), p.For(addrs[1], now)}
			for i := range b.N {
				if j := i & others; !p.Valid(addrs[j], now, proof[j]) {
					b.Fatal("no")
				}
			}
		})
	}
}

// The proof from a tunnel holds for the other tunnels of its host. It must not direct datagrams at
// a UDP port.
func TestProofsOfTunnels(t *testing.T) {
	addr, proofs := netip.MustParseAddrPort, wire.NewAddressProofs(wire.NewKey([wire.KeySize]byte{1}))
	now := int64(1_700_000_000_000_000_000)
	proof := proofs.For(wire.Tunneled(addr("10.0.0.1:5000")), now)
	for from, good := range map[wire.Addr]bool{
		wire.Tunneled(addr("10.0.0.1:5001")): true,
		wire.Tunneled(addr("10.0.0.2:5000")): false,
		addr("10.0.0.1:5000"):                false,
		addr("10.0.0.1:0"):                   false,
	} {
		if proofs.Valid(from, now, proof) != good {
			t.Errorf("%v: want %v", from, good)
		}
	}
	for _, a := range []wire.Addr{addr("10.0.0.1:5000"), addr("[2001:db8::1]:5000")} {
		if host := wire.HostOf(wire.Tunneled(a)); host != wire.HostOf(a) {
			t.Errorf("a tunnel from %v counts for host %v", a, host)
		}
	}
}
