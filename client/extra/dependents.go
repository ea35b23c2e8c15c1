package extra

import "context"

// Dependents has what locks need from their client.
type Dependents interface {
	// Attach returns a context that ends when the client begins to close. Its cause is the error
	// that calls get afterwards. Close takes further calls until detach, or for CloseWait. To call
	// detach again has no effect.
	Attach() (closing context.Context, detach func())
	// Observe reports do to the observer of the client, as one operation.
	Observe(ctx context.Context, name, key string, do func(context.Context) error) error
}

type impatient struct{}

// Impatient returns a context for a commit whose caller wants to learn soon which key is in its
// way. Each attempt is sent again only once, in a turn at all of its keys.
func Impatient(ctx context.Context) context.Context { return context.WithValue(ctx, impatient{}, true) }

// IsImpatient reports whether a context comes from [Impatient].
func IsImpatient(ctx context.Context) bool { return ctx.Value(impatient{}) != nil }
