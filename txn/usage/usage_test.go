package usage

import (
	"fmt"
	"math"
	"net/netip"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/leader/times"
)

func caller(user wire.CredentialID, host int) wire.Caller {
	addr := netip.AddrFrom4([4]byte{10, byte(host >> 16), byte(host >> 8), byte(host)})
	return wire.Caller{Addr: netip.AddrPortFrom(addr, 1), Ticket: wire.Ticket{Credential: user}}
}

// For 18 s, one client and one key have a tenth of 20,000 calls a second. All others are rare.
func TestTheGreedyAreFoundAmongMany(t *testing.T) {
	var m Meter
	now, greedy := wire.Time(77*wire.Second), caller(1, 0)
	for i := range 360_000 {
		from, key, bytes := caller(2, i), fmt.Appendf(nil, "%d", i), 100
		if now = now.Add(50 * wire.Microsecond); i%10 == 0 {
			from, key, bytes = greedy, []byte("hot"), 50_000
		}
		m.Calls(now, from, 1)
		m.Bytes(now, from, bytes)
		m.Keys(now, 1, func(int) []byte { return key })
		m.Waits(now, 3, func(int) (Client, bool) { return ClientOf(greedy), true })
	}
	r, others := m.Report(now), Load{}
	for c, l := range r.Clients {
		if c.User == 2 {
			others = others.plus(l)
		}
	}
	if len(r.Keys) != 1 || r.Keys[0].Key != "hot" || len(m.last.keys) > maxRows || len(m.last.clients) > maxRows+1 {
		t.Fatalf("%d and %d rows; the busy keys are %v", len(m.last.keys), len(m.last.clients), r.Keys)
	}
	own := r.Clients[ClientOf(greedy)]
	for i, c := range [][2]uint64{{own.Calls, 2000}, {own.Bytes, 1e8}, {uint64(own.Waited), 3e9}, {r.Keys[0].Uses, 2000}, {others.Calls, 18_000}, {others.Bytes, 18e5}} {
		if rate := float64(c[0]) * 1e9 / float64(r.For); math.Abs(rate/float64(c[1])-1) > 0.12 {
			t.Errorf("figure %d is %.0f a second, want %d", i, rate, c[1])
		}
	}
	if r := m.Report(now.Add(2 * times.UsagePeriod)); len(r.Clients)+len(r.Keys) > 0 {
		t.Errorf("an idle shard reports %v", r)
	}
}

func TestABulkReadHidesNoKey(t *testing.T) {
	var m Meter
	m.Keys(1, 100_000, func(i int) []byte { return fmt.Append(nil, i) })
	m.Keys(2, 320, func(int) []byte { return make([]byte, 4000) })
	if r := m.Report(3); len(r.Keys) != 1 || len(r.Keys[0].Key) != maxKeyBytes {
		t.Error(r.Keys)
	}
}

// BenchmarkRequest has all that the meter adds to a get or a put.
func BenchmarkRequest(b *testing.B) {
	var m Meter
	from, key := caller(1, 1), []byte("user0000000000000000000")
	for now := wire.Time(0); b.Loop(); now += 5000 {
		key[5], key[6] = byte(now>>13), byte(now>>21)
		m.Bytes(now, from, 150)
		m.Calls(now, from, 1)
		m.Keys(now, 1, func(int) []byte { return key })
		m.Bytes(now, from, 40)
	}
}
