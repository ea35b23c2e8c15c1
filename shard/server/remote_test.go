package server_test

import (
	"errors"
	"fmt"
	"net/netip"
	"syscall"
	"testing"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/gossip/remote"
)

// Metadata above the size of a small datagram, and above that at which replicas need a stream,
// reaches a node in every way, from the holder of the replica key and from an admin.
func TestLargeDirectoryIsPublished(t *testing.T) {
	t.Parallel()
	s := startSecured(t, wire.EncryptionRequired)
	for _, how := range []string{"udp", "tcp", "auto"} {
		for _, keys := range []wire.Keys{s.keys, {Client: s.keys.Client}} {
			d := s.entries()
			d.Plan.Counter, d.Plan.ID, d.Plan.Members, d.Plan.Drained = d.Plan.Counter+1, 1, [][]string{{"n0"}}, nil
			for i := range 500 {
				d.Plan.Drained = append(d.Plan.Drained, fmt.Sprintf("n%060d", i))
			}
			_, err := remote.Cluster{Servers: s.servers(), Keys: keys, Transport: how}.Publish(within(t, patience), &d)
			if got := s.entries().Plan; err != nil || got.Counter != d.Plan.Counter || len(got.Drained) != 500 {
				t.Fatalf("by %s, the node has plan %d of %d: %v", how, got.Counter, d.Plan.Counter, err)
			}
		}
	}
}

func TestDirectoryIsReadFromTheSecondFamily(t *testing.T) {
	t.Parallel()
	s := startSecured(t, wire.EncryptionOff)
	silent, err := transport.ListenUDP(netip.MustParseAddrPort("[::1]:0"), transport.Options{})
	if errors.Is(err, syscall.EADDRNOTAVAIL) || errors.Is(err, syscall.EAFNOSUPPORT) {
		t.Skipf("this machine lacks IPv6: %v", err)
	} else if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	state, err := remote.Cluster{Servers: []string{silent.Local().String(), s.address("n0")}, Keys: s.keys}.Read(within(t, patience))
	if err != nil || state.Nodes["n0"] != remote.Answers {
		t.Errorf("%v, %v", state.Nodes, err)
	}
}
