package netns

import (
	"context"
	"net"
	"os"
	"slices"
	"testing"
)

// A host is reached at its new address, also if another one has just had that. Its name follows.
func TestHostsMove(t *testing.T) {
	for _, n := range []Network{Plain, Routed, AddressOnLo, IPv6} {
		t.Run(n.String(), func(t *testing.T) {
			t.Parallel()
			c := wired(t, n)
			c.must(os.MkdirAll(c.Dir(), 0o700))
			names, err := c.ServeNames(false)
			c.must(err)
			defer names.Close()
			reached := func() {
				for _, node := range c.Nodes()[:2] {
					c.stream(Clients, node.Name)
					c.stream(node.Name, "n2")
					found, err := c.resolver().LookupHost(t.Context(), node.Name+domain)
					if err != nil || !slices.Equal(found, []string{node.IP}) {
						t.Errorf("%s is at %s, and its name at %v: %v", node.Name, node.IP, found, err)
					}
				}
			}
			was := c.Nodes()
			reached()
			c.must(c.Move(t.Context(), 0))
			reached()
			c.must(c.Swap(t.Context(), 0, 1))
			reached()
			if is := c.Nodes(); is[0].IP != was[1].IP || is[1].IP == was[0].IP || is[1].IP == was[1].IP {
				t.Errorf("%v have become %v", was, is)
			}
		})
	}
}

// resolver asks the name server of the clients' namespace.
func (c *cluster) resolver() *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (conn net.Conn, err error) {
		err = inside(c.state.Config.space(Clients), func() (err error) {
			conn, err = net.Dial("udp", nameServer)
			return err
		})
		return conn, err
	}}
}
