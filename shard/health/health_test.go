package health

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/replica"
	reported "github.com/anodekv/anode/shard/status"
	"github.com/anodekv/anode/txn/leader"
	"github.com/anodekv/anode/txn/topology"
)

// A problem of several shards is one line in the log. It is logged when it begins and when it ends,
// and repeated ever more rarely while it lasts.
func TestProblemsAreLoggedOnceAndRepeatedSeldom(t *testing.T) {
	var log bytes.Buffer
	w := NewLog(slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}})))
	began := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	problem := func(cause admin.Cause, severity admin.Severity, of topology.ID) admin.Problem {
		return admin.Problem{Cause: cause, Severity: severity, Shard: &of, Member: "b", Since: began, Text: "b is away", Count: 2}
	}
	two := []admin.Problem{problem(admin.CauseSilent, admin.Warning, 0), problem(admin.CauseSilent, admin.Warning, 3), problem(admin.CauseRecovering, admin.Passing, 4)}
	const line = "level=WARN msg=\"b is away\" shard=0,3 cause=silent member=b since=2026-01-02T03:04:05.000Z count=4\n"
	over := "level=INFO msg=\"b answers again\" shard=0,3 cause=silent member=b\n"
	for _, c := range []struct {
		after time.Duration
		all   []admin.Problem
		want  string
	}{
		{0, two, line}, {time.Second, two, ""}, {61 * time.Second, two, line}, {122 * time.Second, two, ""}, {182 * time.Second, two, line},
		{183 * time.Second, nil, over}, {184 * time.Second, two, ""}, {185 * time.Second, nil, ""}, {time.Hour, two, line},
	} {
		log.Reset()
		w.logProblems(began.Add(c.after), c.all, nil)
		if got := log.String(); got != c.want {
			t.Errorf("after %v:\n%swant\n%s", c.after, got, c.want)
		}
	}
}

// The log must not report the end of a problem that has only become invisible.
func TestTheLogReportsOnlyProblemsThatHaveEnded(t *testing.T) {
	is := func(change ...func(*Replica)) []Replica {
		r := Replica{}
		for _, c := range change {
			c(&r)
		}
		return []Replica{r}
	}
	leads := func(r *Replica) { r.Presence.Led, r.Role.Leads = true, true }
	follows := func(r *Replica) { r.Presence.Led = true }
	lost := func(r *Replica) { r.Lost = true }
	problem := func(cause admin.Cause, member string) admin.Problem {
		return admin.Problem{Cause: cause, Severity: admin.Warning, Shard: new(topology.ID), Member: member, Text: "begins"}
	}
	silent, recovers := problem(admin.CauseSilent, "n3"), problem(admin.CauseRecovering, "n3")
	noQuorum, dataLoss := problem(admin.CauseNoQuorum, ""), problem(admin.CauseDataLoss, "")
	dataLoss.Logged = true
	type step struct {
		problems []admin.Problem
		reports  []Replica
		want     string // an end that is logged, or nothing
	}
	for name, steps := range map[string][]step{
		"no quorum becomes data loss": {{[]admin.Problem{noQuorum}, is(), ""}, {[]admin.Problem{dataLoss}, is(lost), ""}, {nil, is(leads), ""}},
		"an election ends no quorum":  {{[]admin.Problem{noQuorum}, is(), ""}, {nil, is(), ""}, {nil, is(follows), "the shard has a leader again"}},
		"a silent member returns":     {{[]admin.Problem{silent}, is(leads), ""}, {nil, is(leads), "n3 answers again"}},
		"the quorum is lost": {{[]admin.Problem{silent}, is(leads), ""}, {[]admin.Problem{noQuorum}, is(), ""},
			{[]admin.Problem{silent}, is(leads), "the shard has a leader again"}, {nil, is(leads), "n3 answers again"}},
		"a silent member is replaced":   {{[]admin.Problem{silent}, is(leads), ""}, {nil, is(leads, func(r *Replica) { r.Members = []string{"n1", "n2", "n4"} }), ""}},
		"another node leads":            {{[]admin.Problem{silent}, is(leads), ""}, {nil, is(follows), ""}, {nil, is(leads), ""}},
		"a silent member recovers":      {{[]admin.Problem{silent}, is(leads), ""}, {[]admin.Problem{recovers}, is(leads), "n3 answers again"}},
		"a recovering member is silent": {{[]admin.Problem{recovers}, is(leads), ""}, {[]admin.Problem{silent}, is(leads), ""}},
	} {
		var log bytes.Buffer
		w := NewLog(slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelInfo})))
		for i, s := range steps {
			log.Reset()
			w.logProblems(time.Unix(int64(i), 0), s.problems, s.reports)
			got := log.String()
			if ends := strings.Count(got, "level=INFO"); ends != min(1, len(s.want)) || !strings.Contains(got, s.want) {
				t.Errorf("%s, step %d: want the end %q, and the log says\n%s", name, i, s.want, got)
			}
		}
	}
}

// The text of each problem, as in health, status and log.
func TestProblemsInWords(t *testing.T) {
	shards := [][]string{{"a", "b", "c"}, {"a", "b", "c", "d", "e"}}
	const now = wire.Time(100 * wire.Second)
	leads := func(s *Replica) { s.Role, s.Presence.Led = paxos.Role{Leads: true, Serving: true}, true }
	follows := func(s *Replica) { s.Presence.Led, s.Presence.Leader = true, 1 }
	silent := func(r int) func(*Replica) {
		return func(s *Replica) { s.Presence.Members[r] = paxos.Member{State: paxos.MemberSilent, Since: now - 5} }
	}
	rejects := func(r int, why replica.Rejection) func(*Replica) {
		return func(s *Replica) { s.Rejected[r] = replica.Rejected{Why: why, Count: 3, Since: now - 9, Last: now} }
	}
	changes := func(waits reported.Wait, seconds wire.Duration) func(*Replica) {
		return func(s *Replica) {
			s.Change = reported.Change{Wanted: []string{"a", "b", "d"}, Waits: waits, Nodes: []string{"d"}, For: seconds * wire.Second}
		}
	}
	status := func(is paxos.Status) func(*Replica) { return func(s *Replica) { s.Status = is } }
	for name, c := range map[string]struct {
		of   topology.ID
		is   []func(*Replica)
		want []string // cause severity member: words
	}{
		"a leader, all well":        {0, []func(*Replica){leads}, nil},
		"a follower, all well":      {0, []func(*Replica){follows}, nil},
		"one of three is away":      {0, []func(*Replica){leads, silent(2)}, []string{"silent warning c: c does not answer: start it, or look at the network between the nodes; degraded: one more failure stops the shard"}},
		"one of five is away":       {1, []func(*Replica){leads, silent(4)}, []string{"silent warning e: e does not answer: start it, or look at the network between the nodes; the shard survives 1 more"}},
		"one recovers":              {0, []func(*Replica){leads, func(s *Replica) { s.Presence.Members[1].State = paxos.MemberRecovering }}, []string{"recovering warning b: b is recovering; degraded"}},
		"two of three are away":     {0, []func(*Replica){silent(1), silent(2)}, []string{"no_quorum failure : no quorum: 1 of 3 members take part, and the shard does not serve; no answer from b, c"}},
		"no leader, and all answer": {0, nil, []string{"no_leader failure : no leader: "}},
		"it cannot commit":          {0, []func(*Replica){leads, func(s *Replica) { s.Presence.Stalled = 5 }}, []string{"no_commit failure : cannot commit"}},
		"an election":               {0, []func(*Replica){func(s *Replica) { s.Presence.LedAt = now - wire.Time(300*wire.Millisecond) }}, []string{"electing passing : electing"}},
		"members take over":         {0, []func(*Replica){changes("switch", 0), func(s *Replica) { s.Presence.LedAt = now - wire.Time(300*wire.Millisecond) }}, nil},
		"they do not":               {0, []func(*Replica){changes("switch", 5)}, []string{"no_leader failure"}},
		"a long copy":               {0, []func(*Replica){leads, changes("copy", 600)}, nil},
		"a new node starts":         {0, []func(*Replica){leads, changes("answer", 2)}, nil},
		"it stays away":             {0, []func(*Replica){leads, changes("answer", 20)}, []string{"change_waits warning : the change of members waits for d"}},
		"it recovers":               {0, []func(*Replica){status(paxos.Recovering)}, []string{"recovering passing : recovering"}},
		"it cannot recover":         {0, []func(*Replica){status(paxos.Recovering), silent(1), silent(2)}, []string{"no_quorum failure : no quorum"}},
		"it forms":                  {0, []func(*Replica){status(paxos.Forming), silent(1)}, []string{"forming passing : forming: a new shard serves when all of its members run; no answer from b"}},
		"an added shard forms":      {0, []func(*Replica){status(paxos.Forming), func(s *Replica) { s.Unused, s.Presence.Since = true, now }}, nil},
		"it takes long":             {0, []func(*Replica){status(paxos.Forming), func(s *Replica) { s.Unused = true }}, []string{"forming warning"}},
		"a move awaits its turn":    {0, []func(*Replica){leads, func(s *Replica) { s.SlotsWaited = time.Minute }}, nil},
		"a move stands still":       {0, []func(*Replica){leads, func(s *Replica) { s.SlotsWaited = time.Hour }}, []string{"move_waits warning"}},
		"it is too old":             {0, []func(*Replica){status(paxos.Recovering), func(s *Replica) { s.UnknownLevel = 7 }}, []string{"feature_level failure : the shard uses feature level 7, and this version"}},
		"data loss":                 {0, []func(*Replica){status(paxos.Recovering), func(s *Replica) { s.Lost = true }}, []string{"data_loss failure : data loss"}},
		"it raises its level": {0, []func(*Replica){leads, func(s *Replica) { s.Raise = leader.RaiseState{Raising: true, Began: now} }},
			[]string{"feature_level passing : the shard raises its feature level to 18, and does not serve yet: most of its members must run this version"}},
		"its raise awaits a shard": {0, []func(*Replica){leads, func(s *Replica) {
			s.Raise = leader.RaiseState{Raising: true, Awaited: []wire.ShardID{2}, Began: now - wire.Time(2*wire.Second)}
		}}, []string{"feature_level failure : the shard raises its feature level to 18, and does not serve yet: it waits for shard 2; upgrade and start"}},
		"it awaits other shards": {0, []func(*Replica){leads, func(s *Replica) {
			s.Rollback = leader.RollbackState{Awaited: []wire.ShardID{2, 3}, Began: now - wire.Time(2*wire.Second)}
		}}, []string{"rolling_back failure : after a loss of data, the shard must know which transactions other shards have lost, and does not serve yet: no answer from shard 2, shard 3"}},
		"its own data is old":          {0, []func(*Replica){status(paxos.Recovering), func(s *Replica) { s.Presence.Superseded = 4 }}, []string{"old_data failure : the data directory is an old copy", "recovering passing"}},
		"another's key":                {0, []func(*Replica){leads, silent(2), rejects(2, replica.WrongKey)}, []string{"wrong_key warning c: frames from c have a wrong MAC"}},
		"another's key, at a follower": {0, []func(*Replica){follows, rejects(2, replica.WrongKey)}, []string{"wrong_key warning c"}},
		"forged in its leader's name":  {0, []func(*Replica){follows, rejects(1, replica.WrongKey)}, nil},
		"its own key":                  {0, []func(*Replica){status(paxos.Recovering), silent(1), silent(2), rejects(1, replica.WrongKey)}, []string{"no_quorum failure", "wrong_key failure b"}},
		"another version":              {0, []func(*Replica){leads, silent(2), rejects(2, replica.OtherVersion)}, []string{"other_version warning c"}},
		"another cluster":              {0, []func(*Replica){leads, silent(2), rejects(2, replica.OtherCluster)}, []string{"other_cluster warning c"}},
		"another layout":               {0, []func(*Replica){status(paxos.Forming), func(s *Replica) { s.OtherLayout[1] = true }}, []string{"other_layout failure b", "forming passing"}},
	} {
		s := Replica{ReplicaRef: topology.ReplicaRef{Group: c.of}, Members: shards[c.of], Now: now}
		s.Status = paxos.Normal
		for _, is := range c.is {
			is(&s)
		}
		got := Diagnose(time.Now(), &Node{Replicas: []Replica{s}})
		for i, p := range got {
			text := string(p.Cause) + " " + string(p.Severity) + " " + p.Member + ": " + p.Text
			if i >= len(c.want) || !strings.HasPrefix(strings.ReplaceAll(text, " : ", " "), strings.ReplaceAll(c.want[i], " : ", " ")) || *p.Shard != c.of {
				t.Errorf("%s: %s", name, text)
			}
		}
		if len(got) != len(c.want) {
			t.Errorf("%s: %d problems, want %v", name, len(got), c.want)
		}
	}
}

// The log says what was removed after a power loss, once. A node that starts later does not repeat
// it.
func TestTheLogSaysWhatWasRolledBack(t *testing.T) {
	var log bytes.Buffer
	w := NewLog(slog.New(slog.NewTextHandler(&log, nil)))
	for i, c := range []struct {
		is   leader.RollbackState
		want []string
	}{
		{leader.RollbackState{Writes: 5, Split: 1}, nil},
		{leader.RollbackState{Writes: 12, Split: 3, Since: 1e18}, []string{"the newest writes were removed", "writes=7 since=2001-09-09T01:46:40", "transactions=2"}},
		{leader.RollbackState{Writes: 12, Split: 3, Since: 1e18}, nil},
	} {
		log.Reset()
		w.logLeaders([]Replica{{Rollback: c.is}})
		for _, want := range c.want {
			if !strings.Contains(log.String(), want) {
				t.Errorf("look %d: %q is missing in\n%s", i, want, log.String())
			}
		}
		if len(c.want) == 0 && log.Len() > 0 {
			t.Errorf("look %d: %s", i, log.String())
		}
	}
}
