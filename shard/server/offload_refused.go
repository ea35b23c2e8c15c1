package server

import (
	"fmt"
	"slices"

	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/replica"
)

// refusal returns why the kernel has refused a replica that would use it, or nil.
func refusal(r *replica.Replica) error {
	if o := r.Offload(); o.Offered != replica.NoOffloads {
		return o.Err
	}
	return nil
}

// withRefusals adds one problem for all replicas that the kernel has refused, for instance because
// it has no slot left. A problem of all offloads of the node takes its place.
func withRefusals(all []admin.Problem, reports []report) []admin.Problem {
	var first *report
	var count uint64
	for i := range reports {
		if reports[i].refused == nil {
			continue
		}
		if count++; first == nil {
			first = &reports[i]
		}
	}
	if first == nil || slices.ContainsFunc(all, func(p admin.Problem) bool { return p.Cause == admin.CauseOffload && p.Shard == nil }) {
		return all
	}
	return append(all, admin.Problem{Cause: admin.CauseOffload, Severity: admin.Warning, Text: fmt.Sprintf(
		"the node runs %d of its %d replicas without offloads, which needs more CPU time; the first is that of shard %d: %v",
		count, len(reports), first.Group, first.refused)})
}
