package health

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/shard/status"
)

// The problems of a whole node follow from its state and the time that is given.
func TestProblemsOfANode(t *testing.T) {
	now := time.Date(2001, 2, 3, 4, 5, 6, 0, time.UTC)
	silent := func(n *Node) { n.Replicas[0].Presence.Members[1].State = paxos.MemberSilent }
	wrongKey := func(n *Node) { n.Replicas[0].Rejected[1] = replica.Rejected{Why: replica.WrongKey} }
	rejected := func(ago time.Duration) func(*Node) {
		return func(n *Node) { n.Peers[0].Rejected.Add(now.Add(-ago), replica.WrongKey) }
	}
	foreign := func(n *Node) { n.Peers[0].Foreign, n.Peers[0].WasForeign = true, true }
	refused := func(n *Node) {
		n.Replicas[0].Offload.Offered, n.Replicas[0].Offload.Err = replica.AllOffloads, errors.New("no slot")
	}
	reported := func(cause admin.Cause, severity admin.Severity) func(*Node) {
		return func(n *Node) { n.Reported = append(n.Reported, admin.Problem{Cause: cause, Severity: severity}) }
	}
	loaded := func(cores int, busy float64, memory int64) []func(*Node) {
		return []func(*Node){func(n *Node) {
			n.Cores, n.IdleCores, n.Replicas[0].Busy.Lasting, n.Replicas[0].Memory = cores, 64, busy, memory
		}}
	}
	for name, c := range map[string]struct {
		is   []func(*Node)
		want []string
	}{
		"the leader's core is full":     {loaded(4, 0.8, 0), []string{"few_shards warning "}},
		"the shard is large":            {loaded(4, 0, 20<<30), []string{"few_shards warning "}},
		"there is no core for another":  {loaded(2, 0.8, 20<<30), nil},
		"other processes use the cores": {append(loaded(4, 0.8, 0), func(n *Node) { n.IdleCores = 1 }), nil},
		"one shard is enough":           {loaded(64, 0.6, 10<<30), nil},
		"a copy is too slow":            {[]func(*Node){func(n *Node) { n.Replicas[0].Presence.Outrun = true }}, []string{"slow_copy warning "}},
		"another shard tells no vote":   {[]func(*Node){func(n *Node) { n.Replicas[0].Transactions.Unanswered = "shard 1" }}, []string{"in_doubt warning "}},
		"a change takes no step": {[]func(*Node){func(n *Node) {
			n.Replicas[0].Change = status.Change{Wanted: []string{"d"}, Waits: status.WaitSwitch, For: 60 * wire.Second}
		}}, []string{"change_waits warning "}},
		"all is well":                   {nil, nil},
		"the base port rejects frames":  {[]func(*Node){rejected(time.Second)}, []string{"wrong_key warning b"}},
		"it did so long ago":            {[]func(*Node){rejected(RejectionTime)}, nil},
		"a replica rejects them, too":   {[]func(*Node){silent, wrongKey, rejected(0)}, []string{"wrong_key warning b"}},
		"the node is not ready":         {[]func(*Node){reported(admin.CauseBootstrap, admin.Passing), rejected(0)}, []string{"wrong_key failure b", "founding passing "}},
		"another founding seems silent": {[]func(*Node){silent, foreign}, nil},
		"it seems to have another key":  {[]func(*Node){silent, wrongKey, foreign}, nil},
		"it does have another key":      {[]func(*Node){silent, wrongKey, foreign, rejected(0)}, []string{"wrong_key warning b"}},
		"the kernel refuses a replica":  {[]func(*Node){refused}, []string{"offload warning "}},
		"it has no offloads at all":     {[]func(*Node){refused, reported(admin.CauseOffload, admin.Failure)}, []string{"offload failure "}},
	} {
		n := Node{Peers: []Peer{{Name: "b"}}, Replicas: []Replica{{Members: []string{"a", "b", "c"}}}}
		s := &n.Replicas[0]
		s.Status, s.Role, s.Presence.Led = paxos.Normal, paxos.Role{Leads: true, Serving: true}, true
		for _, is := range c.is {
			is(&n)
		}
		var got []string
		for _, p := range Diagnose(now, &n) {
			got = append(got, fmt.Sprint(p.Cause, " ", p.Severity, " ", p.Member))
			if p.Since.After(now) {
				t.Errorf("%s: %s begins at %v", name, p.Cause, p.Since)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

// A replica that has a leader is not ready until it has caught up, and says how far it has come.
func TestAReplicaThatCatchesUpIsNotReady(t *testing.T) {
	const now = wire.Time(100 * wire.Second)
	copying := paxos.CopyProgress{Active: true, Bytes: 250e6, Size: 1000e6, Began: now.Add(-10 * wire.Second)}
	for want, c := range map[string]struct {
		status   paxos.Status
		presence paxos.Presence
	}{
		"fetches the writes":             {paxos.Normal, paxos.Presence{Led: true, Behind: true}},
		"writes its data to the disk":    {paxos.Normal, paxos.Presence{Led: true, Behind: true, Unsaved: true}},
		"250 of 1000 MB, about 30s left": {paxos.Normal, paxos.Presence{Led: true, Behind: true, Copy: copying}},
		": 250 of 1000 MB":               {paxos.Changing, paxos.Presence{Copy: copying}},
		"7 MB so far":                    {paxos.Recovering, paxos.Presence{Copy: paxos.CopyProgress{Bytes: 7e6}}},
		"would start the copy again":     {paxos.Recovering, paxos.Presence{}},
	} {
		r := Replica{Members: []string{"a", "b", "c"}, Now: now, Presence: c.presence}
		r.Status = c.status
		got := Diagnose(time.Now(), &Node{Replicas: []Replica{r}})
		if len(got) != 1 || got[0].Cause != admin.CauseRecovering || got[0].Severity != admin.Passing || !strings.Contains(got[0].Text, want) {
			t.Errorf("%s: %+v", want, got)
		}
	}
}

func TestANewMemberThatHearsNobodyNamesItsPort(t *testing.T) {
	for _, c := range []struct {
		change paxos.Change
		waited time.Duration
		warns  bool
	}{
		{paxos.Change{Waits: paxos.WaitsForLeader}, changeStalls, true},
		{paxos.Change{Waits: paxos.WaitsForLeader}, changeStalls / 2, false},
		{paxos.Change{Waits: paxos.WaitsForLeader, Ready: true}, time.Hour, false},
		{paxos.Change{Waits: paxos.WaitsForCopy}, changeStalls, false},
		{paxos.Change{Waits: paxos.WaitsForCopy}, StallTime, true},
		{paxos.Change{Waits: paxos.WaitsForCopy, Copied: 5, Total: 9}, StallTime, true},
		{paxos.Change{Waits: paxos.WaitsForCopy, Copied: 9, Total: 9}, StallTime, true}, // its checkpoint stands still
	} {
		var r Replica
		r.Change.For = wire.Duration(c.waited)
		if p, warns := OfLearner(&r, &c.change, c.waited == StallTime, 7003); warns != c.warns || warns && !strings.Contains(p.Text, "port 7003") {
			t.Errorf("%+v: %+v", c, p)
		}
	}
}

func TestTheSourceOfAColdStartRaisesNoAlarm(t *testing.T) {
	for third, want := range map[paxos.MemberState]admin.Cause{paxos.MemberRecovering: admin.CauseRecovering, paxos.MemberSilent: admin.CauseNoQuorum} {
		r := Replica{Members: []string{"a", "b", "c"}, Now: wire.Time(100 * wire.Second)}
		r.Status, r.Role.Leads = paxos.Normal, true
		r.Presence.Members[1].State, r.Presence.Members[2].State = paxos.MemberRecovering, third
		if got := Diagnose(time.Now(), &Node{Replicas: []Replica{r}}); len(got) != 1 || got[0].Cause != want {
			t.Errorf("%+v, want %s", got, want)
		}
	}
}
