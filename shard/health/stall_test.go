package health

import (
	"fmt"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/status"
)

func TestNoProblemIsPassingWithoutProgress(t *testing.T) {
	if wrong := wrongStall(); wrong != "" {
		t.Error(wrong)
	}
}

func wrongStall() string {
	for name, c := range map[string]struct {
		at    func(r *Replica, second int64)
		fails int64 // the second of the first failure, or 0
	}{
		"nothing arrives":       {func(*Replica, int64) {}, 30},
		"a slow copy":           {func(r *Replica, s int64) { r.Presence.Copy.Bytes = s / 20 }, 0},
		"a copy begins twice":   {func(r *Replica, s int64) { r.Presence.Copy.Bytes = s % 50 }, 0},
		"a copy never ends":     {func(r *Replica, s int64) { r.Presence.Copy.Bytes = s % 5 }, 39},
		"entries are applied":   {func(r *Replica, s int64) { r.Applied = wire.Op(s) }, 0},
		"they are never saved":  {func(r *Replica, s int64) { r.Applied, r.Presence.Unsaved = wire.Op(s), true }, 30},
		"several shorter waits": {func(r *Replica, s int64) { r.Presence.Behind = s%20 != 0 }, 0},
		"elections never end":   {func(r *Replica, _ int64) { r.Presence = paxos.Presence{} }, 30},
	} {
		var stall Stall
		failed := int64(0)
		for second := range int64(100) {
			r, now := Replica{Members: []string{"a", "b", "c"}, Presence: paxos.Presence{Led: true, Behind: true}}, time.Unix(second, 0)
			r.Status = paxos.Normal
			c.at(&r, second)
			all := Diagnose(now, &Node{Replicas: []Replica{r}})
			if stall.Escalate(now, all, &r.Group, r.Progress(0)); failed == 0 && len(all) > 0 && all[0].Severity == admin.Failure {
				failed = second
			}
		}
		if failed != c.fails {
			return fmt.Sprintf("%s: a failure after %d s, want %d", name, failed, c.fails)
		}
	}
	return ""
}

func TestAChangeThatLeadsNowhereIsReported(t *testing.T) {
	if wrong := silentChange(); wrong != "" {
		t.Error(wrong)
	}
}

func silentChange() string {
	r := Replica{Members: []string{"a", "b", "c"}, Presence: paxos.Presence{Led: true}}
	r.Status, r.Role = paxos.Normal, paxos.Role{Leads: true, Serving: true}
	r.Change = status.Change{Wanted: []string{"d"}, Waits: status.WaitSwitch, For: 60 * wire.Second}
	if all := Diagnose(time.Now(), &Node{Replicas: []Replica{r}}); len(all) != 1 || all[0].Cause != admin.CauseChangeWaits {
		return fmt.Sprint("a change takes no step, and the problems are ", all)
	}
	if _, found := OfLearner(&r, &paxos.Change{Waits: paxos.WaitsForCopy, Copied: 9, Total: 9}, true, 1); !found {
		return "a new member never saves its copy, and has no problem"
	}
	return ""
}
