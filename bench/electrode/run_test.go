package electrode

import (
	"bytes"
	"reflect"
	"strings"
	"testing"

	"github.com/anodekv/anode/bench/runner"
)

// Runs are read as they were written, and a damaged file is refused.
func TestRunsAreReadBack(t *testing.T) {
	want := []Run{
		{Setting: Setting{"2026-12-21", "anode 1.0, \"dirty\"", "CPU, 2 cores"}, Replicas: 7,
			Shards: 1, Offloads: "all", AttachMode: "tcx",
			Report: runner.Report{Workload: "put", Clients: 8, OpsPerSecond: 12345.6,
				P99Micros: 0.1, Errors: 3, Distribution: "uniform", Seconds: 1.5}},
		{Replicas: 3, Report: runner.Report{Rate: 1e6}},
	}
	var file bytes.Buffer
	if err := WriteHeader(&file); err != nil {
		t.Fatal(err)
	}
	for i := range want {
		if err := want[i].Write(&file); err != nil {
			t.Fatal(err)
		}
	}
	text := file.String()
	if got, err := Read(&file); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%v\n got %+v\nwant %+v", err, got, want)
	}
	for what, broken := range map[string]string{
		"nothing":       "",
		"other columns": strings.Replace(text, "replicas", "nodes", 1),
		"a number":      strings.Replace(text, "12345.6", "many", 1),
		"half a line":   text[:len(text)-20],
	} {
		if got, err := Read(strings.NewReader(broken)); err == nil {
			t.Errorf("%s: read %+v", what, got)
		}
	}
}
