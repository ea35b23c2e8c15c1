package server_test

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/status"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/topology"
)

// An attacker forges the source address of a request, or repeats the request of a client from
// another address. No server sends more to that address than the attacker has sent.
func TestAForgedAddressIsNotFlooded(t *testing.T) {
	top := layOut(1, 40, 1)
	top.Nodes[0].Name = strings.Repeat("n", 100)
	top.Groups = topology.Place(top.Nodes, 40, 1)
	c := startCluster(t, top, bothKeys)
	key := keyIn(top, 0, "k")
	if err := c.open().Put(within(t, patience), key, make([]byte, 10_000)); err != nil {
		t.Fatal(err)
	}
	base := netip.MustParseAddrPort(c.servers()[0])
	client := newSocket(t, c.frameKeys())
	client.prove(top)
	header := wire.Header{Cluster: wire.ClusterID(top.Cluster), Chosen: client.proof, Sender: wire.ClientSender, Incarnation: wire.FollowsSlots}
	for name, c := range map[string]struct {
		to   wire.Addr
		key  wire.Key
		kind wire.Kind
		body []byte
	}{
		"the layout": {base, bothKeys.Client, wire.KindTopology, txn.TopologyRequestBody.Append(nil, &txn.TopologyRequest{})},
		"the status": {base, bothKeys.Client, wire.KindStatus,
			status.RequestBody.Append(nil, &status.Request{})},
		"a value": {endpoint(t, top, topology.ReplicaRef{}), client.keys.Client, wire.KindRead,
			txn.ReadRequestBody.Append(nil, &txn.ReadRequest{Nonce: 1, Keys: [][]byte{[]byte(key)}})},
	} {
		header.Kind = c.kind
		f := wire.Frame{Header: header, Body: c.body}
		recorded, err := f.Append(nil)
		if err != nil {
			t.Fatal(err)
		}
		c.key.Seal(recorded)
		got := 0 // a node that has just started reports little
		for deadline := time.Now().Add(patience); got < 10*len(recorded) && time.Now().Before(deadline); {
			got = client.answered(c.to, recorded)
		}
		if got < 10*len(recorded) {
			t.Errorf("%s: %d bytes bring the client %d: this test has lost its point", name, len(recorded), got)
		}
		victim := newSocket(t, wire.Keys{})
		if got := victim.answered(c.to, recorded); got > len(recorded) {
			t.Errorf("%s: %d bytes in its name bring another address %d", name, len(recorded), got)
		}
	}
}

// answered sends a datagram and returns the size of the reply. It waits for the first datagram, and
// then until nothing more comes.
func (s *socket) answered(to wire.Addr, data []byte) (bytes int) {
	s.tb.Helper()
	if err := s.conn.Send([]transport.Datagram{{Addr: to, Data: data}}); err != nil {
		s.tb.Fatal(err)
	}
	in := make([]transport.Datagram, 16)
	for wait := patience; ; {
		n, err := s.conn.Recv(in, wait)
		if err != nil {
			s.tb.Fatal(err)
		}
		if n == 0 {
			return bytes
		}
		for _, d := range in[:n] {
			bytes += len(d.Data)
		}
		wait = 50 * time.Millisecond
	}
}
