// Package otel reports the operations of an anode client to OpenTelemetry, as traces and metrics.
// Set an [Observer] in the configuration of the client:
//
//	observer, err := anodeotel.New(otel.GetTracerProvider(), otel.GetMeterProvider())
//	...
//	db, err := client.Open(ctx, client.Config{Servers: servers, Observer: observer})
//
// Each read, write and transaction has a span, as a child of the span in its context. The spans of
// an update contain the spans of its reads and of its commit, and name the number of attempts.
// Keys can hold personal data, so spans have them only with [Observer.WithKeys]. Metrics never have
// keys.
//
//	metric                         type, unit      attributes
//	db.client.operation.duration   histogram, s    db.operation.name, error.type
//	anode.client.retries           counter         db.operation.name
//
// The names follow OpenTelemetry's conventions for databases. [client.Op] lists the operations.
package otel

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/trace"

	"github.com/anodekv/anode/client"
)

const scope = "github.com/anodekv/anode/client/otel"

var system = attribute.String("db.system.name", "anode")

// buckets are the bounds of the durations, in seconds. Most operations take less than 1 ms.
var buckets = []float64{.0001, .0002, .0005, .001, .002, .005, .01, .02, .05, .1, .2, .5, 1, 2, 5, 10}

// Observer implements [client.Observer].
type Observer struct {
	tracer   trace.Tracer
	duration metric.Float64Histogram
	retries  metric.Int64Counter
	withKeys bool
}

// New returns an observer. Several clients can share it.
func New(traces trace.TracerProvider, metrics metric.MeterProvider) (*Observer, error) {
	meter := metrics.Meter(scope)
	duration, err := meter.Float64Histogram("db.client.operation.duration", metric.WithUnit("s"),
		metric.WithDescription("Duration of operations of the anode client."), metric.WithExplicitBucketBoundaries(buckets...))
	retries, bad := meter.Int64Counter("anode.client.retries", metric.WithUnit("{retry}"),
		metric.WithDescription("How often operations of the anode client ran again after a conflict."))
	if err = errors.Join(err, bad); err != nil {
		return nil, err
	}
	return &Observer{tracer: traces.Tracer(scope), duration: duration, retries: retries}, nil
}

// WithKeys returns an observer that adds keys to spans: anode.key, and anode.conflict_key for the
// last conflict. A key that is not printable UTF-8 is quoted as in Go. The status of a span then
// has the whole text of its error, which can name keys. Otherwise it has only the error's kind.
func (o *Observer) WithKeys() *Observer {
	with := *o
	with.withKeys = true
	return &with
}

// Begin starts a span.
func (o *Observer) Begin(ctx context.Context, op client.Op) context.Context {
	ctx, span := o.tracer.Start(ctx, op.Name, trace.WithSpanKind(trace.SpanKindClient), trace.WithAttributes(system, name(&op)))
	o.setKey(span, "anode.key", op.Key)
	return ctx
}

// End ends the span and updates the metrics.
func (o *Observer) End(ctx context.Context, r client.Result) {
	attributes := []attribute.KeyValue{system, name(&r.Op)}
	span := trace.SpanFromContext(ctx)
	if r.Attempts > 1 {
		span.SetAttributes(attribute.Int("anode.attempts", r.Attempts))
		o.retries.Add(ctx, int64(r.Attempts-1), metric.WithAttributes(attributes...))
	}
	o.setKey(span, "anode.conflict_key", r.ConflictKey)
	if r.Shard >= 0 {
		span.SetAttributes(attribute.Int64("anode.shard", r.Shard))
	}
	if kind := errorType(r.Err); kind != "" {
		failed := attribute.String("error.type", kind)
		span.SetAttributes(failed)
		span.SetStatus(codes.Error, o.describe(r.Err, kind))
		attributes = append(attributes, failed)
	}
	span.End()
	o.duration.Record(ctx, r.Duration.Seconds(), metric.WithAttributes(attributes...))
}

// setKey adds a key to a span. Exporters drop a whole batch of spans if one text is invalid UTF-8.
func (o *Observer) setKey(span trace.Span, name, key string) {
	if !o.withKeys || key == "" {
		return
	}
	if !utf8.ValidString(key) || strings.ContainsFunc(key, func(r rune) bool { return !strconv.IsPrint(r) }) {
		key = strconv.Quote(key)
	}
	span.SetAttributes(attribute.String(name, key))
}

// describe returns the description for the status of a span that has failed.
func (o *Observer) describe(err error, kind string) string {
	if !o.withKeys {
		return kind
	}
	return strings.ToValidUTF8(err.Error(), string(utf8.RuneError))
}

func name(op *client.Op) attribute.KeyValue { return attribute.String("db.operation.name", op.Name) }

// errorTypes are the values of error.type. An error can be of several types, and the first one
// counts.
var errorTypes = []struct {
	err  error
	name string
}{
	{client.ErrNotFound, ""}, // a result, and no failure
	{client.ErrOutcomeUnknown, "outcome_unknown"},
	{client.ErrDataLoss, "data_loss"},
	{client.ErrConflict, "conflict"},
	{client.ErrUnavailable, "unavailable"},
	{client.ErrOverloaded, "overloaded"},
	{client.ErrDenied, "denied"},
	{client.ErrTooLarge, "too_large"},
	{client.ErrTooOld, "too_old"},
	{client.ErrClosed, "closed"},
	{client.ErrConditionFailed, "condition_failed"},
	{client.ErrNotNumber, "not_number"},
	{client.ErrInvalid, "invalid"},
	{client.ErrReadOnly, "read_only"},
	{client.ErrTxnDone, "txn_done"},
	{client.ErrClock, "clock"},
	{client.ErrUnsupported, "unsupported"},
	{client.ErrInternal, "internal"},
	{context.Canceled, "cancelled"},
	{context.DeadlineExceeded, "deadline_exceeded"},
}

// errorType returns the type of an error, or "" if there is none. Errors of the caller's function
// have the type that the conventions define for all others.
func errorType(err error) string {
	if err == nil {
		return ""
	}
	for _, t := range errorTypes {
		if errors.Is(err, t.err) {
			return t.name
		}
	}
	return "_OTHER"
}
