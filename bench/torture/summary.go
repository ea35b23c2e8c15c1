package torture

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/bench/history"
	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/shard/admin"
)

// Summary is a report about the runs of several seeds.
type Summary struct {
	// Version is the version of the nodes, Machine describes the hardware, and Command replays the
	// runs.
	Version, Machine, Command string
	Began                     time.Time
	// Seeds is the planned number of runs, and Runs has those that were finished.
	Seeds int
	Runs  []*Report
}

// Sums has the totals of several runs.
type Sums struct {
	Seeds  int     `json:"seeds"`
	Failed int     `json:"failed"`
	Hours  float64 `json:"hours"`
	Rounds int     `json:"rounds"`
	// Injected is the sum of Faults.
	Injected int          `json:"injected"`
	Faults   map[Kind]int `json:"faults"`
	Skipped  int          `json:"skipped"`
	Packets  Packets      `json:"packets"`
	history.Tally
	ClientsKilled int    `json:"clients_killed"`
	LeaderChanges uint64 `json:"leader_changes"`
	Checked       int    `json:"checked"`
	Operations    int    `json:"operations"`
	Settled       uint64 `json:"settled"`
	Withdrawn     uint64 `json:"withdrawn"`
	Anomalies     int    `json:"anomalies"`
}

// SumUp adds up runs.
func SumUp(runs []*Report) Sums {
	s := Sums{Seeds: len(runs), Faults: map[Kind]int{}}
	for _, r := range runs {
		if !r.OK {
			s.Failed++
		}
		s.Hours += r.Seconds / 3600
		s.Rounds += r.Rounds
		for k, n := range r.Faults {
			s.Faults[k] += n
		}
		s.Injected += r.injected()
		s.Skipped += r.Skipped
		s.Packets.add(r.Packets)
		s.Tally.Add(r.Tally)
		s.ClientsKilled += r.ClientsKilled
		s.LeaderChanges += r.LeaderChanges
		s.Checked += r.Checked
		s.Operations += r.Operations
		s.Settled += r.Settled
		s.Withdrawn += r.Withdrawn
		s.Anomalies += r.Anomalies
	}
	return s
}

// Never lists what the runs did not cover: kinds of faults, crash points, workloads, merged
// transactions, kinds of clusters and networks.
func (a *Summary) Never() (never []string) {
	s := SumUp(a.Runs)
	for _, k := range Kinds() {
		if s.Faults[k] == 0 {
			never = append(never, "fault: "+string(k))
		}
	}
	for _, c := range a.operations().changes() {
		if a.total(func(r *Report) int { return r.Changes[c] }) == 0 {
			never = append(never, "change: "+string(c))
		}
	}
	for _, step := range history.CrashPoints() {
		if s.Crashed[step.Name] == 0 {
			never = append(never, "client crash "+step.Name)
		}
	}
	for _, w := range history.Workloads() {
		if s.Done[w.Name] == 0 {
			never = append(never, "workload: "+w.Name)
		}
	}
	if s.Merged == 0 {
		never = append(never, "merged transactions")
	}
	for _, c := range []struct {
		name string
		is   func(*Plan) bool
	}{
		{"3 replicas", func(p *Plan) bool { return p.Replicas == 3 }},
		{"5 replicas", func(p *Plan) bool { return p.Replicas == 5 }},
		{"offload on", func(p *Plan) bool { return p.Way == KernelOn }},
		{"offload off", func(p *Plan) bool { return p.Way == KernelOff }},
		{"offload toggling", func(p *Plan) bool { return p.Way == KernelToggled }},
		{"commit: tapir", func(p *Plan) bool { return p.Commit == admin.CommitTapir }},
		{"commit: log", func(p *Plan) bool { return p.Commit == admin.CommitLog }},
		{"leases", func(p *Plan) bool { return p.Lease > 0 }},
		{"no leases", func(p *Plan) bool { return p.Lease == 0 }},
	} {
		if !slices.ContainsFunc(a.Runs, func(r *Report) bool { return c.is(&r.Plan) }) {
			never = append(never, c.name)
		}
	}
	for _, n := range netns.Networks() {
		if !slices.ContainsFunc(a.Runs, func(r *Report) bool { return r.Plan.Network.String() == n.String() }) {
			never = append(never, "network: "+n.String())
		}
	}
	return never
}

// limits lists how CPU time was limited.
func (a *Summary) limits() (all []string) {
	for _, r := range a.Runs {
		if !slices.Contains(all, r.Limits) {
			all = append(all, r.Limits)
		}
	}
	return all
}

// Write writes the summary to a file, atomically.
func (a *Summary) Write(path string) error { return writeWhole(path, a.Markdown()) }

// Markdown returns the summary as a page.
func (a *Summary) Markdown() string {
	var b strings.Builder
	b.WriteString("# Torture report\n\nWritten by `anode-lab torture --report`. docs/testing.md describes the test.\n\n")
	s := SumUp(a.Runs)
	switch {
	case s.Failed > 0:
		fmt.Fprintf(&b, "**%d of %d seeds FAILED**, with %d anomalies.", s.Failed, s.Seeds, s.Anomalies)
	case s.Seeds > 0:
		fmt.Fprintf(&b, "**All checks passed** with %d of %d seeds.", s.Seeds, s.Seeds)
	}
	if s.Seeds < a.Seeds {
		fmt.Fprintf(&b, " **The run is incomplete: %d seeds were planned, and %d have finished.**", a.Seeds, s.Seeds)
	}
	b.WriteString("\n\n")
	table(&b, []string{"", ""}, [][]string{
		{"version", a.Version}, {"machine", a.Machine}, {"started", a.Began.UTC().Format("2006-01-02 15:04 UTC")}, {"command", "`" + a.Command + "`"},
		{"CPU time is limited by", strings.Join(a.limits(), "; ")},
	})
	if never := a.Never(); len(never) > 0 {
		b.WriteString(wrapped("**Not covered by this run: "+strings.Join(never, "; ")+".**") + "\n\n")
	}
	b.WriteString("## Totals\n\n")
	table(&b, []string{"", "total"}, s.rows())
	b.WriteString("## Faults\n\n")
	table(&b, []string{"fault", "injected", "in seeds"}, a.faults(&s))
	b.WriteString("Clients that crashed during a commit:\n\n")
	table(&b, []string{"crash point", "clients"}, crashed(&s))
	if a.operations().operated() {
		b.WriteString("## Changes\n\n")
		table(&b, []string{"", "completed"}, a.changes())
	}
	b.WriteString(`## Seeds

The column _by kernels_ has the share of the followers' log entries that kernel programs
acknowledged, and _early_ the commits that leaders replied to before they were chosen, both counted
by the processes that ran at the end.

`)
	table(&b, []string{"seed", "network", "replicas", "shards", "commit", "offload", "leases", "commands per entry", "seconds", "rounds", "faults", "committed", "merged",
		"checked", "operations", "leader changes", "by kernels", "early", "verdict"}, a.seeds())
	var bySeed [][]string
	for _, r := range a.Runs {
		bySeed = append(bySeed, []string{fmt.Sprint(r.Plan.Seed), strings.Join(r.faultCounts(), ", ")})
	}
	table(&b, []string{"seed", "faults"}, bySeed)
	a.failures(&b)
	return b.String()
}

// wrapped breaks a paragraph into lines of the width of the documentation.
func wrapped(paragraph string) string {
	const columns = 100
	var lines []string
	for word := range strings.FieldsSeq(paragraph) {
		if last := len(lines) - 1; last >= 0 && len(lines[last])+1+len(word) <= columns {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return strings.Join(lines, "\n")
}

func (s *Sums) rows() [][]string {
	n := func(v any) string { return fmt.Sprint(v) }
	return [][]string{
		{"seeds; failed seeds", n(s.Seeds) + "; " + n(s.Failed)},
		{"hours", fmt.Sprintf("%.2f", s.Hours)},
		{"rounds", n(s.Rounds)},
		{"faults injected; skipped, because they were impossible or would have lost data", n(s.Injected) + "; " + n(s.Skipped)},
		{"transactions committed; aborted; with an unknown outcome", n(s.Committed) + "; " + n(s.Aborted) + "; " + n(s.Unknown)},
		{"transactions committed together with those of other callers", count(int(s.Merged))},
		{"reads that followers confirmed to the client, on the short way", count(int(s.FastReads))},
		{"other reads of the present", count(int(s.SlowReads))},
		{"reads among both that the kernel of a leader answered", count(int(s.CachedReads))},
		{"reads of the clients that repeat them; those that a kernel answered", n(s.ReaderReads) + "; " + n(s.ReaderHits)},
		{"transactions checked; operations of the committed ones", n(s.Checked) + "; " + n(s.Operations)},
		{"anomalies", n(s.Anomalies)},
		{"leader changes", n(s.LeaderChanges)},
		{"client processes killed", n(s.ClientsKilled)},
		{"transactions of crashed clients that participants settled", n(s.Settled)},
		{"votes that clients withdrew", fmt.Sprint(s.Withdrawn)},
		{"packets dropped; corrupted; repeated; delayed",
			n(s.Packets.Dropped) + "; " + n(s.Packets.Corrupted) + "; " + n(s.Packets.Repeated) + "; " + n(s.Packets.Delayed)},
	}
}

func (a *Summary) faults(s *Sums) (rows [][]string) {
	for _, k := range Kinds() {
		in := a.total(func(r *Report) int { return min(r.Faults[k], 1) })
		rows = append(rows, []string{string(k), count(s.Faults[k]), fmt.Sprint(in)})
	}
	return rows
}

// operations returns a plan that says in which ways the runs have changed their clusters.
func (a *Summary) operations() *Plan {
	p := &Plan{}
	for _, r := range a.Runs {
		p.Changes, p.Moves = p.Changes || r.Plan.Changes, p.Moves || r.Plan.Moves
	}
	return p
}

func (a *Summary) total(of func(*Report) int) (sum int) {
	for _, r := range a.Runs {
		sum += of(r)
	}
	return sum
}

func (a *Summary) changes() (rows [][]string) {
	add := func(name string, of func(*Report) int) { rows = append(rows, []string{name, count(a.total(of))}) }
	for _, c := range a.operations().changes() {
		add(string(c), func(r *Report) int { return r.Changes[c] })
	}
	add("changes of a shard's members", func(r *Report) int { return r.Configurations })
	if a.operations().Moves {
		add("moves that a watch has followed", func(r *Report) int { return r.Witnessed.Moves })
		add("faults aimed at a move", func(r *Report) int { return r.Aimed })
		add("shards that were removed", func(r *Report) int { return r.RemovedShards })
	}
	add("commands that were repeated", func(r *Report) int { return r.Repeated })
	add("commits that a watch has seen", func(r *Report) int { return r.Witnessed.Watched })
	add("elements of a Redis list", func(r *Report) int { return r.Witnessed.Pushed })
	add("restores of a backup", func(r *Report) int { return r.Witnessed.Restores })
	return rows
}

func crashed(s *Sums) (rows [][]string) {
	for _, step := range history.CrashPoints() {
		rows = append(rows, []string{step.Name, count(s.Crashed[step.Name])})
	}
	return rows
}

// count formats a count, and highlights 0.
func count(n int) string {
	if n == 0 {
		return "**never**"
	}
	return fmt.Sprint(n)
}

func (a *Summary) seeds() (rows [][]string) {
	for _, r := range a.Runs {
		lease, batch, kernels, verdict := "none", "many", "none", "ok"
		if r.Plan.Lease > 0 {
			lease = r.Plan.Lease.String()
		}
		if r.Plan.Batch > 0 {
			batch = fmt.Sprint(r.Plan.Batch)
		}
		if r.Plan.Way != KernelOff {
			kernels = fmt.Sprintf("%.0f %%", 100*r.FastShare)
		}
		if !r.OK {
			verdict = "**FAILED**"
		}
		row := []any{r.Plan.Seed, r.Plan.Network, r.Plan.Replicas, r.Plan.Shards, r.Plan.Commit, r.Plan.Way, lease, batch, fmt.Sprintf("%.0f", r.Seconds), r.Rounds, r.injected(),
			r.Committed, r.Merged, r.Checked, r.Operations, r.LeaderChanges, kernels, r.Early, verdict}
		cells := make([]string, len(row))
		for i, v := range row {
			cells[i] = fmt.Sprint(v)
		}
		rows = append(rows, cells)
	}
	return rows
}

// failures appends the failed runs.
func (a *Summary) failures(b *strings.Builder) {
	for _, r := range a.Runs {
		if !r.OK {
			fmt.Fprintf(b, "\n## Seed %d failed\n\nRepeat it with `%s`.\n\n```\n%s\n```\n", r.Plan.Seed, r.Repeat, strings.Join(r.Failures, "\n"))
		}
	}
}

// table appends a Markdown table.
func table(b *strings.Builder, head []string, rows [][]string) {
	line := func(cells []string) { fmt.Fprintf(b, "| %s |\n", strings.Join(cells, " | ")) }
	line(head)
	fmt.Fprintf(b, "|%s\n", strings.Repeat("---|", len(head)))
	for _, row := range rows {
		line(row)
	}
	b.WriteString("\n")
}

// injected returns the number of injected faults.
func (r *Report) injected() (sum int) {
	for _, n := range r.Faults {
		sum += n
	}
	return sum
}

// faultCounts returns the injected faults by kind, as text.
func (r *Report) faultCounts() []string { return countsOf(r.Faults) }

func countsOf[K ~string](counts map[K]int) (all []string) {
	for _, k := range slices.Sorted(maps.Keys(counts)) {
		all = append(all, fmt.Sprintf("%s %d", k, counts[k]))
	}
	return all
}
