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
	// Label is the name of a label of metrics, and LabelValue one of its values.
	Label      Kind = "label"
	LabelValue Kind = "value of a label"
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
	// In is the command of a flag, the document of a field, or the metric of a label or of its
	// value. A label without a metric belongs to all metrics.
	In string
	// At is the path to the objects that have a field, such as replicas[].store.
	At string
	// Old is the deprecated name, and New the name to use in its place.
	Old, New string
	// Apart: the table only documents the name, and code in another place implements it.
	Apart bool

	// value computes a field from the object that gets it. Without it, the field is a copy of New,
	// converted to milliseconds if Old ends in _ms.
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

	{Kind: Flag, In: "anode recover", Old: "group", New: "shard"},
	{Kind: Flag, In: "anode restore", Old: "group", New: "shard"},
	{Kind: Flag, In: "anode offload", Old: "group", New: "shard"},
	{Kind: Flag, In: "anode offload", Old: "node", New: "admin", Apart: true},
	{Kind: Flag, In: "anode-lab sim", Old: "strikes", New: "max-faults"},

	{Kind: RequestField, In: Offload, Old: "group", New: "shard"},
	{Kind: RequestField, In: Recover, Old: "group", New: "shard"},

	{Kind: Field, In: Status, Old: "door", New: "discovery", value: door},
	{Kind: Field, In: Status, At: "offload", Old: "rung", New: "attach_mode"},
	{Kind: Field, In: Status, At: "offload.failed[]", Old: "rung", New: "attach_mode"},
	{Kind: Field, In: Status, At: "replicas[]", Old: "group", New: "shard"},
	{Kind: Field, In: Status, At: "replicas[]", Old: "epoch", New: "generation"},
	{Kind: Field, In: Status, At: "replicas[]", Old: "images", New: "snapshots"},
	{Kind: Field, In: Status, At: "replicas[].frames", Old: "rejected", New: "malformed", value: rejectedFrames},
	{Kind: Field, In: Status, At: "replicas[].transactions", Old: "doubts", New: "recovering"},
	{Kind: Field, In: Status, At: "replicas[].transactions", Old: "longest_doubt_ms", New: "longest_recovery_ns"},
	{Kind: Field, In: Status, At: "replicas[].transactions", Old: "settled_commits", New: "recovered_commits"},
	{Kind: Field, In: Status, At: "replicas[].transactions", Old: "settled_aborts", New: "recovered_aborts"},
	{Kind: Field, In: Status, At: "replicas[].transactions", Old: "alarms", New: "contradictions"},
	{Kind: Field, In: Status, At: "replicas[].offload", Old: "fast", New: "offloaded"},
	{Kind: Field, In: Status, At: "replicas[].offload", Old: "share", New: "offloaded", value: share},
	{Kind: Field, In: Status, At: "replicas[].offload", Old: "fence_ms", New: "fence_time_ns"},
	{Kind: Field, In: Status, At: "replicas[].offload", Old: "longest_fence_ms", New: "longest_fence_ns"},
	{Kind: Field, In: Health, Old: "troubled", New: "problems", Apart: true},
	{Kind: Field, In: Offload, At: "offload", Old: "rung", New: "attach_mode"},
	{Kind: Field, In: Offload, At: "offload.failed[]", Old: "rung", New: "attach_mode"},
	{Kind: Field, In: Offload, At: "replicas[]", Old: "group", New: "shard"},
	{Kind: Field, In: Offload, At: "replicas[]", Old: "fast", New: "offloaded"},
	{Kind: Field, In: Offload, At: "replicas[]", Old: "share", New: "offloaded", value: share},
	{Kind: Field, In: Offload, At: "replicas[]", Old: "fence_ms", New: "fence_time_ns"},
	{Kind: Field, In: Offload, At: "replicas[]", Old: "longest_fence_ms", New: "longest_fence_ns"},
	{Kind: Field, In: Recover, Old: "group", New: "shard"},
	{Kind: Field, In: Recover, Old: "accepted", value: accepted},
	{Kind: Field, In: RecoverCommand, Old: "group", New: "shard"},
	{Kind: Field, In: RecoverCommand, Old: "formed", New: "serves"},
	{Kind: Field, In: RecoverCommand, Old: "epoch", New: "generation"},
	{Kind: Field, In: DoctorCommand, Old: "kernel", New: "ok"},
	{Kind: Field, In: DoctorCommand, At: "findings[]", Old: "missing", New: "problem"},
	{Kind: Field, In: DoctorCommand, At: "findings[]", Old: "mend", New: "fix"},

	{Kind: Metric, Old: "anode_group_lost", New: "anode_shard_lost"},
	{Kind: Metric, Old: "anode_epoch", New: "anode_generation"},
	{Kind: Metric, Old: "anode_offload_rung", New: "anode_offload_attach_mode"},
	{Kind: Metric, Old: "anode_door_answered_total", New: "anode_discovery_answered_total"},
	{Kind: Metric, Old: "anode_door_rejected_total", New: "anode_discovery_rejected_total"},
	{Kind: Metric, Old: "anode_transactions_in_doubt", New: "anode_transactions_recovering"},
	{Kind: Metric, Old: "anode_transaction_doubt_longest_seconds", New: "anode_transaction_recovery_longest_seconds"},
	{Kind: Metric, Old: "anode_inquests_total", New: "anode_transaction_recoveries_total"},
	{Kind: Metric, Old: "anode_transactions_settled_total", New: "anode_transactions_recovered_total"},
	{Kind: Metric, Old: "anode_lost_settled_total", New: "anode_transactions_given_up_total"},
	{Kind: Metric, Old: "anode_alarms_total", New: "anode_transaction_contradictions_total"},
	{Kind: Metric, Old: "anode_images_total", New: "anode_snapshots_total"},
	{Kind: Metric, Old: "anode_image_received_bytes_total", New: "anode_snapshot_received_bytes_total"},
	{Kind: Metric, Old: "anode_image_sent_bytes_total", New: "anode_snapshot_sent_bytes_total"},

	{Kind: Label, Old: "group", New: "shard"},
	{Kind: Label, In: "anode_offload_rung", Old: "rung", New: "mode"},
	{Kind: Label, In: "anode_images_total", Old: "fate", New: "result"},

	{Kind: LabelValue, In: "anode_offload_rung", Old: "user_space", New: "none"},
	{Kind: LabelValue, In: "anode_door_rejected_total", Old: "wrong_door", New: "wrong_port"},
	{Kind: LabelValue, In: "anode_offload_entries_total", Old: "fast", New: "offloaded"},
	{Kind: LabelValue, In: "anode_offload_packets_total", Old: "signed", New: "read_index"},
	{Kind: LabelValue, In: "anode_frames_rejected_total", Old: "wrong_group", New: "wrong_shard"},
	{Kind: LabelValue, In: "anode_messages_ignored_total", Old: "stranger", New: "unknown_sender"},
	{Kind: LabelValue, In: "anode_messages_ignored_total", Old: "sender_hears_a_leader", New: "sender_has_a_leader"},
}

// FlagName returns the name of a command's flag. It replaces a deprecated name.
func FlagName(command, name string) string {
	for _, n := range table {
		if n.Kind == Flag && !n.Apart && n.In == command && n.Old == name {
			return n.New
		}
	}
	return name
}

// OldLabel returns the deprecated name and value of a metric's label. It returns those that are not
// deprecated as they are.
func OldLabel(metric, name, value string) (oldName, oldValue string) {
	oldName, oldValue = name, value
	for _, n := range table {
		switch {
		case n.In != "" && n.In != metric:
		case n.Kind == Label && n.New == name:
			oldName = n.Old
		case n.Kind == LabelValue && n.New == value:
			oldValue = n.Old
		}
	}
	return oldName, oldValue
}
