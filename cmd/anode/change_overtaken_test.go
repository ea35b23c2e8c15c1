package main

import (
	"context"
	"errors"
	"math"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/cmd/anode/internal/membership"
	"github.com/anodekv/anode/shard/gossip/remote"
	"github.com/anodekv/anode/shard/local"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/txn/metadata"
)

// The nodes have accepted the plan of a command that does not wait for it. Then they get the plan
// of another command. If that one has read the same metadata, only one of the two can count.
func TestCommandThatLosesToAnotherSaysSo(t *testing.T) {
	undrain := change{request: membership.Request{Action: membership.Undrain, Nodes: []string{"node1"}}}
	noWait := change{request: membership.Request{Action: membership.Cancel}, unwatch: true}
	for name, c := range map[string]struct {
		command change
		rival   metadata.Plan // the command's plan has the counter 2, and a random ID
		want    error
	}{
		"undrain loses":      {undrain, metadata.Plan{Counter: 2, ID: math.MaxUint64}, errReplaced},
		"no-wait loses":      {noWait, metadata.Plan{Counter: 2, ID: math.MaxUint64}, errReplaced},
		"it wins":            {noWait, metadata.Plan{Counter: 2}, nil},
		"the other is later": {noWait, metadata.Plan{Counter: 3}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			c.command.cluster, c.command.yes = contestedLink(ctx, t, c.rival), true
			if err := c.command.run(ctx); !errors.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
		})
	}
}

// contestedLink returns a link to one node, which the first plan drains. The link resolves its
// server before each question. Once it has published a plan, the rival is published at that moment.
func contestedLink(ctx context.Context, t *testing.T, rival metadata.Plan) *clusterLink {
	cluster, err := local.Start(ctx, local.Config{Nodes: 1, Shards: 1, Open: true, Offload: offload.Off})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Stop)
	other := remote.Cluster{Servers: cluster.Servers()}
	first, err := other.Read(ctx)
	if err != nil {
		t.Fatal(err)
	}
	publish := func(p metadata.Plan) {
		d := first.Metadata.Clone()
		d.AddPlan(p)
		if _, err := other.Publish(ctx, &d); err != nil {
			t.Error(err)
		}
	}
	publish(metadata.Plan{Counter: 1, ID: 1, Drained: []string{"node1"}})

	link := &clusterLink{timeout: time.Minute}
	if link.monitor, err = client.OpenMonitor(ctx, client.Config{Servers: cluster.Servers()}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = link.monitor.Close() })
	host, port, _ := net.SplitHostPort(cluster.Servers()[0])
	link.remote.Servers = []string{net.JoinHostPort("node.test", port)}
	link.remote.LookUp = func(context.Context, string, string) ([]netip.Addr, error) {
		if link.known != nil && link.known.Plan.Counter > 1 {
			publish(rival)
		}
		return []netip.Addr{netip.MustParseAddr(host)}, nil
	}
	return link
}
