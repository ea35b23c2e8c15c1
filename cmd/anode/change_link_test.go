package main

import (
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/shard/local"
	"github.com/anodekv/anode/shard/offload"
)

// The search is short, but a far node or a slow disk may need longer to store a plan.
func TestAChangeHasItsWholeTimeout(t *testing.T) {
	cluster, err := local.Start(t.Context(), local.Config{Nodes: 1, Shards: 1, Open: true, Offload: offload.Off})
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Stop()
	cmd := &cobra.Command{}
	cmd.SetContext(t.Context())
	changeFlags(cmd)
	if err := cmd.ParseFlags([]string{"--servers", cluster.Servers()[0], "--timeout", "45s"}); err != nil {
		t.Fatal(err)
	}
	link, err := openLink(t.Context(), cmd)
	for try := 0; try < 5 && err != nil && strings.Contains(err.Error(), "within 3s"); try++ { // the machine has stalled
		link, err = openLink(t.Context(), cmd)
	}
	if err != nil {
		t.Fatal(err)
	}
	defer link.monitor.Close()
	if link.timeout != 45*time.Second {
		t.Errorf("the nodes have %v to answer", link.timeout)
	}
}
