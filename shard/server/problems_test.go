package server_test

import (
	"net/http"
	"testing"

	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/txn/topology"
)

// A problem that a part of the node reports is shown in its health until it is solved. With a
// warning, the node stays ready.
func TestReportedProblemsShowInHealth(t *testing.T) {
	c := newCluster(t, layOut(1, 1, 1), bothKeys)
	o := c.startWithAdmin("n0")
	c.leader(0)
	of := topology.ID(0)
	warning := admin.Problem{Cause: "disk_full", Severity: admin.Warning, Shard: &of, Text: "the disk is full"}
	failure := admin.Problem{Cause: "broken", Severity: admin.Failure, Text: "it is broken"}
	n := c.nodes["n0"]
	n.Report(warning)
	var first admin.Health
	if code := o.read("/readyz", &first); code != http.StatusOK || !first.OK || len(first.Problems) != 1 || first.Problems[0].Text != warning.Text {
		t.Fatalf("a warning: %d %+v", code, first)
	}
	warning.Text = "the disk is still full"
	n.Report(warning)
	n.Report(failure)
	var h admin.Health
	if code := o.read("/readyz", &h); code != http.StatusServiceUnavailable || h.OK || len(h.Problems) != 2 || h.Problems[0].Cause != "broken" {
		t.Fatalf("a failure: %d %+v", code, h)
	}
	if p := h.Problems[1]; p.Text != warning.Text || !p.Since.Equal(first.Problems[0].Since) {
		t.Errorf("reported again: %+v, before %+v", p, first.Problems[0])
	}
	n.Solved(warning)
	n.Solved(failure)
	n.Solved(failure)
	h = admin.Health{}
	if code := o.read("/readyz", &h); code != http.StatusOK || len(h.Problems) != 0 {
		t.Errorf("solved: %d %+v", code, h)
	}
}
