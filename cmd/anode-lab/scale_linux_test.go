package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/anodekv/anode/bench/scale"
)

func TestScaleRefuses(t *testing.T) {
	earlier := t.TempDir()
	if err := os.WriteFile(filepath.Join(earlier, scale.File), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"--output", "xml"}, {"--nodes", "2"}, {"--nodes", "3,65"}, {"--nodes", "3,6,3"},
		{"--shards", "-1"}, {"--shards", "65"}, {"--share", "0.01"}, {"--share", "6"}, {"--share", "NaN"},
		{"--workload", "put,add2"}, {"--callers", "2"}, {"--callers", "9000"}, {"--processes", "0"},
		{"--keys", "9"}, {"--rounds", "0"}, {"--for", "1ms"}, {earlier}} {
		cmd := scaleCommand()
		cmd.SetArgs(args)
		cmd.SilenceErrors, cmd.SilenceUsage = true, true
		if err := cmd.Execute(); err == nil || !strings.Contains(err.Error(), args[0]) {
			t.Errorf("%v: %v", args, err)
		}
	}
}
