package admin

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/anodekv/anode/internal/testutil/page"
)

// docs/metrics.md lists every metric. TestMetricsFollowTheConventions checks that busy has all.
func TestReferenceOfMetrics(t *testing.T) {
	registry := prometheus.NewRegistry()
	registry.MustRegister(collector{busy{}})
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	values := fixedLabelValues()
	head := page.Head("metric", "type", "labels", "meaning")
	parts := map[string]string{"node": head, "shard": head}
	for _, f := range families {
		part := "node"
		var labels []string
		for _, l := range f.GetMetric()[0].GetLabel() {
			if l.GetName() == "shard" {
				part = "shard"
				continue
			}
			labels = append(labels, "`"+l.GetName()+"`")
		}
		text := strings.Join(labels, ", ")
		if fixed := values[f.GetName()]; len(fixed) > 0 {
			text += ": " + strings.Join(fixed, ", ")
		}
		parts[part] += page.Row("`"+f.GetName()+"`", strings.ToLower(f.GetType().String()), text, f.GetHelp())
	}
	for name, text := range parts {
		page.Check(t, "../../docs/metrics.md", name, text)
	}
}

// fixedLabelValues returns the values of a label that the tags of fields name, by metric. If a map
// adds further values, the list says so.
func fixedLabelValues() map[string][]string {
	name := regexp.MustCompile(`anode_[a-z_]+`)
	values, open := map[string][]string{}, map[string]bool{}
	for _, f := range slices.Concat(nodeFields, replicaFields, learnerFields) {
		metric := name.FindString(f.desc.String())
		values[metric] = append(values[metric], f.value...)
		open[metric] = open[metric] || f.value == nil
	}
	for metric, fixed := range values {
		if open[metric] && len(fixed) > 0 {
			values[metric] = append(fixed, "and more")
		}
	}
	return values
}
