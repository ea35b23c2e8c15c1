package admin

import (
	"bytes"
	"cmp"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/anodekv/anode/internal/base/deprecated"
	"github.com/anodekv/anode/txn/topology"
)

// withDeprecated adds the deprecated fields of a document to a successful answer.
func withDeprecated(document string, answer func(*http.Request) (int, any)) func(*http.Request) (int, any) {
	return func(r *http.Request) (int, any) {
		code, body := answer(r)
		if code == http.StatusOK {
			body = deprecated.WithFields(document, body)
		}
		return code, body
	}
}

// renamedBody returns the body of a request with the current names of its fields.
func renamedBody(r *http.Request) (io.Reader, error) {
	body, err := io.ReadAll(r.Body)
	return bytes.NewReader(deprecated.RenameFields(r.URL.Path, body)), err
}

// Trouble says why a replica keeps its node from being ready.
//
// Deprecated: Use [Problem].
type Trouble struct {
	Group   topology.ID `json:"group"`
	Replica uint16      `json:"replica"`
	Why     string      `json:"why"`
}

// troubled returns the worst problem of each replica, except for warnings. A problem of the whole
// node is one of all replicas.
func (e *Endpoint) troubled(problems []Problem) (all []Trouble) {
	node, ok := e.node.(interface{ ReplicaNumbers() map[topology.ID]uint16 })
	if !ok || Ready(problems) {
		return nil
	}
	numbers := node.ReplicaNumbers()
	for _, id := range slices.Sorted(maps.Keys(numbers)) {
		i := slices.IndexFunc(problems, func(p Problem) bool { return p.Severity != Warning && (p.Shard == nil || *p.Shard == id) })
		if i >= 0 {
			all = append(all, Trouble{id, numbers[id], problems[i].Text})
		}
	}
	return all
}

// deprecatedMetrics adds the deprecated metrics, with their deprecated labels, to the others.
type deprecatedMetrics struct {
	prometheus.Gatherer
	// allLabels gives the other metrics their deprecated labels, too. It cannot be the default: a
	// series is identified by its labels, and a second series would double every sum.
	allLabels bool
}

// Gather implements [prometheus.Gatherer].
func (d deprecatedMetrics) Gather() ([]*dto.MetricFamily, error) {
	current, err := d.Gatherer.Gather()
	renamed := deprecated.Of(deprecated.Metric)
	var all []*dto.MetricFamily
	for _, family := range current {
		name := family.GetName()
		if i := slices.IndexFunc(renamed, func(n deprecated.Name) bool { return n.New == name }); i >= 0 {
			all = append(all, withOldLabels(family, renamed[i].Old, "Deprecated: use "+name+"."))
		}
		if d.allLabels && strings.HasPrefix(name, "anode_") {
			family = withOldLabels(family, name, family.GetHelp())
		}
		all = append(all, family)
	}
	slices.SortFunc(all, func(a, b *dto.MetricFamily) int { return cmp.Compare(a.GetName(), b.GetName()) })
	return all, err
}

// withOldLabels returns a copy of a metric with another name and with the deprecated labels.
func withOldLabels(from *dto.MetricFamily, name, help string) *dto.MetricFamily {
	to := &dto.MetricFamily{Name: &name, Help: &help, Type: from.Type}
	for _, m := range from.Metric {
		series := &dto.Metric{Gauge: m.Gauge, Counter: m.Counter, Histogram: m.Histogram}
		for _, l := range m.Label {
			label, value := deprecated.OldLabel(name, l.GetName(), l.GetValue())
			series.Label = append(series.Label, &dto.LabelPair{Name: &label, Value: &value})
		}
		slices.SortFunc(series.Label, func(a, b *dto.LabelPair) int { return cmp.Compare(a.GetName(), b.GetName()) })
		to.Metric = append(to.Metric, series)
	}
	return to
}

// metricsByLabels answers /metrics with one handler, and /metrics?labels=deprecated with another.
func metricsByLabels(current, old http.Handler) http.Handler {
	refuse := inJSON(func(r *http.Request) (int, any) {
		return http.StatusBadRequest, complain("labels is %.40q: write labels=deprecated, or leave it out", r.URL.Query().Get("labels"))
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Query().Get("labels") {
		case "":
			current.ServeHTTP(w, r)
		case "deprecated":
			old.ServeHTTP(w, r)
		default:
			refuse(w, r)
		}
	})
}
