// Package deprecated has the one table of deprecated names: the configuration keys, variables,
// flags, JSON fields and metrics that have been renamed or replaced. Each keeps working beside the
// name that replaces it. docs/upgrading.md shows the same table.
package deprecated

// Kind says what a name stands for.
type Kind string

// The kinds of names.
const (
	ConfigKey Kind = "configuration key"
	Variable  Kind = "variable"
	Flag      Kind = "flag"
	// Field is a field in JSON that anode writes, and RequestField one in JSON that it reads.
	Field        Kind = "JSON field"
	RequestField Kind = "field of a request"
	Metric       Kind = "metric"
	Label        Kind = "label"
)

// The JSON documents that have deprecated fields.
const (
	Status  = "/status"
	Health  = "/livez, /readyz"
	Offload = "/offload"
	Recover = "/recover"
	// RecoverCommand and DoctorCommand are the output of these commands.
	RecoverCommand = "anode recover"
	DoctorCommand  = "anode doctor"
)

// Name is a deprecated name.
type Name struct {
	Kind Kind
	// In is the command of a flag, or the document of a field. For a label it is the deprecated
	// metric, or empty for all metrics.
	In string
	// At is the path to the object that has a field, such as replicas[].store. A label that also
	// has a deprecated value is written as label=value.
	At string
	// Old is the deprecated name, and New the name to use in its place.
	Old, New string

	// value computes a field from the object that gets it. Without it, the field is a copy of New.
	value func(object) any
}

// Of returns the deprecated names of a kind.
func Of(kind Kind) (names []Name) {
	for _, n := range table {
		if n.Kind == kind {
			names = append(names, n)
		}
	}
	return names
}

// table lists all deprecated names. A row is never removed.
var table = []Name{
	{Kind: ConfigKey, Old: "groups", New: "placement"},
	{Kind: ConfigKey, Old: "doubt-bound", New: "transaction-timeout"},
	{Kind: ConfigKey, Old: "session-bound", New: "session-timeout"},

	{Kind: Variable, Old: "ANODE_GROUPS", New: "ANODE_PLACEMENT"},
	{Kind: Variable, Old: "ANODE_DOUBT_BOUND", New: "ANODE_TRANSACTION_TIMEOUT"},
	{Kind: Variable, Old: "ANODE_SESSION_BOUND", New: "ANODE_SESSION_TIMEOUT"},
}

type object struct{}
