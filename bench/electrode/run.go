package electrode

import (
	"encoding/csv"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strconv"

	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/runner/csvrow"
)

// File is the name of the file that has all runs.
const File = "runs.csv"

// AblationClients is the number of clients with which each offload is measured alone.
const AblationClients = 32

// Run is the result of one run. Its JSON names are the columns of the file.
type Run struct {
	Setting
	Replicas int `json:"replicas"`
	Shards   int `json:"shards"`
	// Offloads is "all", "none", or the only one that was on.
	Offloads   string `json:"offloads"`
	AttachMode string `json:"attach_mode"`
	runner.Report
	// LeaderMicros is the time of the leader's core for one operation, if it had one of its own.
	LeaderMicros float64 `json:"leader_us"`
}

const defaultShards = 4

// HasDefaults reports whether the cluster had the default settings. The paper's puts use one shard.
func (r *Run) HasDefaults() bool { return r.Workload == "put" && r.Shards == defaultShards }

// Setting is the same for all runs of a file.
type Setting struct {
	// Date is the day on which the measurement began.
	Date string `json:"date"`
	// Version is the output of "anode version".
	Version string `json:"version"`
	// Machine describes the CPU, the memory and the kernel.
	Machine string `json:"machine"`
}

// WriteHeader writes the names of the columns.
func WriteHeader(w io.Writer) error { return csvrow.WriteHeader(w, &Run{}) }

// Write writes the run as one line.
func (r *Run) Write(w io.Writer) error { return csvrow.Write(w, r) }

// Read reads what [WriteHeader] and [Run.Write] have written.
func Read(r io.Reader) (runs []Run, err error) {
	lines, err := csv.NewReader(r).ReadAll()
	if err != nil {
		return nil, err
	}
	header, _ := csvrow.Columns(&Run{})
	required := func(columns []string) []string { // earlier versions wrote fewer
		return slices.DeleteFunc(slices.Clone(columns), func(c string) bool {
			return c == "leader_us" || c == "max_us" || c == "seed" || c == "short_percent"
		})
	}
	if len(lines) == 0 || !slices.Equal(required(lines[0]), required(header)) {
		return nil, fmt.Errorf("the first line has not the columns %v", header)
	}
	for i, cells := range lines[1:] {
		var run Run
		_, fields := csvrow.Columns(&run)
		for k, column := range lines[0] {
			if err := set(fields[slices.Index(header, column)], cells[k]); err != nil {
				return nil, fmt.Errorf("run %d, %s: %w", i+1, column, err)
			}
		}
		runs = append(runs, run)
	}
	return runs, nil
}

func set(value reflect.Value, cell string) error {
	switch value.Kind() {
	case reflect.Float64:
		x, err := strconv.ParseFloat(cell, 64)
		value.SetFloat(x)
		return err
	case reflect.Uint64:
		n, err := strconv.ParseUint(cell, 10, 64)
		value.SetUint(n)
		return err
	case reflect.Int, reflect.Int64:
		n, err := strconv.ParseInt(cell, 10, 64)
		value.SetInt(n)
		return err
	}
	value.SetString(cell)
	return nil
}
