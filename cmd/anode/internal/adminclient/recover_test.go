package adminclient

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/txn/topology"
)

// step is a request that a node expects, and its answer.
type step struct {
	path   string
	code   int
	answer string
}

func losses(list string) step { return step{"/losses", http.StatusOK, `{"losses":[` + list + `]}`} }

func replicas(list string) step { return step{"/status", http.StatusOK, `{"replicas":[` + list + `]}`} }

var (
	copyOfB    = losses(`{"shard":1,"from":"b"}`)
	blocked    = losses(`{"shard":1,"blocked":"no answer"}`)
	leaderless = replicas(`{"shard":1,"status":"recovering"}`)
	accepted   = step{"/recover", http.StatusOK, `{"shard":1,"from":"b"}`}
	notNow     = step{"/recover", http.StatusConflict, `{"error":"no answer"}`}
	notStarted = step{"/losses", http.StatusInternalServerError, `{"error":"shard 5: the replica has not started yet"}`}
)

// play calls f with a client whose node follows a script. It returns an error unless the client
// has asked exactly what the script has.
func play(script []step, f func(*Client)) error {
	var asked, unexpected atomic.Int64
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodOptions {
			return
		}
		i := int(asked.Add(1)) - 1
		if i >= len(script) || script[i].path != r.URL.Path {
			unexpected.Add(1)
			http.NotFound(w, r)
			return
		}
		w.WriteHeader(script[i].code)
		fmt.Fprint(w, script[i].answer)
	}))
	defer node.Close()
	f(New(node.Listener.Addr().String()))
	if int(asked.Load()) != len(script) || unexpected.Load() > 0 {
		return fmt.Errorf("%d requests in place of %d; %d were unexpected", asked.Load(), len(script), unexpected.Load())
	}
	return nil
}

// The node loads a replica, which then looks for a leader, and then waits for another node.
func TestLossesAreKnownAfterTheLoads(t *testing.T) {
	own := func(status, severity, text string) step {
		const format = `{"node":"a","replicas":[{"shard":1,"status":%q}],"problems":[{"shard":1,"severity":%q,"text":%q}]}`
		return step{"/status", http.StatusOK, fmt.Sprintf(format, status, severity, text)}
	}
	script := []step{
		own("starting", "passing", "5 MB so far"), own("changing", "passing", "electing"), own("changing", "failure", "data loss"),
		losses(`{"shard":1,"blocked":"no answer","starting":"b"}`), leaderless,
		copyOfB, leaderless,
	}
	err := play(script, func(c *Client) {
		var progress strings.Builder
		found, err := c.AwaitLost(t.Context(), Patience{Limit: time.Hour, Progress: &progress})
		lost := found.Lost
		if err != nil || len(lost) != 1 || lost[0].From != "b" ||
			!strings.Contains(progress.String(), "shard 1: 5 MB so far") || !strings.Contains(progress.String(), "replica of b") {
			t.Errorf("%+v, %v, after:\n%s", lost, err, &progress)
		}
	})
	if err != nil {
		t.Error(err)
	}
}

func TestWhatALookAtLossesWaitsFor(t *testing.T) {
	hour := Patience{Limit: time.Hour, Progress: io.Discard}
	ofShard0 := Patience{Only: new(topology.ID(0)), Limit: time.Hour, Progress: io.Discard}
	for name, c := range map[string]struct {
		patience Patience
		script   []step
		want     []admin.Loss
	}{
		"a replica that has missed a poll": {hour,
			[]step{blocked, leaderless, copyOfB, leaderless}, []admin.Loss{{Shard: 1, From: "b"}}},
		"a replica that has missed so many that the loss is not known": {hour,
			[]step{losses(""), leaderless, copyOfB, leaderless}, []admin.Loss{{Shard: 1, From: "b"}}},
		"a survivor that has just lost its leader": {hour,
			[]step{losses(""), replicas(`{"shard":1,"status":"normal"}`), copyOfB, leaderless}, []admin.Loss{{Shard: 1, From: "b"}}},
		"a replica of the node that is new": {hour,
			[]step{notStarted, copyOfB, leaderless}, []admin.Loss{{Shard: 1, From: "b"}}},
		"a shard that goes on by itself": {hour,
			[]step{blocked, leaderless, losses(""), replicas(`{"shard":1,"status":"normal","led":true}`)}, nil},
		"no other shard than the chosen one": {ofShard0,
			[]step{blocked, leaderless}, nil},
		"nothing after the limit": {Patience{},
			[]step{blocked, leaderless}, []admin.Loss{{Shard: 1, Blocked: "no answer"}}},
	} {
		err := play(append([]step{leaderless}, c.script...), func(node *Client) {
			found, err := node.AwaitLost(t.Context(), c.patience)
			lost := found.Lost
			if err != nil || len(found.Unknown) > 0 || len(lost) != len(c.want) || len(lost) > 0 && lost[0].Loss != c.want[0] {
				t.Errorf("%s: %+v, %v", name, lost, err)
			}
		})
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAReplicaThatDoesNotStartIsAnErrorAtTheLimit(t *testing.T) {
	err := play([]step{leaderless, notStarted}, func(node *Client) {
		if _, err := node.AwaitLost(t.Context(), Patience{}); err == nil || !strings.Contains(err.Error(), "has not started") {
			t.Error(err)
		}
	})
	if err != nil {
		t.Error(err)
	}
}

func TestAReplicaThatDoesNotStartHidesNoOtherLoss(t *testing.T) {
	status := replicas(`{"shard":1,"lost":true},{"shard":5,"status":"starting"}`)
	some := step{"/losses", http.StatusInternalServerError, `{"error":"shard 5: not started","losses":[{"shard":1,"from":"b"}]}`}
	err := play([]step{status, some, status}, func(node *Client) {
		found, err := node.AwaitLost(t.Context(), Patience{})
		if err != nil || len(found.Lost) != 1 || found.Lost[0].From != "b" || !slices.Equal(found.Unknown, []topology.ID{5}) {
			t.Errorf("%+v, %v", found, err)
		}
	})
	if err != nil {
		t.Error(err)
	}
}

func TestNobodyWaitsForTheCopyAfterALoad(t *testing.T) {
	own := func(fields string) step {
		return step{"/status", http.StatusOK, `{"replicas":[{"shard":1,` + fields + `}],"problems":[{"shard":1,"severity":"passing"}]}`}
	}
	copies := own(`"status":"recovering","copying":true`)
	err := play([]step{own(`"status":"starting"`), copies, losses(""), copies}, func(node *Client) {
		found, err := node.AwaitLost(t.Context(), Patience{Limit: time.Hour, Progress: io.Discard})
		if err != nil || !slices.Equal(found.Intact, []topology.ID{1}) {
			t.Errorf("%+v, %v", found, err)
		}
	})
	if err != nil {
		t.Error(err)
	}
}

func TestALossCanStayUnknown(t *testing.T) {
	if wrong := lookAtTheLimit(t); wrong != "" {
		t.Error(wrong)
	}
}

// At the limit, a shard without a leader is not taken for one without a loss, whatever the node
// gives as the cause. Nor is shard 8, whose members switch. Four are not in doubt: shard 5 has a
// leader, the replica of shard 6 copies its data, shard 7 is known to be lost, and shard 9 serves.
func lookAtTheLimit(t *testing.T) (wrong string) {
	status := step{"/status", http.StatusOK, `{
		"replicas":[{"shard":1},{"shard":2},{"shard":3},{"shard":4,"lost":true},
			{"shard":5,"led":true},{"shard":6,"copying":true},{"shard":7,"lost":true},
			{"shard":8,"led":true,"change":{"waits":"switch"}},{"shard":9,"led":true,"serving":true,"change":{"waits":"switch"}}],
		"problems":[{"shard":1,"cause":"no_quorum"},{"shard":2,"cause":"recovering"},{"shard":3,"cause":"electing"},
			{"shard":4,"cause":"data_loss"},{"shard":6,"cause":"recovering"},{"shard":7,"cause":"data_loss"}]}`}
	err := play([]step{status, losses(`{"shard":7}`), status}, func(node *Client) {
		found, err := node.AwaitLost(t.Context(), Patience{})
		if err != nil || len(found.Lost) != 1 || !slices.Equal(found.Unknown, []topology.ID{1, 2, 3, 4, 8}) {
			wrong = fmt.Sprintf("%+v, %v", found, err)
		}
	})
	if err != nil {
		return err.Error()
	}
	return wrong
}

func TestOneShardWaitsForTheLoadOfAnotherAndNotForItsLeader(t *testing.T) {
	other := func(status string) step {
		const format = `{"replicas":[{"shard":1},{"shard":5,"status":%q}],"problems":[{"shard":5,"severity":"passing"}]}`
		return step{"/status", http.StatusOK, fmt.Sprintf(format, status)}
	}
	script := []step{other("starting"), other("changing"), copyOfB, other("changing")}
	err := play(script, func(node *Client) {
		found, err := node.AwaitLost(t.Context(), Patience{Only: new(topology.ID(1)), Limit: time.Hour, Progress: io.Discard})
		if err != nil || len(found.Lost) != 1 {
			t.Errorf("%+v, %v", found, err)
		}
	})
	if err != nil {
		t.Error(err)
	}
}

func TestNoDecisionWaitsForAnotherShard(t *testing.T) {
	ofShard2 := step{"/recover", http.StatusOK, `{"shard":2}`}
	err := play([]step{notNow, ofShard2, copyOfB, leaderless, accepted}, func(node *Client) {
		lost := []LostShard{{Loss: admin.Loss{Shard: 1, From: "b"}}, {Loss: admin.Loss{Shard: 2}}}
		if err := node.AcceptLoss(t.Context(), lost, Patience{Limit: time.Hour, Progress: io.Discard}); err != nil {
			t.Error(err)
		}
	})
	if err != nil {
		t.Error(err)
	}
}

// Both shards are refused at first. The second one is accepted while the first is still blocked.
func TestNoRepetitionWaitsForAnotherShard(t *testing.T) {
	script := []step{
		notNow, notNow,
		losses(`{"shard":1,"blocked":"no answer"},{"shard":2}`), leaderless, {"/recover", http.StatusOK, `{"shard":2}`},
		copyOfB, leaderless, accepted,
	}
	err := play(script, func(node *Client) {
		lost := []LostShard{{Loss: admin.Loss{Shard: 1, From: "b"}}, {Loss: admin.Loss{Shard: 2}}}
		if err := node.AcceptLoss(t.Context(), lost, Patience{Limit: time.Hour, Progress: io.Discard}); err != nil {
			t.Error(err)
		}
	})
	if err != nil {
		t.Error(err)
	}
}

// acceptance is a decision, what the node answers, and the error that the caller must get.
type acceptance struct {
	name    string
	decided admin.Loss
	limit   time.Duration
	script  []step
	refusal string // empty if the loss must be accepted
}

var acceptances = []acceptance{
	{"a replica misses a poll after the look", admin.Loss{Shard: 1, From: "b"}, time.Hour,
		[]step{notNow, blocked, leaderless, losses(""), leaderless, copyOfB, leaderless, accepted}, ""},
	{"the best copy changes meanwhile", admin.Loss{Shard: 1, From: "c"}, time.Hour,
		[]step{notNow, copyOfB, leaderless}, "has changed"},
	{"the copy comes back with fewer keys", admin.Loss{Shard: 1, From: "b", Keys: 7}, time.Hour,
		[]step{notNow, copyOfB, leaderless}, "has changed"},
	{"the copy comes back with an earlier end", admin.Loss{Shard: 1, From: "b", Until: new(time.Unix(2, 0))}, time.Hour,
		[]step{notNow, losses(`{"shard":1,"from":"b","until":"1970-01-01T00:00:01Z"}`), leaderless}, "has changed"},
	{"the copy comes back with the same end", admin.Loss{Shard: 1, From: "b", Until: new(time.Unix(1, 0))}, time.Hour,
		[]step{notNow, losses(`{"shard":1,"from":"b","until":"1970-01-01T00:00:01Z"}`), leaderless, accepted}, ""},
	{"a change of members turns into a loss of all data", admin.Loss{Shard: 1, Unentered: "d"}, time.Hour,
		[]step{notNow, losses(`{"shard":1}`), leaderless}, "has changed"},
	{"the shard goes on by itself", admin.Loss{Shard: 1, From: "b"}, time.Hour,
		[]step{notNow, losses(""), replicas(`{"shard":1,"status":"normal","led":true}`)}, "no longer known"},
	{"another shard is blocked", admin.Loss{Shard: 1, From: "b"}, time.Hour,
		[]step{notNow, losses(`{"shard":0,"blocked":"no answer"},{"shard":1,"from":"b"}`), leaderless, accepted}, ""},
	{"the node refuses the next look", admin.Loss{Shard: 1, From: "b"}, time.Hour,
		[]step{notNow, {"/losses", http.StatusForbidden, `{"error":"not you"}`}}, "not you"},
	{"another replica of the node starts meanwhile", admin.Loss{Shard: 1, From: "b"}, time.Hour,
		[]step{notNow, notStarted, copyOfB, leaderless, accepted}, ""},
	{"the limit is over", admin.Loss{Shard: 1, From: "b"}, 0,
		[]step{notNow}, "no answer"},
	{"the look has waited in vain", admin.Loss{Shard: 1, Blocked: "no answer"}, time.Hour,
		[]step{notNow}, "no answer"},
	{"the replica answers just after the look", admin.Loss{Shard: 1, Blocked: "no answer"}, time.Hour,
		[]step{{"/recover", http.StatusOK, `{"shard":1}`}}, ""},
	{"the node refuses for another reason", admin.Loss{Shard: 1, From: "b"}, time.Hour,
		[]step{{"/recover", http.StatusForbidden, `{"error":"not here"}`}}, "not here"},
}

func (a *acceptance) check(t *testing.T) error {
	var wrong error
	err := play(a.script, func(node *Client) {
		lost := []LostShard{{Loss: a.decided}}
		err := node.AcceptLoss(t.Context(), lost, Patience{Limit: a.limit, Progress: io.Discard})
		right := err == nil && lost[0].Accepted && lost[0].Blocked == ""
		if a.refusal != "" {
			right = err != nil && !lost[0].Accepted && strings.Contains(err.Error(), a.refusal)
		}
		if !right {
			wrong = errors.Join(fmt.Errorf("the result is %+v", lost[0]), err)
		}
	})
	return errors.Join(wrong, err)
}

func TestOnlyTheSameDecisionIsRepeated(t *testing.T) {
	for _, a := range acceptances {
		if err := a.check(t); err != nil {
			t.Errorf("%s: %v", a.name, err)
		}
	}
}
