package otel_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	"go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/anodetest"
	anodeotel "github.com/anodekv/anode/client/otel"
)

// observed is a client of a real cluster, with what it reports.
type observed struct {
	*client.Client
	t       *testing.T
	spans   *tracetest.InMemoryExporter
	metrics *metric.ManualReader
}

func open(t *testing.T, changes ...func(*anodeotel.Observer) *anodeotel.Observer) *observed {
	o := &observed{t: t, spans: tracetest.NewInMemoryExporter(), metrics: metric.NewManualReader()}
	observer, err := anodeotel.New(trace.NewTracerProvider(trace.WithSyncer(o.spans)), metric.NewMeterProvider(metric.WithReader(o.metrics)))
	o.must(err)
	for _, change := range changes {
		observer = change(observer)
	}
	cfg := anodetest.Start(t).Config()
	cfg.Observer = observer
	o.Client, err = client.Open(t.Context(), cfg)
	o.must(err)
	t.Cleanup(func() { _ = o.Close() })
	return o
}

func (o *observed) must(err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}

// span returns the last span of an operation.
func (o *observed) span(name string) (found tracetest.SpanStub) {
	o.t.Helper()
	for _, s := range o.spans.GetSpans() {
		if s.Name == name {
			found = s
		}
	}
	if found.Name == "" {
		o.t.Fatalf("there is no span %s", name)
	}
	return found
}

func value(all []attribute.KeyValue, key string) any {
	set := attribute.NewSet(all...)
	v, _ := set.Value(attribute.Key(key))
	return v.AsInterface()
}

// The spans of an update that conflicts once: they form a tree, and name the key of the conflict.
func TestSpans(t *testing.T) {
	o := open(t, (*anodeotel.Observer).WithKeys)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	runs := 0
	o.must(o.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		if _, err := tx.GetAll(ctx, "hot"); err != nil {
			return err
		}
		if runs++; runs == 1 {
			o.must(o.Put(ctx, "hot", []byte("other")))
		}
		return tx.Put(ctx, "hot", []byte("mine"))
	}))
	update := o.span("update")
	if value(update.Attributes, "anode.conflict_key") != "hot" || value(update.Attributes, "anode.attempts") != int64(2) || update.Status.Code != codes.Unset {
		t.Errorf("%+v", update)
	}
	for _, part := range []string{"get", "put", "commit"} {
		if s := o.span(part); s.Parent.SpanID() != update.SpanContext.SpanID() {
			t.Errorf("%s is no part of the update", part)
		}
	}
	if key := value(o.span("get").Attributes, "anode.key"); key != "hot" {
		t.Errorf("the key is %v", key)
	}
	if err := o.Update(ctx, func(context.Context, *client.Txn) error { return errors.New("mine") }); err == nil {
		t.Fatal("no error")
	}
	if s := o.span("update"); s.Status.Code != codes.Error || s.Status.Description != "mine" || value(s.Attributes, "error.type") != "_OTHER" {
		t.Errorf("%+v", s)
	}
}

// Operations are counted by name and by error.
func TestMetrics(t *testing.T) {
	o := open(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for range 3 {
		o.must(o.Put(ctx, "k", nil))
	}
	cancel()
	if err := o.Put(ctx, "k", nil); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	var all metricdata.ResourceMetrics
	o.must(o.metrics.Collect(t.Context(), &all))
	counts := map[any]uint64{}
	for _, m := range all.ScopeMetrics[0].Metrics {
		if h, ok := m.Data.(metricdata.Histogram[float64]); ok && m.Name == "db.client.operation.duration" {
			for _, p := range h.DataPoints {
				if value(p.Attributes.ToSlice(), "db.operation.name") == "put" {
					counts[value(p.Attributes.ToSlice(), "error.type")] += p.Count
				}
			}
		}
	}
	if len(counts) != 2 || counts[nil] != 3 || counts["cancelled"] != 1 {
		t.Errorf("%v", counts)
	}
}

// textsOf uses a key in a conflict, in an error of the client, and in an error of the program. It
// returns all texts of the spans.
func (o *observed) textsOf(key string) (texts []string) {
	ctx, runs := o.t.Context(), 0
	err := o.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		if _, err := tx.GetAll(ctx, key); err != nil {
			return err
		}
		if runs++; runs == 1 {
			o.must(o.Put(ctx, key, []byte("text")))
		}
		return fmt.Errorf("%s is taken", key)
	})
	if _, added := o.Add(ctx, key, 1); err == nil || added == nil {
		o.t.Fatal(err, added)
	}
	for _, s := range o.spans.GetSpans() {
		texts = append(texts, s.Status.Description)
		for _, a := range s.Attributes {
			texts = append(texts, a.Value.AsString())
		}
	}
	return texts
}

func TestSpansHaveNoKeysByDefault(t *testing.T) {
	for _, text := range open(t).textsOf("user/ada@example.com") {
		if strings.Contains(text, "ada@") {
			t.Errorf("a span has %q", text)
		}
	}
}

func TestBinaryKeysBecomeValidText(t *testing.T) {
	o := open(t, (*anodeotel.Observer).WithKeys)
	for _, text := range o.textsOf("k\x00\xff") {
		if !utf8.ValidString(text) {
			t.Errorf("a span has %q", text)
		}
	}
	if key := value(o.span("update").Attributes, "anode.conflict_key"); key != `"k\x00\xff"` {
		t.Errorf("the key is %v", key)
	}
}

func TestErrorsOfTheClientHaveTypes(t *testing.T) {
	o := open(t)
	for _, kind := range []error{client.ErrConditionFailed, client.ErrNotNumber, client.ErrInvalid, client.ErrReadOnly,
		client.ErrTxnDone, client.ErrClock, client.ErrUnsupported, client.ErrInternal, context.DeadlineExceeded} {
		_ = o.Update(t.Context(), func(context.Context, *client.Txn) error { return kind })
		if got := value(o.span("update").Attributes, "error.type"); got == nil || got == "_OTHER" {
			t.Errorf("%q has the type %v", kind, got)
		}
	}
}
