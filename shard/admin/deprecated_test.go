package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/base/deprecated"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/topology"
)

// eventful is a node whose counters all differ, so that a deprecated name cannot show the value of
// another counter.
type eventful struct {
	idle
	switched *topology.ID
}

func (*eventful) Describe(context.Context) NodeStatus {
	r := ReplicaStatus{Shard: 3, Replica: 2, Generation: 4, Lost: true}
	t := &r.Transactions
	t.Recovering, t.LongestPrepared, t.SettledCommits, t.SettledAborts, t.Alarms = 5, 6_500_000, 7, 8, 9
	t.Recoveries, t.SettledLost = 10, 11
	r.Snapshots = replica.SnapshotCounts{Taken: 12, Restored: 13, Dropped: 14, Wrong: 15, BytesOut: 16, BytesIn: 17}
	r.Frames.WrongGroup, r.Frames.WrongCluster, r.Frames.Malformed = 18, 19, map[string]uint64{"mac": 20}
	o := &r.Offload
	o.Offloaded, o.Claimed, o.Plain, o.FenceTime, o.LongestFence = 30, 4, 6, 21_000_000, 1_500_000
	return NodeStatus{
		Cluster: 1<<64 - 1, Replicas: []ReplicaStatus{r},
		Discovery: DiscoveryStatus{Answered: 22, WrongPort: 23, Rejected: map[string]uint64{"mac": 24}},
		Offload:   offload.State{AttachMode: "tcx", Device: "lo", Failed: []offload.Attempt{{AttachMode: "native XDP"}}},
	}
}

func (*eventful) Problems(context.Context) []Problem {
	three := topology.ID(3)
	return []Problem{{Severity: Failure, Shard: &three, Text: "lost"}, {Severity: Warning, Text: "slow"}}
}

func (*eventful) ReplicaNumbers() map[topology.ID]uint16 { return map[topology.ID]uint16{1: 0, 3: 2} }

func (n *eventful) SetOffloads(_ context.Context, id *topology.ID, _ replica.Offloads) error {
	n.switched = id
	return nil
}

func (*eventful) AcceptLoss(_ context.Context, id topology.ID, _ *string) (Loss, error) {
	return Loss{Shard: id}, nil
}

// ask sends a GET, or a POST if there is a body.
func ask(node Node, path, body string) (code int, answer string) {
	r := httptest.NewRequest(http.MethodGet, "http://localhost"+path, strings.NewReader(body))
	if body != "" {
		r.Method = http.MethodPost
		r.Header.Set("Content-Type", "application/json")
	}
	w := httptest.NewRecorder()
	e := &Endpoint{node: node, log: slog.New(slog.DiscardHandler), room: make(chan struct{}, 1), opened: make(chan struct{})}
	e.Open()
	e.handler().ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

// flatten returns the values in JSON by their paths. Of a list it has the last element.
func flatten(t *testing.T, text string) map[string]string {
	t.Helper()
	var root any
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&root); err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	all := map[string]string{}
	var walk func(string, any)
	walk = func(path string, v any) {
		all[path] = fmt.Sprint(v)
		switch v := v.(type) {
		case map[string]any:
			for name, x := range v {
				walk(strings.TrimPrefix(path+"."+name, "."), x)
			}
		case []any:
			for _, x := range v {
				walk(path+"[]", x)
			}
		}
	}
	walk("", root)
	return all
}

func TestDeprecatedFieldsHaveTrueValues(t *testing.T) {
	node := &eventful{}
	for _, c := range []struct {
		document, path, body string
		want                 map[string]string
	}{
		{deprecated.Status, "/status", "", map[string]string{
			"cluster": "18446744073709551615", "door": "map[answered:22 rejected:map[mac:24 wrong_door:23]]",
			"offload.rung": "tcx", "offload.failed[].rung": "native XDP", "replicas[].group": "3", "replicas[].epoch": "4",
			"replicas[].images":              "map[bytes_in:17 bytes_out:16 dropped:14 restored:13 taken:12 wrong:15]",
			"replicas[].frames.rejected":     "map[mac:20 wrong_cluster:19 wrong_group:18]",
			"replicas[].transactions.doubts": "5", "replicas[].transactions.longest_doubt_ms": "6.5", "replicas[].transactions.alarms": "9",
			"replicas[].transactions.settled_commits": "7", "replicas[].transactions.settled_aborts": "8",
			"replicas[].offload.fast": "30", "replicas[].offload.share": "0.75",
			"replicas[].offload.fence_ms": "21", "replicas[].offload.longest_fence_ms": "1.5",
		}},
		{deprecated.Health, "/readyz", "", map[string]string{"troubled": "[map[group:3 replica:2 why:lost]]"}},
		{deprecated.Offload, "/offload", `{"group":3,"offloads":"all"}`, map[string]string{
			"offload.rung": "tcx", "offload.failed[].rung": "native XDP", "replicas[].group": "3", "replicas[].fast": "30",
			"replicas[].share": "0.75", "replicas[].fence_ms": "21", "replicas[].longest_fence_ms": "1.5",
		}},
		{deprecated.Recover, "/recover", `{"group":3,"accept_data_loss":true}`, map[string]string{"group": "3", "accepted": "true"}},
	} {
		_, answer := ask(node, c.path, c.body)
		got := flatten(t, answer)
		for path, want := range c.want {
			if got[path] != want {
				t.Errorf("%s: %s is %q, want %q", c.path, path, got[path], want)
			}
		}
		for _, n := range deprecated.Of(deprecated.Field) {
			if path := strings.TrimPrefix(n.At+"."+n.Old, "."); n.In == c.document && c.want[path] == "" {
				t.Errorf("%s: the test lacks %s", c.path, path)
			}
		}
	}
	if node.switched == nil || *node.switched != 3 {
		t.Errorf("the offloads were switched for %v, want shard 3 alone", node.switched)
	}
}

func TestARequestWithGroupAndShardIsRefused(t *testing.T) {
	if code, answer := ask(&eventful{}, "/recover", `{"group":1,"shard":3,"accept_data_loss":true}`); code != http.StatusBadRequest {
		t.Errorf("%d: %s", code, answer)
	}
}

func TestDeprecatedMetricsHaveTrueValues(t *testing.T) {
	renamed := []string{
		`anode_group_lost{group="3"} 1`, `anode_epoch{group="3"} 4`, `anode_offload_rung{device="lo",rung="tcx"} 1`,
		`anode_door_answered_total 22`, `anode_door_rejected_total{reason="wrong_door"} 23`, `anode_door_rejected_total{reason="mac"} 24`,
		`anode_transactions_in_doubt{group="3"} 5`, `anode_transaction_doubt_longest_seconds{group="3"} 0.0065`,
		`anode_inquests_total{group="3"} 10`, `anode_transactions_settled_total{group="3",outcome="aborted"} 8`,
		`anode_lost_settled_total{group="3"} 11`, `anode_alarms_total{group="3"} 9`, `anode_images_total{fate="wrong",group="3"} 15`,
		`anode_image_received_bytes_total{group="3"} 17`, `anode_image_sent_bytes_total{group="3"} 16`,
	}
	for _, n := range deprecated.Of(deprecated.Metric) {
		if !strings.Contains(strings.Join(renamed, " "), n.Old) {
			t.Errorf("the test lacks %s", n.Old)
		}
	}
	for path, c := range map[string]struct{ has, lacks []string }{
		"/metrics": {
			[]string{`anode_generation{shard="3"} 4`, `anode_offload_entries_total{shard="3",way="offloaded"} 30`},
			[]string{`anode_view{group=`, `way="fast"`},
		},
		"/metrics?labels=deprecated": {
			[]string{`anode_offload_entries_total{group="3",way="fast"} 30`, `anode_frames_rejected_total{group="3",reason="wrong_group"} 18`,
				`anode_request_duration_seconds_count{group="3",kind="read"} 0`},
			[]string{`shard="3"`, `way="offloaded"`},
		},
	} {
		_, answer := ask(&eventful{}, path, "")
		for _, line := range append(c.has, renamed...) {
			if !strings.Contains(answer, "\n"+line+"\n") {
				t.Errorf("%s lacks %s", path, line)
			}
		}
		for _, text := range c.lacks {
			if strings.Contains(answer, text) {
				t.Errorf("%s has %s, which doubles sums", path, text)
			}
		}
	}
	if _, answer := ask(idle{}, "/metrics", ""); !strings.Contains(answer, `anode_offload_rung{device="",rung="user_space"} 1`) {
		t.Error("a node without offloads lacks the rung user_space")
	}
	if code, answer := ask(idle{}, "/metrics?labels=old", ""); code != http.StatusBadRequest {
		t.Errorf("labels=old: %d: %.80s", code, answer)
	}
}
