package health

import (
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/fitness"
)

func TestADegradedNodeOrLinkIsNamed(t *testing.T) {
	type verdicts = [wire.MaxReplicas]fitness.Verdict
	for want, seen := range map[string]paxos.Presence{
		"sick warning b: b is sick: it loses":               {Led: true, Degraded: verdicts{1: {Cause: fitness.Loss, Delay: 1}}},
		"sick warning a: a is sick: its disk":               {Led: true, Degraded: verdicts{0: {Cause: fitness.Disk, Delay: 1}}},
		"sick warning c: c was sick as the leader":          {Led: true, Degraded: verdicts{2: {Cause: fitness.Clients}}},
		"bad_link warning b: the link between a and b is":   {Led: true, Degraded: verdicts{1: {Cause: fitness.Loss, Link: true}}},
		"bad_link warning b: the link from a to b is cut":   {Led: true, Members: [wire.MaxReplicas]paxos.Member{1: {State: paxos.MemberCutOff}}},
		"bad_link failure b: the link from b to a is cut":   {Leader: 1, CutOff: true, Members: [wire.MaxReplicas]paxos.Member{1: {State: paxos.MemberSilent}}},
		"bad_link warning c: the link from a to c is cut: ": {Leader: 2, Led: true, Unheard: true},
	} {
		s := Replica{Members: []string{"a", "b", "c"}, Presence: seen, Now: wire.Time(time.Hour)}
		s.Status, s.Role = paxos.Normal, paxos.Role{Leads: seen.Leader == 0, Serving: seen.Leader == 0}
		all := Diagnose(time.Now(), &Node{Replicas: []Replica{s}})
		if len(all) != 1 || !strings.HasPrefix(string(all[0].Cause)+" "+string(all[0].Severity)+" "+all[0].Member+": "+all[0].Text, want) {
			t.Errorf("want %q, got %+v", want, all)
		}
	}
}
