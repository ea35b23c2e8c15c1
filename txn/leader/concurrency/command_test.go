package concurrency

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
)

// The search for the holders of a key does not reach the last reads of a large transaction.
func TestALargeReaderStarvesNoWriter(t *testing.T) {
	var many strings.Builder
	for i := range 20_000 {
		fmt.Fprintf(&many, "a%05d,", i)
	}
	s, result := newShard(), new(strings.Builder)
	for _, line := range []string{
		"prepare 1 r=z", "apply", "submit 2 w=z", "prepare 3 r=" + many.String() + "z", "apply", "commit 1", "apply", "apply",
	} {
		cmd, args, err := datadriven.ParseLine(line)
		if err != nil {
			t.Fatal(err)
		}
		result.WriteString(s.step(t, &datadriven.TestData{Cmd: cmd, CmdArgs: args}))
	}
	if !strings.Contains(result.String(), "submit 2 fails; blocked: true") {
		t.Errorf("the writer still waits:\n%s", result)
	}
}
