package overview

import (
	"fmt"
	"strings"
	"testing"

	"github.com/anodekv/anode/shard/status"
)

// Neither the table nor the summary says that a shard serves whose leader says that it does not.
func TestTableAndSummaryFollowTheProblems(t *testing.T) {
	if wrong := hidesClosedShard(); wrong != "" {
		t.Error(wrong)
	}
}

func hidesClosedShard() string {
	problems := []status.Problem{{Cause: "rolling_back", Severity: "passing", Shard: 1}}
	for cause := range causes {
		problems = append(problems, status.Problem{Cause: string(cause), Severity: "failure", Shard: 1})
	}
	for _, p := range problems {
		s := world()
		s.Nodes[0].Problems = []status.Problem{p}
		if c := New(s); c.Shards[1].State != Down || !strings.HasPrefix(c.Verdict(), "shard 1 of 2 does not serve") {
			return fmt.Sprintf("with %s the shard is %s: %s", p.Cause, c.Shards[1].State, c.Verdict())
		}
	}
	return ""
}
