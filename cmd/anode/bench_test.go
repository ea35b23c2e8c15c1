package main_test

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// shortRun measures with few keys. It has no --for, because a second one would cause a warning.
var shortRun = []string{"bench", "--keys", "300", "--clients", "4", "--warmup", "10ms"}

// runShort measures for a short time, and again for longer if a busy machine has done nothing.
func runShort(t *testing.T, args ...string) (out, errs string, exit int) {
	t.Helper()
	for length := 100 * time.Millisecond; length < patience; length *= 4 {
		out, errs, exit = run(t, slices.Concat(shortRun, args, []string{"--for", length.String()})...)
		if !strings.Contains(errs, "no operation succeeded") {
			break
		}
	}
	return out, errs, exit
}

// measureAll runs every workload, and checks that the output is one line with all fields.
func measureAll(t *testing.T, reach ...string) {
	t.Helper()
	promised := strings.Fields("workload clients ops_per_s p50_us p99_us p999_us retries_per_commit aborted errors cpu_us_per_op")
	for _, name := range strings.Fields("put get rmw2 add2 retwis ycsb-a ycsb-a-blind ycsb-b ycsb-c ycsb-d ycsb-e ycsb-f") {
		out, errs, exit := runShort(t, slices.Concat(reach, []string{"--workload", name, "-o", "json"})...)
		var r map[string]any
		if err := json.Unmarshal([]byte(out), &r); exit != 0 || errs != "" || err != nil || strings.Count(out, "\n") != 1 {
			t.Fatalf("%s: %d, %q, %q: %v", name, exit, out, errs, err)
		}
		for _, field := range promised {
			if _, there := r[field]; !there {
				t.Errorf("%s: no %s in %s", name, field, out)
			}
		}
		number := func(field string) float64 { n, _ := r[field].(float64); return n }
		p50, p99, p999 := number("p50_us"), number("p99_us"), number("p999_us")
		if r["workload"] != name || number("clients") != 4 || number("ops_per_s") <= 0 || number("cpu_us_per_op") <= 0 || p50 <= 0 || p99 < p50 || p999 < p99 {
			t.Errorf("%s: %s", name, out)
		}
		if number("errors")+number("aborted")+number("missing") > 0 {
			t.Errorf("%s: %s", name, out)
		}
	}
}

// Every workload runs against a cluster of processes with keys.
func TestSlowBenchOfProcesses(t *testing.T) {
	p := startProcesses(t)
	measureAll(t, p.reach()...)
}

// Every workload runs against a demo cluster, with every output format.
func TestBench(t *testing.T) {
	t.Parallel()
	_, line := standing(t, "--listen", loopback()+":7000", "--shards", "2", "--admin", "off")
	servers := strings.TrimSpace(line)
	measureAll(t, "--servers", servers)
	bench := func(args ...string) string {
		t.Helper()
		out, errs, exit := runShort(t, slices.Concat([]string{"--servers", servers}, args)...)
		if exit != 0 || errs != "" {
			t.Errorf("%v: %d, %s", args, exit, errs)
		}
		return out
	}
	out := bench("--workload", "rmw2", "--distribution", "zipfian", "--rate", "200", "--connections", "2", "--no-load", "-o", "csv")
	rows, err := csv.NewReader(strings.NewReader(out)).ReadAll()
	if err != nil || len(rows) != 2 || strings.Join(rows[0][:3], " ") != "workload clients ops_per_s" || rows[1][0] != "rmw2" {
		t.Errorf("%q, %v", out, err)
	}
	if out := bench("--workload", "get", "--no-load", "-o", "csv", "--no-header"); strings.Count(out, "\n") != 1 || !strings.HasPrefix(out, "get,4,") {
		t.Errorf("%q", out)
	}
	if out := bench("--workload", "put", "--insert-order", "ordered"); !strings.HasPrefix(out, "put, uniform, 4 clients, closed loop: ") {
		t.Errorf("%q", out)
	}
	seeds := map[string]bool{}
	for range 2 {
		out, errs, exit := runShort(t, "--servers", servers, "-w", "get", "--no-load", "--keys", "2000000000", "--warmup", "0s")
		_, seed, _ := strings.Cut(out, " missing, seed ")
		if exit != 0 || !strings.Contains(errs, "reads found no key") || seeds[seed] {
			t.Errorf("%d, %q, %q", exit, out, errs)
		}
		seeds[seed] = true
	}
	if out, _, exit := run(t, "get", "anode-bench/user000000000007", "--servers", servers); exit != 0 || len(out) != 101 {
		t.Errorf("what it loaded is not there: %d bytes, %d", len(out), exit)
	}
}

func TestBenchKeepsToItsPrefix(t *testing.T) {
	t.Parallel()
	s := newSession(t)
	s.do("put userfees 7; put user-tpcc/mine 8; put user6284781860667377211 9", "txn")
	before := s.do("", "scan").out
	for _, name := range []string{"hot-add", "add2", "put32", "ycsb-e", "retwis", "tpcc"} {
		if got := s.do("", "bench", "-w", name, "--keys", "100", "--clients", "2", "--warmup", "0s", "--for", "50ms"); strings.Contains(got.errs, "found no key") {
			t.Errorf("%s: %s", name, got.errs)
		}
	}
	if got := s.do("", "delete", "--prefix", "anode-bench/"); got.exit != 0 {
		t.Fatal(got)
	}
	if after := s.do("", "scan").out; after != before || strings.Count(after, "\n") != 3 {
		t.Errorf("the keys were %q, and are %.200q", before, after)
	}
}

func TestBenchTPCC(t *testing.T) {
	t.Parallel()
	_, line := standing(t, "--listen", loopback()+":7000", "--shards", "2", "--nodes", "1", "--admin", "off")
	servers := strings.TrimSpace(line)
	bench := func(wantExit int, want string, args ...string) {
		t.Helper()
		out, errs, exit := run(t, slices.Concat(shortRun, []string{"--servers", servers, "-w", "tpcc", "--warmup", "0s", "--for", "200ms"}, args)...)
		if exit != wantExit || !strings.Contains(out+errs, want) {
			t.Errorf("%v: %d, %q, %q", args, exit, out, errs)
		}
	}
	bench(1, "no earlier run has loaded", "--no-load")
	bench(0, "the books are right; this is no audited")
	bench(1, "this one needs {Warehouses:2", "--no-load", "--warehouses", "2")
	bench(0, "\nwhole-stock,1,0,", "--no-load", "--stock-reader", "-o", "csv")
	run(t, "put", "anode-bench/tpcc/warehouse-paid/{1}/", "0", "--servers", servers)
	bench(1, `"books":"wrong"`, "--no-load", "-o", "json")
}

// On a terminal the command shows its progress. A signal ends it without a result.
func TestBenchOnATerminal(t *testing.T) {
	t.Parallel()
	_, line := standing(t, "--listen", loopback()+":7000", "--shards", "1", "--nodes", "1", "--admin", "off")
	servers := strings.TrimSpace(line)
	all := onTerminal(t, "bench", "--servers", servers, "--workload", "get", "--keys", "100",
		"--clients", "2", "--warmup", "0s", "--for", "5s", "--rate", "50")
	if !strings.Contains(all, "1s of 5s: ") {
		t.Errorf("the terminal shows\n%s", all)
	}
	var out, errs bytes.Buffer
	exit := -1
	// The signal must not come before the command handles signals.
	for wait := 500 * time.Millisecond; exit == -1 && wait < patience; wait *= 2 {
		cmd := exec.CommandContext(t.Context(), binary, "bench", "--servers", servers, "--workload",
			"get", "--no-load", "--keys", "100", "--for", "1h")
		cmd.Stdout, cmd.Stderr = &out, &errs
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(wait)
		if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		_ = cmd.Wait()
		exit = cmd.ProcessState.ExitCode()
	}
	if exit != 1 || out.Len() > 0 || !strings.Contains(errs.String(), "interrupted") {
		t.Errorf("%d, %q, %q", exit, &out, &errs)
	}
}

func TestBenchMistakes(t *testing.T) {
	t.Parallel()
	for want, args := range map[string][]string{
		`must be put, get, rmw2`:             {"--workload", "x"},
		`must be uniform, zipfian or latest`: {"--distribution", "x"},
		`must be hashed or ordered`:          {"--insert-order", "x"},
		`must be text, json or csv`:          {"-o", "xml"},
		"go run ./ycsb -P FILE":              {"-P", "workloada"},
		"YCSB's workload files":              {"-w", "workloads/workloada"},
		"--clients is 0":                     {"--clients", "0"},
		"--connections is 9":                 {"--clients", "8", "--connections", "9"},
		"--rate is -1":                       {"--rate", "-1"},
		"--for is 0s: must be more than 0":   {"--for", "0s"},
		`"--attempts" flag`:                  {"--attempts", "-1"},
		"--warehouses does not apply":        {"--warehouses", "2"},
		"--value-bytes does not apply":       {"-w", "tpcc", "--value-bytes", "2"},
		"--warehouses is 0":                  {"-w", "tpcc", "--warehouses", "0"},
		"--keys is 50":                       {"-w", "tpcc", "--keys", "50"},
		"5 keys":                             {"--keys", "5"},
		"cannot connect to":                  {"--servers", loopback() + ":7000", "--timeout", "200ms"},
	} {
		if out, errs, exit := run(t, append([]string{"bench"}, args...)...); exit != 1 || out != "" || !strings.Contains(errs, want) {
			t.Errorf("%v: %d, %q, %q", args, exit, out, errs)
		}
	}
}
