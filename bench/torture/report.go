package torture

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/anodekv/anode/bench/history"

	"github.com/anodekv/anode/bench/check"
)

// Report is the result of a run.
type Report struct {
	OK      bool    `json:"ok"`
	Plan    Plan    `json:"plan"`
	Seconds float64 `json:"seconds"`
	Rounds  int     `json:"rounds"`
	// Faults counts the injected faults by kind. Skipped faults were impossible, or would have lost
	// data.
	Faults  map[Kind]int `json:"faults"`
	Skipped int          `json:"skipped"`
	// Limits describes how CPU time was limited.
	Limits string `json:"limits"`
	// Packets counts packet faults.
	Packets Packets `json:"packets"`
	history.Tally
	// ClientsKilled counts killed client processes.
	ClientsKilled int `json:"clients_killed"`
	// LeaderChanges is the sum of the views of all shards. FastShare is the share of the followers'
	// entries that kernel programs acknowledged.
	LeaderChanges uint64  `json:"leader_changes"`
	FastShare     float64 `json:"fast_share"`
	// Early counts the commits that leaders have replied to early, with commit: tapir.
	Early uint64 `json:"early"`
	// Checked is the number of transactions that were judged, Operations the number of operations
	// in the committed ones. Settled counts the transactions of crashed clients that the
	// participants settled.
	Checked    int    `json:"checked"`
	Operations int    `json:"operations"`
	Anomalies  int    `json:"anomalies"`
	Settled    uint64 `json:"settled"`
	// Withdrawn counts the votes that clients have taken back, because another shard did not vote.
	Withdrawn uint64 `json:"withdrawn"`
	// ColdStarts counts the new generations of shards after power losses, and Lost the acknowledged
	// transactions that these have taken.
	ColdStarts int `json:"cold_starts,omitempty"`
	Lost       int `json:"lost,omitempty"`
	// Changes counts the completed changes by kind, and Configurations the changes of a shard's
	// members that they took. Repeated counts the commands that were interrupted, or refused or
	// failed during a fault.
	Changes        map[Change]int `json:"changes,omitempty"`
	Configurations int            `json:"configurations,omitempty"`
	Repeated       int            `json:"repeated_commands,omitempty"`
	Witnessed      Witnessed      `json:"witnessed,omitzero"`
	Accessed       Accessed       `json:"accessed,omitzero"`
	// Grants counts the owners of a lock, and Fenced those that were stopped within a transaction.
	Grants int `json:"lock_grants,omitempty"`
	Fenced int `json:"fenced_owners,omitempty"`
	// Services has the rounds of a plan with [Plan.Lasting].
	Services []Service `json:"services,omitempty"`
	// Aimed counts the victims of faults that were chosen because their shard had slots to move.
	Aimed int `json:"aimed,omitempty"`
	// RemovedShards counts the empty shards for whose removal the run has waited.
	RemovedShards int `json:"removed_shards,omitempty"`
	// Folder has the logs and histories of a failed run. Repeat is the command that replays its
	// plan.
	Folder string `json:"folder,omitempty"`
	Repeat string `json:"repeat,omitempty"`
	// Failures says why the run failed.
	Failures []string `json:"failures,omitempty"`
}

// Witnessed counts what was checked throughout a run with changes.
type Witnessed struct {
	// Watched counts the commits that the watch has seen, and Resets how often it began again after
	// a power loss.
	Watched int `json:"watched"`
	Resets  int `json:"resets"`
	// Pushed counts the elements of the Redis list, and Restores the restores of the backup.
	Pushed   int `json:"pushed"`
	Restores int `json:"restores"`
	// Moves counts the changes of owners that the watch has followed, and Counts the right counts
	// of keys that never change.
	Moves  int `json:"moves,omitempty"`
	Counts int `json:"counts,omitempty"`
}

// Accessed counts the changes of users in a run with [Plan.Access], and the requests that were
// rightly denied afterwards.
type Accessed struct {
	Grants      int `json:"grants"`
	Revocations int `json:"revocations"`
	Denials     int `json:"denials"`
}

func (a *Accessed) add(o Accessed) {
	a.Grants, a.Revocations, a.Denials = a.Grants+o.Grants, a.Revocations+o.Revocations, a.Denials+o.Denials
}

// ReadReports reads the output of a torture run with -o json.
func ReadReports(path string) (all []*Report, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	d := json.NewDecoder(f)
	d.DisallowUnknownFields()
	for {
		r := &Report{}
		if err := d.Decode(r); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, fmt.Errorf("%s: report %d: %w", path, len(all)+1, err)
		}
		all = append(all, r)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s has no reports", path)
	}
	return all, nil
}

// Packets counts packet faults.
type Packets struct {
	Dropped   uint64 `json:"dropped"`
	Corrupted uint64 `json:"corrupted"`
	Repeated  uint64 `json:"repeated"`
	Delayed   uint64 `json:"delayed"`
}

func (p *Packets) add(o Packets) {
	p.Dropped, p.Corrupted, p.Repeated, p.Delayed = p.Dropped+o.Dropped, p.Corrupted+o.Corrupted, p.Repeated+o.Repeated, p.Delayed+o.Delayed
}

// shownFailures limits the failures in a report.
const shownFailures = 5

// fail adds failures.
func (r *Report) fail(why ...string) {
	for _, w := range why {
		if len(r.Failures) < shownFailures {
			r.Failures = append(r.Failures, w)
		}
	}
}

// keepPlan writes the plan to the folder of a failed run.
func keepPlan(dir string, plan *Plan, rounds []Round) error {
	b, err := json.MarshalIndent(map[string]any{"plan": plan, "rounds": rounds}, "", " ")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "plan.json"), append(b, '\n'), 0o600)
}

// keepJudgement writes the history of a round, its anomalies, and the shortest anomaly to the
// round's folder.
func keepJudgement(dir string, j *history.Judgement, h check.History) error {
	var shortest strings.Builder
	if a, made, found := j.Shortest(h); found {
		fmt.Fprintf(&shortest, "%v\n\n", a)
		if err := made.Dump(&shortest); err != nil {
			return err
		}
	}
	var history strings.Builder
	err := h.Dump(&history)
	for name, text := range map[string]string{"anomalies.txt": j.String(), "shortest.txt": shortest.String(), "history.jsonl": history.String()} {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return err
}

// String returns the report as text.
func (r *Report) String() string {
	word := "ok"
	if !r.OK {
		word = "FAILED"
	}
	s := fmt.Sprintf("%s: seed %d, %d replicas of %d shards, commit by %s, offload %s, network %v: %.0f s, %d rounds, %d faults (%s), %d committed (%d merged), %d aborted, %d unknown, %d judged, %d leader changes",
		word, r.Plan.Seed, r.Plan.Replicas, r.Plan.Shards, r.Plan.Commit, r.Plan.Way, r.Plan.Network, r.Seconds, r.Rounds, r.injected(), strings.Join(r.faultCounts(), ", "),
		r.Committed, r.Merged, r.Aborted, r.Unknown, r.Checked, r.LeaderChanges)
	if all := r.FastReads + r.SlowReads; all > 0 {
		s += fmt.Sprintf(", %d of %d reads on the short way", r.FastReads, all)
	}
	if all := r.FastReads + r.SlowReads; r.Plan.Way != KernelOff && all > 0 {
		s += fmt.Sprintf(", %d of %d reads answered by kernels (%d of %d repeated ones)", r.CachedReads, all, r.ReaderHits, r.ReaderReads)
	}
	if r.Proposed > 0 {
		s += fmt.Sprintf(", %d of %d proposed commits on the fast path", r.FastCommits, r.Proposed)
	}
	if r.HotCommits+r.Pipelined > 0 {
		s += fmt.Sprintf(", %d commits with a last shard, %d pipelined", r.HotCommits, r.Pipelined)
	}
	if r.Plan.nodes() > r.Plan.Replicas {
		s += fmt.Sprintf(", %d nodes", r.Plan.nodes())
	}
	if r.Grants > 0 {
		s += fmt.Sprintf(", %d grants of a lock (%d fenced)", r.Grants, r.Fenced)
	}
	if r.Plan.Ballast > 0 {
		s += fmt.Sprintf(", %d MB of ballast", r.Plan.Ballast)
	}
	if r.Plan.Power {
		s += fmt.Sprintf(", %d cold starts took %d acknowledged transactions", r.ColdStarts, r.Lost)
	}
	if w := r.Witnessed; r.Plan.operated() {
		s += fmt.Sprintf(", changes (%s) in %d configurations, %d commits watched, %d Redis elements, %d restores",
			strings.Join(countsOf(r.Changes), ", "), r.Configurations, w.Watched, w.Pushed, w.Restores)
	}
	if r.Plan.Moves {
		s += fmt.Sprintf(", %d moves watched, %d faults aimed at moves, %d counts, %d shards removed", r.Witnessed.Moves, r.Aimed, r.Witnessed.Counts, r.RemovedShards)
	}
	if a := r.Accessed; r.Plan.Access {
		s += fmt.Sprintf(", %d grants, %d revocations, %d denials", a.Grants, a.Revocations, a.Denials)
	}
	if !r.OK {
		s += fmt.Sprintf("\n%s\nlogs and histories are in %s; repeat the run with: %s", strings.Join(r.Failures, "\n"), r.Folder, r.Repeat)
	}
	return s
}
