package admin

import (
	"cmp"
	"context"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/txn/leader"
)

// metrics is the handler of /metrics. It asks the replicas at every request, so that metrics cost
// nothing while nobody reads them.
func (e *Endpoint) metrics() http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), collector{e.node},
	)
	scrape := promhttp.HandlerFor(registry, promhttp.HandlerOpts{Registry: registry})
	refuse := inJSON(func(*http.Request) (int, any) {
		return http.StatusBadRequest, complain("/metrics has no parameter labels: remove it, and write shard in queries that have the label group")
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Whoever asks for other labels has alerts that would never fire with these.
		if r.URL.Query().Get("labels") != "" {
			refuse(w, r)
			return
		}
		scrape.ServeHTTP(w, r)
	})
}

// The metrics that are fields of the status, and those that are not.
var (
	nodeFields    = fieldsOf(reflect.TypeFor[NodeStatus]())
	replicaFields = fieldsOf(reflect.TypeFor[ReplicaStatus](), "shard")
	backupFields  = fieldsOf(reflect.TypeFor[BackupStatus](), "directory", "mode")
	learnerFields = fieldsOf(reflect.TypeFor[LearnerStatus](), "shard")

	upDesc         = describe("replica_up", "Whether the replica's loop answers.", "shard")
	statusDesc     = describe("replica_status", "1 for the status that the replica is in; it takes part in its shard when that is normal.", "shard", "status")
	attachModeDesc = describe("offload_attach_mode", "1 for the way in which the kernel programs are attached; none if they are not.", "mode", "device")
	problemsDesc   = describe("problems", "Problems of the node, as in /readyz: with severity failure or passing the node is not ready, with warning it is.", "cause", "severity")
	memberDesc     = describe("member_problems", "Problems of the node that name a member, for example a degraded member (sick) or a bad link to it.", "cause", "member")
	durabilityDesc = describe("durability", "1 for what an acknowledged write survives: memory, async or sync.", "mode")
	encryptionDesc = describe("encryption", "1 for the node's mode of encryption: off, on or required.", "mode")
	changeDesc     = describe("change_waits", "1 for what a change of the shard's members waits for: leader, feature_level, answer, copy or switch.", "shard", "reason")
	removedDesc    = describe("shard_removed", "1 for each shard that was removed from the cluster.", "shard")
	syncDesc       = describe("journal_sync_duration_seconds", "Time of the synced writes (fsync) that have made records of the replica durable.", "shard")
	latencyDesc    = describe("request_duration_seconds", "Latency of requests at the leader, from the iteration of its loop in which a request arrived to the iteration in which it was answered, by kind of request. A merged transaction counts once for each part, and a shared read once for each key.", "shard", "kind")
)

var statuses = []paxos.Status{paxos.Normal, paxos.Changing, paxos.Recovering, paxos.Forming}

// collector makes metrics from the status of a node. Those of a replica carry the label "shard"; a
// node has no more than one replica of each.
type collector struct{ node Node }

// Describe lists the metrics.
func (collector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{upDesc, statusDesc, attachModeDesc, problemsDesc, memberDesc, durabilityDesc, encryptionDesc, changeDesc, removedDesc, syncDesc, latencyDesc} {
		out <- d
	}
	for _, f := range slices.Concat(nodeFields, replicaFields, learnerFields, backupFields) {
		out <- f.desc
	}
}

// Collect asks the node. Of a replica that does not answer in time, it only reports that it is
// down.
func (c collector) Collect(out chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), LookTime)
	defer cancel()
	s := c.node.Describe(ctx)
	collect(out, nodeFields, s)
	for i := range s.Replicas {
		collectReplica(out, &s.Replicas[i])
	}
	for _, l := range s.Learners {
		collect(out, learnerFields, l, strconv.FormatUint(uint64(l.Shard), 10))
	}
	for _, b := range s.Backups {
		collect(out, backupFields, b, b.Metadata, b.Mode)
	}
	for _, id := range s.RemovedShards {
		out <- prometheus.MustNewConstMetric(removedDesc, prometheus.GaugeValue, 1, strconv.FormatUint(uint64(id), 10))
	}
	mode := cmp.Or(Label(s.Offload.AttachMode), "none")
	out <- prometheus.MustNewConstMetric(attachModeDesc, prometheus.GaugeValue, 1, mode, s.Offload.Device)
	out <- prometheus.MustNewConstMetric(durabilityDesc, prometheus.GaugeValue, 1, s.Durability)
	out <- prometheus.MustNewConstMetric(encryptionDesc, prometheus.GaugeValue, 1, s.Access.Encryption)
	type kind struct {
		Cause
		Severity
	}
	problems, members := map[kind]int{}, map[[2]string]int{}
	for i := range s.Problems {
		problems[kind{s.Problems[i].Cause, s.Problems[i].Severity}]++
		if p := &s.Problems[i]; p.Member != "" {
			members[[2]string{string(p.Cause), printable.Line(p.Member)}]++
		}
	}
	for labels, n := range members {
		out <- prometheus.MustNewConstMetric(memberDesc, prometheus.GaugeValue, float64(n), labels[:]...)
	}
	for k, n := range problems {
		out <- prometheus.MustNewConstMetric(problemsDesc, prometheus.GaugeValue, float64(n), string(k.Cause), string(k.Severity))
	}
}

func collectReplica(out chan<- prometheus.Metric, s *ReplicaStatus) {
	id := strconv.FormatUint(uint64(s.Shard), 10)
	out <- prometheus.MustNewConstMetric(upDesc, prometheus.GaugeValue, truth(s.Error == ""), id)
	if s.Error != "" {
		return
	}
	for _, status := range statuses {
		out <- prometheus.MustNewConstMetric(statusDesc, prometheus.GaugeValue, truth(s.Protocol == status), id, status.String())
	}
	collect(out, replicaFields, *s, id)
	if s.Change.Waits != "" {
		out <- prometheus.MustNewConstMetric(changeDesc, prometheus.GaugeValue, 1, id, s.Change.Waits)
	}
	collectLatencies(out, &s.Requests.Traffic, id)
	collectSyncs(out, &s.Journal, id)
}

// collectSyncs sends the histogram of a journal's synced writes.
func collectSyncs(out chan<- prometheus.Metric, j *JournalStatus, id string) {
	buckets, count := make(map[float64]uint64, len(j.SyncTimes)), uint64(0)
	for i, n := range j.SyncTimes {
		count += n
		if bound, ok := journal.SyncBound(i); ok {
			buckets[bound.Seconds()] = count
		}
	}
	out <- prometheus.MustNewConstHistogram(syncDesc, count, seconds(j.SyncTime), buckets, id)
}

// collectLatencies sends a histogram for each kind of request, even if there was none yet: a rate
// over a series that appears late would miss its beginning.
func collectLatencies(out chan<- prometheus.Metric, t *leader.Traffic, id string) {
	for _, k := range leader.RequestKinds() {
		l := t.Of(k)
		buckets, count := make(map[float64]uint64, len(l.Buckets)), uint64(0)
		for i, n := range l.Buckets {
			count += n
			if bound, ok := leader.BucketBound(i); ok {
				buckets[seconds(bound)] = count
			}
		}
		out <- prometheus.MustNewConstHistogram(latencyDesc, count, seconds(l.Sum), buckets, id, kindLabel(k.String()))
	}
}

func seconds(d wire.Duration) float64 { return float64(d) / float64(wire.Second) }

var innerCapital = regexp.MustCompile(`\B[A-Z]`)

// kindLabel turns the name of a kind, such as OpenSession, into a label's value: open_session.
func kindLabel(name string) string {
	return strings.ToLower(innerCapital.ReplaceAllString(name, "_$0"))
}

// Label makes a label's value from a few words.
func Label(words string) string { return strings.ReplaceAll(strings.ToLower(words), " ", "_") }
