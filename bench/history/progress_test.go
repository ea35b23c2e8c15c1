package history

import (
	"testing"
	"time"
)

// calmFails runs a calm load, and returns what the checks have found, or "".
func calmFails(t *testing.T) string {
	c, dir := cluster(t), t.TempDir()
	spec := LoadSpec{Cluster: c, Round: 1, Process: 1, Calm: true, Workers: 6, Connections: 3, Pause: 2 * time.Millisecond}
	if _, err := RunLoad(t.Context(), spec, dir, false); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadLast(t.Context(), c, dir, LastRound{Number: 1}); err != nil {
		t.Fatal(err)
	}
	h, violations, err := ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	if j := Judge(1, h, violations); !j.OK() {
		return j.String()
	}
	return ""
}

func TestEachTransactionOfACalmLoadCommits(t *testing.T) {
	if wrong := calmFails(t); wrong != "" {
		t.Error(wrong)
	}
}
