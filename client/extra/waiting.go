package extra

import "context"

type waiting struct{}

// WithWaiting returns a context for Client.Copies. While that waits for replicas, it calls report
// now and then with a description of each.
func WithWaiting(ctx context.Context, report func(replicas []string)) context.Context {
	return context.WithValue(ctx, waiting{}, report)
}

// ReportWaiting calls the function of [WithWaiting], if the context has one.
func ReportWaiting(ctx context.Context, replicas []string) {
	if report, ok := ctx.Value(waiting{}).(func([]string)); ok {
		report(replicas)
	}
}
