package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/cmd/anode/internal/backup"
	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/shard/backupage"
	"github.com/anodekv/anode/txn/topology"
)

// backupTimes says in JSON which times a directory can restore.
type backupTimes struct {
	Times backup.Times    `json:"times,omitzero"`
	Gaps  []backup.Period `json:"gaps,omitzero"`
	// Behind are the shards that later times lack.
	Behind []topology.ID `json:"behind,omitempty"`
}

// backupResult is the result of a backup. Its period is the last one without a gap.
type backupResult struct {
	Result string `json:"result"`
	Node   string `json:"node"`
	Shards int    `json:"shards"`
	Of     int    `json:"of"`
	backup.Period
	backupTimes
	Stranded []topology.ID `json:"stranded,omitempty"`
	// Elsewhere are the shards that a restore needs from other directories.
	Elsewhere []topology.ID `json:"elsewhere,omitempty"`
}

// print says what the directory can restore.
func (r *backupRun) print(of *backup.Report) error {
	warnings := r.cmd.ErrOrStderr()
	result := backupResult{"backed up", r.node.Name, of.Shards, of.Of, of.Times.Last(), backupTimes{of.Times, of.Times.Gaps(), of.Behind},
		of.Stranded, slices.Concat(of.Absent, of.Elsewhere)}
	if time.Until(result.To) > silence {
		fmt.Fprintln(warnings, "the backup is complete, but its end is no time of day: the clocks of the shards are ahead; see `anode status`")
	}
	printGaps(warnings, result.Gaps)
	for _, err := range of.Damaged {
		fmt.Fprintln(warnings, "warning:", printable.Lines(err.Error()))
	}
	if err := r.stranded(of); err != nil && r.mode == backupage.Once {
		fmt.Fprintln(warnings, "warning:", printable.Lines(err.Error()))
	}
	var lines []string
	switch {
	case of.Shards == 0:
		lines = append(lines, "because node "+printable.Line(r.node.Name)+" has none at present")
	case len(of.Times) == 0:
		lines = append(lines, "but no time can be restored yet: back up the nodes with the other shards")
	default:
		lines = append(lines, "as of any time "+result.Period.String())
		for _, p := range slices.Backward(of.Times[:len(of.Times)-1]) {
			lines = append(lines, "and, before a gap, "+p.String())
		}
	}
	if len(of.Behind) > 0 {
		lines = append(lines, describeBehind(of.Behind, of.Times))
	}
	if len(result.Elsewhere) > 0 {
		lines = append(lines, fmt.Sprintf("%s alone restores nothing: it needs the backups of %s", r.into, listShards(result.Elsewhere)))
	}
	return printResult(r.cmd, result, "backed up: %d of %d shards, %s\n", of.Shards, of.Of, strings.Join(lines, "\n"))
}

func printGaps(w io.Writer, gaps []backup.Period) {
	for _, gap := range gaps {
		fmt.Fprintf(w, "warning: the backup has a gap %v\n", gap)
	}
}

func describeBehind(ids []topology.ID, times backup.Times) string {
	return fmt.Sprintf("times after %s need a later backup of %s", times.Last().To.Format(time.RFC3339Nano), listShards(ids))
}

func listShards(ids []topology.ID) string {
	var names []string
	for _, id := range ids {
		names = append(names, id.String())
	}
	return strings.Join(names, ", ")
}

// stranded returns an error if shards are on nodes that are not backed up here.
func (r *backupRun) stranded(report *backup.Report) (err error) {
	shards := r.Topology().Groups
	for _, id := range report.Stranded {
		if int(id) < len(shards) {
			err = errors.Join(err, fmt.Errorf("%v is on the nodes %s, and %s has no recent backup of any of them",
				id, printable.Line(strings.Join(shards[id].Members, ", ")), r.into))
		}
	}
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w\nHint: no later time can be restored from there, and --keep deletes nothing that the last one needs. "+
		"Back up one of these nodes into the same directory. If that happens elsewhere, move the shard's journals there, "+
		"and leave the empty directory NODE/shard-N here", err)
}
