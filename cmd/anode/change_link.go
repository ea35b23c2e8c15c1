package main

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/cmd/anode/internal/membership"
	"github.com/anodekv/anode/cmd/anode/internal/overview"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/gossip/remote"
	"github.com/anodekv/anode/txn/metadata"
)

// clusterLink reads the metadata and the status of a cluster, and publishes entries.
type clusterLink struct {
	monitor *client.Monitor
	remote  remote.Cluster
	timeout time.Duration
	// known has all entries that were read or published. A later answer may come from a node that
	// lags.
	known *metadata.Metadata
}

func openLink(ctx context.Context, cmd *cobra.Command) (*clusterLink, error) {
	c, err := loadClient(cmd)
	if err != nil {
		return nil, err
	}
	m, err := openMonitor(ctx, &c)
	if err != nil {
		return nil, err
	}
	if c.Key != nil && c.Keys.Replica == [wire.KeySize]byte{} { // an admin can log in, unless encryption is off
		if s, err := m.Status(ctx); err == nil && len(overview.New(&s).WithEncryption(wire.EncryptionOff)) > 0 {
			_ = m.Close()
			return nil, errors.New("the key file has no replica key, and with encryption: off clients may not change members\nHint: set --key-file to the key file of the nodes")
		}
	}
	nodes := remote.Cluster{Servers: slices.Clone(c.Servers), Keys: c.Keys.Wire(), Transport: cmp.Or(c.Transport, string(client.TransportAuto))}
	return &clusterLink{monitor: m, remote: nodes, timeout: c.Timeout}, nil
}

// look returns the present state. Both questions wait for silent nodes, so it asks them at once.
func (l *clusterLink) look(ctx context.Context) (membership.State, error) {
	var reports client.ClusterStatus
	var unreported error
	var asking sync.WaitGroup
	asking.Go(func() { reports, unreported = settledReports(ctx, l.monitor) })
	d, err := l.read(ctx)
	asking.Wait()
	switch {
	case err != nil || unreported != nil:
		return membership.State{}, errors.Join(err, unreported)
	case reports.Topology.Cluster != d.Cluster || !d.SlotsPlanned && len(reports.Topology.Groups) != len(d.Shards):
		return membership.State{}, errors.New("the servers belong to different clusters: check --servers")
	}
	return membership.State{Metadata: d, Cluster: overview.New(&reports)}, nil
}

// read asks the nodes, and returns all entries that are known then.
func (l *clusterLink) read(ctx context.Context) (*metadata.Metadata, error) {
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	s, err := l.remote.Read(ctx)
	if err != nil {
		return nil, err
	}
	return l.learn(&s), nil
}

// learn adds the answers of the nodes to the known entries, and returns these.
func (l *clusterLink) learn(s *remote.State) *metadata.Metadata {
	if l.known != nil {
		s.Metadata.Merge(l.known)
	}
	l.known = &s.Metadata
	for _, n := range s.Metadata.Nodes { // the servers of the command line may be switched off
		if addr := n.Addr().String(); s.Nodes[n.Name] == remote.Answers && n.IP.IsValid() && !slices.Contains(l.remote.Servers, addr) {
			l.remote.Servers = append(l.remote.Servers, addr)
		}
	}
	return l.known
}
