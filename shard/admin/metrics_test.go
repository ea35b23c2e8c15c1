package admin

import (
	"context"
	"os"
	"reflect"
	"regexp"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/txn/leader"
	"github.com/anodekv/anode/txn/topology"
)

// busy is a node with two replicas. One has a value for each metric, and the other does not answer.
type busy struct{ idle }

func (busy) Describe(context.Context) NodeStatus {
	some := map[string]uint64{"something": 1}
	s := ReplicaStatus{Ignored: some, Requests: RequestsStatus{Refused: some}, Frames: FramesStatus{Malformed: some}, Offload: offload.ReplicaState{Reasons: some}}
	s.Change.Waits = "copy"
	for _, k := range leader.RequestKinds() {
		l := s.Requests.Of(k)
		l.Buckets[0], l.Buckets[leader.LatencyBuckets-1], l.Sum = 1, 2, 3
	}
	return NodeStatus{
		Replicas: []ReplicaStatus{s, {Shard: 1, Error: "no answer"}}, Problems: []Problem{{Cause: CauseDisk, Severity: Failure}, {Cause: CauseDegraded, Severity: Warning, Member: "n2"}},
		Discovery: DiscoveryStatus{Rejected: some}, Offload: offload.State{Elsewhere: some}, Learners: []LearnerStatus{{Shard: 2}},
		Backups: []BackupStatus{{Metadata: "/a", Mode: "follow"}, {Metadata: "/b", Mode: "follow"}}, RemovedShards: []topology.ID{3},
	}
}

// The names follow the conventions of Prometheus, every metric has a help text, and Describe lists
// them all.
func TestMetricsFollowTheConventions(t *testing.T) {
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(collector{busy{}})
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	names := map[string]bool{}
	for _, fields := range [][]field{nodeFields, replicaFields, learnerFields, backupFields} {
		for i := range fields {
			names[fields[i].desc.String()] = true
		}
	}
	if want := len(names) + 11; len(families) != want {
		t.Errorf("%d metrics, want %d", len(families), want)
	}
	problems, err := promlint.NewWithMetricFamilies(families).Lint()
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range problems {
		t.Errorf("%s: %s", p.Metric, p.Text)
	}
}

// Values of a field, and of its metric.
func TestNumbers(t *testing.T) {
	s := ReplicaStatus{Serving: true, View: 7}
	s.Offload.FenceTime = 1_500_000_000
	for _, f := range replicaFields {
		x := reflect.ValueOf(s).FieldByIndex(f.index)
		if x.Kind() != reflect.Map && number(x) != 0 {
			if got := number(x); got != 1 && got != 7 && got != 1.5 {
				t.Errorf("%v: %v", f.desc, got)
			}
		}
	}
}

// Every metric that an alert or a panel of the dashboard uses exists.
func TestDeployedAlertsAndPanelsUseRealMetrics(t *testing.T) {
	registry := prometheus.NewRegistry()
	registry.MustRegister(collector{busy{}})
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	exists := map[string]bool{}
	for _, f := range families {
		exists[f.GetName()] = true
		if f.GetMetric()[0].GetHistogram() != nil {
			exists[f.GetName()+"_bucket"], exists[f.GetName()+"_count"], exists[f.GetName()+"_sum"] = true, true, true
		}
	}
	for _, file := range []string{"alerts.yaml", "alerts_test.yaml", "dashboard.json"} {
		text, err := os.ReadFile("../../deploy/" + file)
		if err != nil {
			t.Fatal(err)
		}
		names := regexp.MustCompile(`\banode_[a-z_]+`).FindAllString(string(text), -1)
		if len(names) == 0 {
			t.Errorf("%s names no metric", file)
		}
		for _, name := range names {
			if !exists[name] {
				t.Errorf("%s uses %s, which no node exports", file, name)
			}
		}
	}
}
