package main

import (
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/status"
)

func TestTheStatusWaitsForAReportAfterAPassingProblem(t *testing.T) {
	const old = 400 * wire.Millisecond
	bootstrap, full := []status.Problem{{Cause: "founding", Severity: "passing"}}, []status.Problem{{Cause: "memory", Severity: "failure"}}
	for node, want := range map[*status.Node]bool{
		{Age: old, Problems: bootstrap}: true, {Age: old, Starting: true}: true,
		{Problems: bootstrap}: false, {Age: old, Problems: full}: false, {Age: old}: false, nil: false,
	} {
		s := client.ClusterStatus{Nodes: []client.NodeStatus{{Node: node}}}
		if predates(&s, time.Millisecond) != want {
			t.Errorf("%+v: want %v", node, want)
		}
	}
}
