package main_test

import (
	"strings"
	"testing"
)

func TestReplacedFlagsAreRefused(t *testing.T) {
	for line, want := range map[string]string{
		"recover --group 1":      "unknown flag: --group: use --shard",
		"restore --group 1 file": "unknown flag: --group: use --shard",
		"offload off --group=1":  "unknown flag: --group: use --shard",
		"offload off --node n1":  "unknown flag: --node: use --admin",
	} {
		if _, errs, exit := run(t, strings.Fields(line)...); exit != 1 || !strings.Contains(errs, want) {
			t.Errorf("%s: exit code %d, %s", line, exit, errs)
		}
	}
}
