package server_test

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/adminsock"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/topology"
)

// operator asks the admin endpoint of one node.
type operator struct {
	tb   testing.TB
	base string
	http http.Client
	// socket is the path of the node's socket for commands.
	socket string
}

// atSocket returns an operator who asks at the socket, and not at the port.
func (o *operator) atSocket() *operator {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return adminsock.Dial(ctx, o.socket) }
	return &operator{tb: o.tb, base: o.base, http: http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}}}
}

// startWithAdmin starts a node with an admin endpoint at a port that the system chooses.
func (c *cluster) startWithAdmin(name string, change ...func(*server.Config)) *operator {
	c.tb.Helper()
	cfg := c.config(name)
	cfg.Admin.Addr = "127.0.0.1:0"
	for _, fn := range change {
		fn(&cfg)
	}
	n, err := server.Start(context.Background(), cfg)
	if err != nil {
		c.tb.Fatal(err)
	}
	c.nodes[name] = n
	o := &operator{tb: c.tb, base: "http://" + n.AdminAddr(), http: http.Client{Transport: &http.Transport{}}}
	o.socket = filepath.Join(cfg.DataDir, adminsock.Name)
	c.tb.Cleanup(o.http.CloseIdleConnections)
	return o
}

// do sends a request and returns the answer.
func (o *operator) do(method, path, body string, header ...string) (code int, answer string, h http.Header) {
	o.tb.Helper()
	r, err := http.NewRequestWithContext(within(o.tb, patience), method, o.base+path, strings.NewReader(body))
	if err != nil {
		o.tb.Fatal(err)
	}
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	a, err := o.http.Do(r)
	if err != nil {
		o.tb.Fatal(err)
	}
	defer a.Body.Close()
	b, err := io.ReadAll(a.Body)
	if err != nil {
		o.tb.Fatal(err)
	}
	return a.StatusCode, string(b), a.Header
}

// read decodes the answer to a GET into v, and rejects unknown fields.
func (o *operator) read(path string, v any) (code int) {
	o.tb.Helper()
	code, answer, h := o.do(http.MethodGet, path, "")
	err := json.Unmarshal([]byte(answer), v)
	again, _ := json.Marshal(v)
	if err != nil || answer != string(again)+"\n" || h.Get("Content-Type") != "application/json" {
		o.tb.Fatalf("%s: %v, %q", path, err, answer)
	}
	return code
}

func TestStatusTellsAll(t *testing.T) {
	top := layOut(3, 2, 3)
	c := newCalmCluster(t, top)
	operators := map[string]*operator{}
	for _, n := range top.Nodes {
		operators[n.Name] = c.startWithAdmin(n.Name)
	}
	db := c.open()
	if err := db.Put(within(t, patience), keyIn(top, 1, "k"), []byte("value")); err != nil {
		t.Fatal(err)
	}
	leader := c.leader(1)
	var s admin.NodeStatus
	c.eventually("the shards are at rest", func() bool {
		s = admin.NodeStatus{}
		if code := operators[leader].read("/status", &s); code != http.StatusOK {
			t.Fatal(code)
		}
		return s.Normal && !slices.ContainsFunc(s.Replicas, func(r admin.ReplicaStatus) bool {
			return r.Log.Applied != r.Log.Last
		})
	})
	if s.Node != leader || s.Cluster != top.Cluster || !s.Normal || len(s.Replicas) != 2 {
		t.Fatalf("%+v", s)
	}
	r := s.Replicas[1]
	if r.Shard != 1 || r.Error != "" || r.Status != "normal" || !r.Leads || !r.Serving || r.Lost || r.Incarnation != 1 || r.Generation != 0 {
		t.Errorf("%+v", r)
	}
	if r.Log.Last == 0 || r.Log.Chosen != r.Log.Last || r.Log.Applied != r.Log.Last || r.Log.Bytes == 0 {
		t.Errorf("log %+v", r.Log)
	}
	if r.Store.Keys != 1 || r.Store.Live == 0 || r.Transactions.Sessions != 1 || r.Frames.FramesIn == 0 || r.Frames.FramesOut == 0 || r.Frames.Promises == 0 {
		t.Errorf("%+v %+v %+v", r.Store, r.Transactions, r.Frames)
	}
	if s.Replicas[0].Store.Keys != 0 {
		t.Errorf("the other group has %+v", s.Replicas[0].Store)
	}
}

// All replicas of a shard that have applied the same op have the same hash.
func TestStatusTellsTheHashOfTheState(t *testing.T) {
	top := layOut(3, 1, 3)
	c := newCluster(t, top, bothKeys)
	var operators []*operator
	for _, n := range top.Nodes {
		operators = append(operators, c.startWithAdmin(n.Name))
	}
	db := c.open()
	seen := map[string]bool{}
	for _, value := range []string{"one", "two"} {
		if err := db.Put(within(t, patience), "k", []byte(value)); err != nil {
			t.Fatal(err)
		}
		var all []admin.ReplicaStatus
		for even := false; !even; {
			all, even = nil, true
			for _, o := range operators {
				var s admin.NodeStatus
				o.read("/status", &s)
				all = append(all, s.Replicas[0])
				even = even && s.Replicas[0].Log.Applied == all[0].Log.Applied
			}
		}
		if all[0].Hash != all[1].Hash || all[0].Hash != all[2].Hash {
			t.Errorf("at op %d the replicas have %s, %s, %s", all[0].Log.Applied, all[0].Hash, all[1].Hash, all[2].Hash)
		}
		seen[all[0].Hash] = true
	}
	if len(seen) != 2 || seen[""] || seen["0000000000000000"] {
		t.Errorf("two states have the hashes %v", seen)
	}
}

// A node alone is alive and not ready. It is ready when its shards have formed.
func TestLiveAndReady(t *testing.T) {
	top := layOut(3, 2, 3)
	c := newCluster(t, top, bothKeys)
	first := c.startWithAdmin(top.Nodes[0].Name)
	var h admin.Health
	if code := first.read("/livez", &h); code != http.StatusOK || !h.OK || len(h.Problems) != 0 {
		t.Errorf("alone: live %d %+v", code, h)
	}
	if code := first.read("/readyz", &h); code != http.StatusServiceUnavailable || h.OK || len(h.Problems) != 1 || h.Problems[0].Cause != admin.CauseBootstrap {
		t.Errorf("alone: ready %d %+v", code, h)
	}
	for _, n := range top.Nodes[1:] {
		c.start(n.Name)
	}
	c.eventually("together they are ready", func() bool {
		h = admin.Health{}
		return first.read("/readyz", &h) == http.StatusOK && h.OK
	})
}

func TestMetricsOfANode(t *testing.T) {
	top := layOut(1, 2, 1)
	c := newCluster(t, top, bothKeys)
	o := c.startWithAdmin("n0")
	c.leader(1)
	s := newSocket(t, c.frameKeys())
	stray := wire.Frame{Header: wire.Header{Kind: wire.KindRead, Cluster: wire.ClusterID(top.Cluster) + 1, Shard: 1}}
	s.send(endpoint(t, top, topology.ReplicaRef{Group: 1}), stray, s.keys.Client)
	c.eventually("the stray frame is counted", func() bool { return c.status("n0", 1).Counters.WrongCluster == 1 })
	code, text, h := o.do(http.MethodGet, "/metrics", "")
	if code != http.StatusOK || !strings.HasPrefix(h.Get("Content-Type"), "text/plain") {
		t.Fatalf("%d %v", code, h)
	}
	for _, want := range []string{
		`anode_replica_up{shard="1"} 1`, `anode_replica_status{shard="1",status="normal"} 1`, `anode_replica_status{shard="1",status="recovering"} 0`,
		`anode_replica_serving{shard="0"} 1`, `anode_offload_log_room{shard="0"} 0`, `anode_offload_fence_seconds_total{shard="0"} 0`, `anode_shard_lost{shard="0"} 0`, `anode_incarnation{shard="1"} 1`,
		`anode_frames_rejected_total{reason="wrong_cluster",shard="1"} 1`, `anode_transactions_recovered_total{outcome="aborted",shard="0"} 0`,
		`anode_requests_refused_total{reason="wrong_shard",shard="0"} 0`, `anode_transport_system_calls_total{call="wait",shard="1"}`,
		`anode_request_duration_seconds_bucket{kind="submit",shard="0",le="1.6e-05"} 0`, `anode_request_duration_seconds_count{kind="read",shard="0"} 0`,
		"# TYPE anode_request_duration_seconds histogram", "# TYPE anode_frames_received_total counter", "# TYPE anode_log_bytes gauge", "go_goroutines", "process_open_fds",
	} {
		if !strings.Contains(text, want+"\n") && !strings.Contains(text, want+" ") {
			t.Errorf("no %s in\n%s", want, text)
		}
	}
}

// A wrong request gets an error in JSON and changes nothing.
func TestWrongRequests(t *testing.T) {
	top := layOut(3, 2, 1) // shard 0 on n0, shard 1 on n1
	c := newCluster(t, top, bothKeys)
	o := c.startWithAdmin("n0").atSocket()
	c.start("n1")
	c.start("n2")
	c.leader(0)
	const asJSON = "application/json"
	decision := `{"shard":0,"accept_data_loss":true}`
	for name, q := range map[string]struct {
		method, path, body string
		header             []string
		code               int
		want               string
	}{
		"no such path":      {method: "GET", path: "/stats", code: 404, want: `there is no \"/stats\": there are /commit, /livez, /losses, /metrics, /offload, /readyz, /recover, /status`},
		"no profiles":       {method: "GET", path: "/debug/pprof/heap", code: 404, want: "there is no"},
		"a post of status":  {method: "POST", path: "/status", code: 405, want: "POST is not for /status: use GET, HEAD"},
		"a read decision":   {method: "GET", path: "/recover", code: 405, want: "use POST"},
		"a form":            {"POST", "/recover", "group=0", []string{"Content-Type", "application/x-www-form-urlencoded"}, 415, "send application/json"},
		"a page":            {"POST", "/recover", decision, []string{"Content-Type", asJSON, "Origin", "http://evil.example"}, 403, "requests from browsers are rejected"},
		"a rebound page":    {"POST", "/recover", decision, []string{"Content-Type", asJSON, "Sec-Fetch-Site", "same-origin"}, 403, "requests from browsers are rejected"},
		"nothing":           {"POST", "/recover", "", []string{"Content-Type", asJSON}, 400, `expected {\"shard\":N,\"accept_data_loss\":true}`},
		"no group":          {"POST", "/recover", `{"accept_data_loss":true}`, []string{"Content-Type", asJSON}, 400, "expected"},
		"a negative group":  {"POST", "/recover", `{"shard":-1,"accept_data_loss":true}`, []string{"Content-Type", asJSON}, 400, "expected"},
		"a misspelt key":    {"POST", "/recover", `{"shard":0,"accept_loss":true}`, []string{"Content-Type", asJSON}, 400, "expected"},
		"two decisions":     {"POST", "/recover", decision + decision, []string{"Content-Type", asJSON}, 400, "expected"},
		"a long decision":   {"POST", "/recover", strings.Repeat(" ", 5000) + decision, []string{"Content-Type", asJSON}, 413, "too large"},
		"a half decision":   {"POST", "/recover", `{"shard":0}`, []string{"Content-Type", asJSON}, 400, "discards for good"},
		"a needless one":    {"POST", "/recover", decision, []string{"Content-Type", asJSON}, 409, "not known to have lost its data"},
		"another's":         {"POST", "/recover", `{"shard":1,"accept_data_loss":true}`, []string{"Content-Type", asJSON + "; charset=utf-8"}, 404, "ask n1"},
		"of no such group":  {"POST", "/recover", `{"shard":2,"accept_data_loss":true}`, []string{"Content-Type", asJSON}, 404, "the shards 0 to 1"},
		"of a great number": {"POST", "/recover", `{"shard":4294967295,"accept_data_loss":true}`, []string{"Content-Type", asJSON}, 404, "the shards 0 to 1"},
	} {
		code, answer, h := o.do(q.method, q.path, q.body, q.header...)
		var e admin.Error
		if err := json.Unmarshal([]byte(answer), &e); err != nil || e.Text == "" || !strings.Contains(answer, q.want) || code != q.code {
			t.Errorf("%s: %d %s (%v), want %d with %q", name, code, answer, err, q.code, q.want)
		}
		if code == http.StatusMethodNotAllowed && h.Get("Allow") == "" {
			t.Errorf("%s: the answer does not tell what is allowed", name)
		}
	}
	if s := c.status("n0", 0); s.Epoch != 0 || !s.Normal() {
		t.Errorf("after all that: %+v", s.State)
	}
}

// Offloads can be switched one by one. The wanted offloads do not depend on what this machine
// supports.
func TestOffloadsAreSwitchedByName(t *testing.T) {
	c := newCluster(t, layOut(1, 2, 1), bothKeys)
	o := c.startWithAdmin("n0", func(cfg *server.Config) { cfg.Offload = offload.Auto }).atSocket()
	c.nodes["n0"].AwaitOffload(within(t, patience)) // what is just being loaded cannot be stopped
	for _, step := range []struct {
		body string
		want [2]string // of shard 0 and shard 1
	}{
		{`{"offloads":"ack","off":true}`, [2]string{"broadcast,quorum,read", "broadcast,quorum,read"}},
		{`{"shard":1,"offloads":"quorum","off":true}`, [2]string{"broadcast,quorum,read", "broadcast,read"}},
		{`{"shard":0,"offloads":"ack"}`, [2]string{"ack", "broadcast,read"}},
		{`{"offloads":"read","off":true}`, [2]string{"ack", "broadcast"}},
		{`{"offloads":"all","off":true}`, [2]string{"none", "none"}},
		{`{"offloads":"all"}`, [2]string{"all", "all"}},
		{`{"offloads":"none","off":true}`, [2]string{"all", "all"}},
	} {
		code, text, _ := o.do(http.MethodPost, "/offload", step.body, "Content-Type", "application/json")
		if code != http.StatusOK {
			t.Fatalf("%s: %d %s", step.body, code, text)
		}
		for g, want := range step.want {
			if got := c.status("n0", topology.ID(g)).Offload.Wanted.String(); got != want {
				t.Errorf("after %s shard %d wants %s, not %s", step.body, g, got, want)
			}
		}
	}
}

// The key commit can be changed while the node runs.
func TestCommitsAreSwitched(t *testing.T) {
	o := newCluster(t, layOut(1, 1, 1), bothKeys).startWithAdmin("n0").atSocket()
	set := func(commit string) (code int, answer string) {
		code, answer, _ = o.do(http.MethodPost, "/commit", commit, "Content-Type", "application/json")
		return code, answer
	}
	for _, commit := range []string{`"commit":"log"`, `"commit":"tapir"`, `"commit":"log"`} {
		if code, text := set("{" + commit + "}"); code != http.StatusOK {
			t.Fatalf("%s: %d %s", commit, code, text)
		}
		if _, text, _ := o.do(http.MethodGet, "/status", ""); !strings.Contains(text, commit) {
			t.Errorf("after %s: %s", commit, text)
		}
	}
	code, text := set(`{"commit":"fast"}`)
	if code != http.StatusBadRequest || !strings.Contains(text, "choose tapir or log") {
		t.Errorf("%d %s", code, text)
	}
}

// A page in a browser can have a name of its own resolve to this machine. It reads nothing under
// that name.
func TestTheAdminEndpointAnswersToItsOwnNames(t *testing.T) {
	top := layOut(1, 1, 1)
	top.Nodes[0].Name = "db-1"
	top.Groups[0].Members[0] = "db-1"
	o := newCluster(t, top, bothKeys).startWithAdmin("db-1", func(c *server.Config) { c.Admin.Addr = "localhost:0" })
	for host, want := range map[string]int{
		"evil.example": http.StatusForbidden, "evil.example:7070": http.StatusForbidden, "127.0.0.1.evil.example": http.StatusForbidden,
		"localhost.evil.example:80": http.StatusForbidden,
		"127.0.0.1:7070":            http.StatusOK, "10.1.2.3": http.StatusOK, "[::1]:7070": http.StatusOK, "[::1]": http.StatusOK,
		"localhost:7070": http.StatusOK, "LocalHost.": http.StatusOK, "db-1:7070": http.StatusOK, top.Nodes[0].Host: http.StatusOK,
	} {
		for _, path := range []string{"/status", "/metrics"} {
			r, err := http.NewRequestWithContext(within(t, patience), http.MethodGet, o.base+path, nil)
			if err != nil {
				t.Fatal(err)
			}
			r.Host = host
			answer, err := o.http.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			_ = answer.Body.Close()
			if answer.StatusCode != want {
				t.Errorf("%s of %q: %s, and not %d", path, host, answer.Status, want)
			}
		}
	}
}

func TestProfilesAreThereWhenAskedFor(t *testing.T) {
	c := newCluster(t, layOut(1, 1, 1), bothKeys)
	o := c.startWithAdmin("n0", func(cfg *server.Config) { cfg.Admin.Pprof = true })
	if code, text, _ := o.atSocket().do(http.MethodGet, "/debug/pprof/goroutine?debug=1", ""); code != http.StatusOK || !strings.Contains(text, "replica.(*Task).Run") {
		t.Errorf("%d %.200s", code, text)
	}
}

// Open requests and idle connections do not delay the stop of a node.
func TestStopDoesNotWaitForOperators(t *testing.T) {
	c := newCluster(t, layOut(1, 1, 1), bothKeys)
	o := c.startWithAdmin("n0", func(cfg *server.Config) { cfg.Admin.Pprof = true })
	addr := strings.TrimPrefix(o.base, "http://")
	silent, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	slow, err := adminsock.Dial(t.Context(), o.socket)
	if err != nil {
		t.Fatal(err)
	}
	defer slow.Close()
	if _, err := slow.Write([]byte("GET /debug/pprof/trace?seconds=60 HTTP/1.1\r\nHost: localhost\r\n\r\n")); err != nil {
		t.Fatal(err)
	}
	c.eventually("the trace has begun", func() bool {
		_, text, _ := o.atSocket().do(http.MethodGet, "/debug/pprof/goroutine?debug=1", "")
		return strings.Contains(text, "pprof.Trace")
	})
	began := time.Now()
	c.stop("n0")
	if took := time.Since(began); took > 50*time.Second { // the trace takes longer
		t.Errorf("it took %v to stop", took)
	}
	c.startWithAdmin("n0", func(cfg *server.Config) { cfg.Admin.Addr = addr }) // the port is free again
}

// A second node with the same admin address fails to start, before it begins a new incarnation.
func TestAdminAddressIsTaken(t *testing.T) {
	top := layOut(3, 1, 3)
	c := newCluster(t, top, bothKeys)
	o := c.startWithAdmin("n0")
	cfg := c.config("n1")
	cfg.Admin.Addr = strings.TrimPrefix(o.base, "http://")
	refused(t, "a second node", cfg, syscall.EADDRINUSE, cfg.Admin.Addr, "admin endpoint", "each node on a host needs its own")
	cfg.Admin.Addr = "nonsense"
	refused(t, "no address", cfg, nil, "nonsense")
	c.start("n1")
	c.start("n2")
	c.leader(0)
	if s := c.status("n1", 0); s.Incarnation != 1 {
		t.Errorf("incarnation %d after its first start", s.Incarnation)
	}
}

func TestThePortOnlyReadsInEveryMode(t *testing.T) {
	for _, mode := range []wire.Encryption{wire.EncryptionOff, wire.EncryptionOn, wire.EncryptionRequired} {
		c := newCluster(t, layOut(1, 1, 1), bothKeys)
		o := c.startWithAdmin("n0", func(cfg *server.Config) { cfg.Encryption = mode })
		for by, want := range map[*operator]int{o: http.StatusForbidden, o.atSocket(): http.StatusOK} {
			if code, answer, _ := by.do(http.MethodPost, "/commit", `{"commit":"log"}`, "Content-Type", "application/json"); code != want {
				t.Errorf("with %v: %d %s, want %d", mode, code, answer, want)
			}
		}
		c.stop("n0")
	}
}
