package torture

import (
	"fmt"
	"slices"
	"strings"

	"github.com/anodekv/anode/internal/fsync"
)

// FigureParts lists the parts of the measurement. Each has a cluster of its own.
func FigureParts() []string {
	return []string{"throughput", "losses", "orphans", "restarts", "addresses", "drains", "moves", "tag"}
}

// loadClients is the number of clients of a full load.
const loadClients = 64

// Figures is the cost of failures in a cluster of three nodes with two shards, default settings and
// offloads.
type Figures struct {
	// Version is the version of the nodes, Machine describes the hardware, and Parts lists what was
	// measured.
	Version string   `json:"version"`
	Machine string   `json:"machine"`
	Parts   []string `json:"parts"`
	Seed    uint64   `json:"seed"`
	// LeaderLoss is the write unavailability after a leader crash, under load.
	LeaderLoss Spread `json:"leader_loss"`
	// FalseElections counts elections under a full load of LoadSeconds without a failure.
	FalseElections uint64  `json:"false_elections"`
	LoadSeconds    float64 `json:"load_seconds"`
	// Restart is the time from the start of a killed node, which held RestartKeys, until it has
	// recovered.
	Restart     Spread `json:"restart"`
	RestartKeys int    `json:"restart_keys"`
	// RestartAll is the time from the start of all nodes, which were killed together, until they
	// have answered a write and a read.
	RestartAll Spread `json:"restart_all"`
	// Orphan is how long keys stay locked after the crash of a client whose participants have all
	// prepared.
	Orphan Spread `json:"orphan"`
	// Undisturbed is a throughput; the other figures are relative to it.
	Undisturbed  float64 `json:"undisturbed_ops_per_s"`
	WithLoss     float64 `json:"with_1_percent_loss"`
	WithRolling  float64 `json:"with_rolling_restart"`
	StealPercent float64 `json:"steal_percent"`
	// SameAddresses and NewAddresses are the times from the start of all nodes until an open client
	// has written to each shard.
	SameAddresses Spread `json:"same_addresses,omitzero"`
	NewAddresses  Spread `json:"new_addresses,omitzero"`
	Drain         Drains `json:"drain,omitzero"`
	// Move is the move of a third of the keys, and TagMove the move of one hash tag with all keys.
	Move    Moves `json:"move,omitzero"`
	TagMove Moves `json:"tag_move,omitzero"`
	// Survived sums up a torture run, if one was given.
	Survived *Sums `json:"survived,omitempty"`
}

// Drains is the cost of moving all replicas of a node, under a full load of puts.
type Drains struct {
	Keys int `json:"keys"`
	// Time is how long `anode node drain` takes.
	Time Spread `json:"time"`
	// Gap is the longest time without a write in a shard during a drain, and SteadyGap without one.
	Gap       Spread `json:"gap"`
	SteadyGap Spread `json:"steady_gap"`
	// SteadyPuts is the throughput without a drain. Puts is that during one, relative to it.
	SteadyPuts float64 `json:"steady_ops_per_s"`
	Puts       float64 `json:"puts"`
	Errors     int64   `json:"errors"`
	// ShareBefore is the share of the followers' entries that kernels acknowledge before the first
	// drain, and ShareAfter in the seconds after one.
	ShareBefore float64 `json:"fast_share_before"`
	ShareAfter  float64 `json:"fast_share_after"`
}

// Moves is the cost of going from two shards to three, or back, under a full load of puts.
type Moves struct {
	// Keys have values of 1 kB. Moved of them change their shard.
	Keys  int `json:"keys"`
	Moved int `json:"moved"`
	// Time is how long `anode rebalance` takes, and Rate the values that it moves in a second.
	Time Spread  `json:"time"`
	Rate float64 `json:"mb_per_s"`
	// Wait is the longest time that a put takes during a move, and SteadyWait without one.
	Wait       Spread `json:"wait"`
	SteadyWait Spread `json:"steady_wait"`
	// SteadyPuts is the throughput without a move. Puts is that during one, relative to it.
	SteadyPuts float64 `json:"steady_ops_per_s"`
	Puts       float64 `json:"puts"`
	Errors     int64   `json:"errors"`
	// Watched counts the commits that a watch has seen, and FailedWatches how often it has ended,
	// begun again or missed one.
	Watched       int `json:"watched"`
	FailedWatches int `json:"failed_watches"`
}

func (m *Moves) rows(which, timeGoal, putsGoal string) [][]string {
	return [][]string{
		{fmt.Sprintf("move of %d of %d keys of 1 kB, %s", m.Moved, m.Keys, which), fmt.Sprintf("%v; %.0f MB/s", m.Time, m.Rate), timeGoal},
		{fmt.Sprintf("throughput of puts meanwhile, relative to %.0f/s; errors", m.SteadyPuts), fmt.Sprintf("%.2f; %d", m.Puts, m.Errors), putsGoal},
		{"longest wait of a put during a move", m.Wait.String(), "150 ms"},
		{"the same without a move", m.SteadyWait.String(), ""},
		{fmt.Sprintf("failures of a watch that has seen %d commits", m.Watched), fmt.Sprint(m.FailedWatches), "0"},
	}
}

// rows returns the measured figures with their goals.
func (f *Figures) rows() (rows [][]string) {
	add := func(part string, cells ...string) {
		if part == "" || slices.Contains(f.Parts, part) {
			rows = append(rows, cells)
		}
	}
	add("throughput", fmt.Sprintf("throughput of puts, %d clients, no fault, %.0f s", loadClients, f.LoadSeconds), fmt.Sprintf("%.0f/s", f.Undisturbed), "")
	add("throughput", "elections in that time without a failure", fmt.Sprint(f.FalseElections), "0")
	add("throughput", "throughput with 1 % packet loss, relative", fmt.Sprintf("%.2f", f.WithLoss), "")
	add("throughput", "throughput during continuous rolling restarts, relative", fmt.Sprintf("%.2f", f.WithRolling), "")
	add("throughput", "highest steal time", fmt.Sprintf("%.1f %%", f.StealPercent), "")
	add("losses", "write unavailability after a leader crash, under load", f.LeaderLoss.String(), "p50 150 ms, p99 400 ms")
	add("orphans", "time until the locks of a crashed client are released", f.Orphan.String(), "500 ms")
	add("restarts", fmt.Sprintf("recovery of a killed node with %d keys", f.RestartKeys), f.Restart.String(), "")
	add("restarts", fmt.Sprintf("answer after all nodes were killed, with %d keys", f.RestartKeys),
		f.RestartAll.String(), "4 s")
	add("addresses", "write of an open client after all nodes were restarted", f.SameAddresses.String(), "")
	add("addresses", "the same at new addresses", f.NewAddresses.String(), "2 s more")
	d := &f.Drain
	add("drains", fmt.Sprintf("drain of a node with %d keys, under a full load", d.Keys), d.Time.String(), "15 s")
	add("drains", fmt.Sprintf("throughput of puts meanwhile, relative to %.0f/s; errors", d.SteadyPuts), fmt.Sprintf("%.2f; %d", d.Puts, d.Errors), "0.7; 0")
	add("drains", "longest time without a write in a shard, during a drain", d.Gap.String(), "100 ms")
	add("drains", "the same without a drain", d.SteadyGap.String(), "")
	add("drains", "entries that take the offloads, before; after", fmt.Sprintf("%.3f; %.3f", d.ShareBefore, d.ShareAfter), "the same")
	for _, row := range f.Move.rows("under a full load", "60 s", "0.7; 0") {
		add("moves", row...)
	}
	for _, row := range f.TagMove.rows("in one hash tag that takes a full load, with one replica", "120 s", "") {
		add("tag", row...)
	}
	paired := func(part string) bool { return slices.Contains([]string{"addresses", "drains", "moves", "tag"}, part) }
	if !slices.Contains(f.Parts, "throughput") && slices.ContainsFunc(f.Parts, paired) {
		add("", "highest steal time", fmt.Sprintf("%.1f %%", f.StealPercent), "")
	}
	if s := f.Survived; s != nil {
		add("", "torture", fmt.Sprintf("%d faults in %.2f hours with %d seeds, %d of them failed; %d transactions checked, %d anomalies",
			s.Injected, s.Hours, s.Seeds, s.Failed, s.Checked, s.Anomalies), "0 anomalies")
	}
	return rows
}

// Markdown returns a page with the figures. command is the command that measured them.
func (f *Figures) Markdown(command string) string {
	var b strings.Builder
	b.WriteString("# Cost of failures\n\nWritten by `anode-lab figures --report`: three nodes with two shards, offloads on, default settings, nodes and clients on one machine.\n\n")
	table(&b, []string{"", ""}, [][]string{{"version", f.Version}, {"machine", f.Machine}, {"seed", fmt.Sprint(f.Seed)}, {"command", "`" + command + "`"}})
	table(&b, []string{"", "result", "goal"}, f.rows())
	return strings.TrimSuffix(b.String(), "\n")
}

// Write writes the page to a file, atomically.
func (f *Figures) Write(path, command string) error { return writeWhole(path, f.Markdown(command)) }

func writeWhole(path, text string) error {
	return fsync.File{Path: path, Shared: true, Unsynced: true}.Replace([]byte(text))
}
