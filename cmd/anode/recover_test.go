package main_test

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/txn/topology"
)

const (
	patience = time.Minute
	// shortTimeout is the time limit of requests that nobody answers.
	shortTimeout = 500 * time.Millisecond
	clientHex    = "ffeeddccbbaa99887766554433221100"
	keyFile      = "replica: 00112233445566778899aabbccddeeff\nclient: " + clientHex + "\n"
)

// processes is a cluster of three nodes and two shards. Each node is a process.
//
//	node a: host:7000  admin host:7070      node b: host:7100  admin host:7071      node c: host:7200  admin host:7072
type processes struct {
	t     *testing.T
	host  string
	dir   string
	nodes [3]*launch.Process
}

func startProcesses(t *testing.T) *processes {
	t.Helper()
	p := newProcesses(t)
	p.start()
	return p
}

// startInMemory starts three nodes that keep no data on disk.
func startInMemory(t *testing.T) *processes {
	t.Helper()
	p := newProcesses(t)
	p.configure("durability: memory")
	p.start()
	return p
}

// newProcesses writes the configuration files of three nodes.
func newProcesses(t *testing.T) *processes {
	t.Helper()
	p := &processes{t: t, dir: t.TempDir(), host: fmt.Sprintf("127.%d.%d.%d", 1+rand.IntN(254), rand.IntN(256), 1+rand.IntN(254))}
	p.write("keys", keyFile)
	for i := range p.nodes {
		p.write(fmt.Sprintf("%d.yaml", i), fmt.Sprintf("cluster: 1\nnode: %c\nadmin: %s\ndata-dir: %s/%d\nkey-file: %s/keys\nshards: 2\n"+
			"nodes: [{name: a, host: %[6]s, port: 7000}, {name: b, host: %[6]s, port: 7100}, {name: c, host: %[6]s, port: 7200}]\n",
			'a'+i, p.admin(i), p.dir, i, p.dir, p.host))
	}
	return p
}

func (p *processes) write(name, content string) {
	if err := os.WriteFile(filepath.Join(p.dir, name), []byte(content), 0o600); err != nil {
		p.t.Fatal(err)
	}
}

// configure adds settings to the files of all nodes. Parallel tests cannot use the environment.
func (p *processes) configure(settings string) {
	p.t.Helper()
	for i := range p.nodes {
		name := fmt.Sprintf("%d.yaml", i)
		text, err := os.ReadFile(filepath.Join(p.dir, name))
		succeeds(p.t, err)
		p.write(name, string(text)+settings+"\n")
	}
}

func (p *processes) admin(i int) string { return fmt.Sprintf("%s:%d", p.host, 7070+i) }

// reach returns the flags that connect a command to the cluster.
func (p *processes) reach() []string {
	return []string{"--servers", p.host + ":7000," + p.host + ":7100," + p.host + ":7200", "--key-file", filepath.Join(p.dir, "keys")}
}

func (p *processes) start() {
	p.t.Helper()
	for i := range p.nodes {
		p.nodes[i] = serve(p.t, filepath.Join(p.dir, fmt.Sprintf("%d.yaml", i)))
	}
}

func (p *processes) signal(sig syscall.Signal) {
	for _, n := range p.nodes {
		succeeds(p.t, n.Signal(sig))
	}
}

// kill kills all nodes, and returns their logs.
func (p *processes) kill() (said [3]string) {
	p.signal(syscall.SIGKILL)
	for i, n := range p.nodes {
		_ = n.Wait() // it was killed, that is its error
		said[i] = n.Log()
	}
	return said
}

// status returns the output of `anode status` for all nodes.
func (p *processes) status() (nodes []admin.NodeStatus) {
	p.t.Helper()
	out, errs, exit := run(p.t, "status", "-o", "json", "--admin", p.admin(0)+","+p.admin(1), "--admin", p.admin(2))
	if strings.Count(out, "\n") != 3 { // it fails also if a node is not ready
		p.t.Fatalf("status: exit code %d, %s", exit, errs)
	}
	for d := json.NewDecoder(strings.NewReader(out)); d.More(); {
		var n admin.NodeStatus
		if err := d.Decode(&n); err != nil {
			p.t.Fatalf("%v in %s", err, out)
		}
		nodes = append(nodes, n)
	}
	return nodes
}

// eventually waits until ok returns true for every replica.
func (p *processes) eventually(what string, ok func(*admin.ReplicaStatus) bool) {
	p.t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		good, nodes := 0, p.status()
		for _, n := range nodes {
			for i := range n.Replicas {
				if ok(&n.Replicas[i]) {
					good++
				}
			}
		}
		if good == 2*len(p.nodes) {
			return
		}
		if time.Now().After(deadline) {
			p.t.Fatalf("not within %v: %s: %+v", patience, what, nodes)
		}
	}
}

func (p *processes) open() *client.Client {
	p.t.Helper()
	key, err := hex.DecodeString(clientHex)
	if err != nil {
		p.t.Fatal(err)
	}
	db, err := client.Open(within(p.t, patience), client.Config{Servers: []string{p.host + ":7000", p.host + ":7100"}, Key: key})
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { db.Close() })
	return db
}

func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}

// keyOf returns a key of a shard.
func keyOf(g topology.ID) string {
	for i := 0; ; i++ {
		if key := fmt.Sprintf("key %d", i); topology.NewMap(2).Of([]byte(key)) == g {
			return key
		}
	}
}

// All nodes of a cluster are killed and restarted, with the durability that is the default. They go
// on with all data, and their status says what is on disk.
func TestAllNodesAreKilledAndLoseNothing(t *testing.T) {
	t.Parallel()
	p := startProcesses(t)
	p.must("txn", "put a 1; put b 2; put c 3")
	p.kill()
	p.start()
	if got := p.must("scan"); got != "a\t1\nb\t2\nc\t3\n" {
		t.Errorf("after the restart: %q", got)
	}
	p.eventually("all are complete", func(r *admin.ReplicaStatus) bool { return r.Journal.Complete && r.Journal.Syncs > 0 && !r.Lost })
	if out, _, _ := run(t, "status", "--admin", p.admin(0)); !strings.Contains(out, "\nnode a: durability sync") || strings.Contains(out, "no complete copy") {
		t.Error(out)
	}
}

// All nodes of a cluster without data on disk are killed and restarted. Both shards are lost, and
// clients get errors within their time limits. The operator accepts the loss of one shard, which
// then serves, empty.
func TestAllNodesAreKilled(t *testing.T) {
	t.Parallel()
	p := startInMemory(t)
	old := p.open()
	for g := range topology.ID(2) {
		if err := old.Put(within(t, patience), keyOf(g), []byte("before")); err != nil {
			t.Fatal(err)
		}
	}
	p.refuses("a group that serves", 0, "0", "not known to have lost its data")
	doubt := p.leaveInDoubt(old)
	p.kill()
	p.start()
	p.eventually("all are lost", func(r *admin.ReplicaStatus) bool { return r.Lost && r.Status == "recovering" && r.Decide != "" })
	p.isClosed(old)
	p.tellsWhatToDo()
	p.refuses("no such group", 1, "2", "the shards 0 to 1")

	p.recovers(1)
	p.tellsOfOneShard()
	fresh := p.open()
	p.isEmpty(fresh)
	p.isEmpty(old)
	if outcome, err := old.Outcome(within(t, patience), doubt.Txn); !errors.Is(err, client.ErrOutcomeUnknown) {
		t.Errorf("of what the old group may have done the client gets %v, %v", outcome, err)
	}
	if err := old.Put(within(t, patience), keyOf(1), nil); !errors.Is(err, client.ErrDataLoss) {
		t.Errorf("shard 1 was not recovered, and says %v", err)
	}
	p.refuses("a group that serves anew", 2, "0", "not known to have lost its data")
	for i, said := range p.kill() {
		want := "anode recover --admin " + p.admin(i)
		if n := strings.Count(said, want); n != 2 || !strings.Contains(said, "data loss") {
			t.Errorf("node %d names %q %d times for two shards:\n%s", i, want, n, said)
		}
	}
}

// leaveInDoubt sends a transaction to nodes that have stopped to answer.
func (p *processes) leaveInDoubt(db *client.Client) *client.Error {
	p.t.Helper()
	p.signal(syscall.SIGSTOP)
	p.stopped()
	err := withRisingTimeout(func(limit time.Duration) error {
		return db.Put(within(p.t, limit), keyOf(0), []byte("perhaps"))
	}, func(err error) bool { return errors.Is(err, client.ErrOutcomeUnknown) })
	var doubt *client.Error
	if !errors.As(err, &doubt) || !errors.Is(err, client.ErrOutcomeUnknown) {
		p.t.Fatalf("a put that nobody answered: %v", err)
	}
	return doubt
}

// withRisingTimeout returns the error of an operation. The operation is retried with more time
// until the error is the expected one.
func withRisingTimeout(do func(limit time.Duration) error, expected func(error) bool) (err error) {
	for limit := shortTimeout; limit < patience; limit *= 2 {
		if err = do(limit); err == nil || expected(err) {
			break
		}
	}
	return err
}

// stopped waits until all processes have stopped.
func (p *processes) stopped() {
	p.t.Helper()
	for _, n := range p.nodes {
		for deadline := time.Now().Add(patience); ; time.Sleep(time.Millisecond) {
			stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", n.Pid))
			if err != nil {
				p.t.Fatal(err)
			}
			if _, state, _ := strings.Cut(string(stat), ") "); strings.HasPrefix(state, "T") {
				break
			}
			if time.Now().After(deadline) {
				p.t.Fatalf("does not stop: %s", stat)
			}
		}
	}
}

// isClosed checks that clients of a lost shard get an error that says so, and not at their time
// limit.
func (p *processes) isClosed(old *client.Client) {
	p.t.Helper()
	for name, db := range map[string]*client.Client{"a client from before": old, "a new client": p.open()} {
		for g := range topology.ID(2) {
			_, getErr := db.Get(within(p.t, patience), keyOf(g))
			putErr := db.Put(within(p.t, patience), keyOf(g), nil)
			for _, err := range []error{getErr, putErr} {
				if !errors.Is(err, client.ErrDataLoss) ||
					errors.Is(err, context.DeadlineExceeded) ||
					!strings.Contains(err.Error(), fmt.Sprintf("shard %d: closed: ", g)) {
					p.t.Errorf("%s gets from shard %d: %v", name, g, err)
				}
			}
		}
	}
}

// tellsWhatToDo checks that `anode status` names the next command.
func (p *processes) tellsWhatToDo() {
	p.t.Helper()
	out, _, exit := run(p.t, "status", "--admin", p.admin(1))
	for _, want := range []string{"SHARD", "lost", "shard 0,1: data loss: ", "anode recover --admin " + p.admin(1)} {
		if exit != 1 || !strings.Contains(out, want) {
			p.t.Errorf("exit code %d, no %q in\n%s", exit, want, out)
		}
	}
}

// refuses checks that `anode recover` fails with a reason.
func (p *processes) refuses(what string, node int, shard, why string) {
	p.t.Helper()
	out, errs, exit := run(p.t, "recover", "--admin", p.admin(node), "--shard", shard, "--accept-data-loss")
	if exit != 1 || out != "" || strings.Count(errs, "\n") != 1+strings.Count(errs, "waiting for") || !strings.Contains(errs, why) {
		p.t.Errorf("%s: exit code %d, %q, %q", what, exit, out, errs)
	}
}

// runRecover runs the command with enough time for a busy machine.
func (p *processes) runRecover(args ...string) (out, errs string, exit int) {
	p.t.Helper()
	return run(p.t, append([]string{"recover", "--wait", patience.String()}, args...)...)
}

// recovers accepts the loss of shard 0.
func (p *processes) recovers(node int) {
	p.t.Helper()
	out, errs, exit := p.runRecover("--admin", p.admin(node), "--shard", "0", "--accept-data-loss", "-o", "json")
	if exit != 0 || out != `{"shard":0,"keys":0,"bytes":0,"may_split":true,"accepted":true,"serves":true,"generation":1}`+"\n" ||
		!strings.Contains(errs, "Warning: accepting a loss can split transactions") {
		p.t.Fatalf("exit code %d, %q, %q", exit, out, errs)
	}
	p.eventually("shard 0 is there again, shard 1 is not", func(r *admin.ReplicaStatus) bool {
		return r.Shard == 0 && r.Status == "normal" && r.Generation == 1 && !r.Lost && r.Decide == "" || r.Shard == 1 && r.Lost && r.Generation == 0
	})
}

// tellsOfOneShard checks that the command speaks only of the chosen shard, while shard 1 is lost.
func (p *processes) tellsOfOneShard() {
	p.t.Helper()
	out, errs, exit := p.runRecover("--admin", p.admin(0), "--shard", "0")
	if exit != 0 || !strings.HasPrefix(out, "shard 0 has not lost data") {
		p.t.Errorf("a shard that serves: exit code %d, %q, %q", exit, out, errs)
	}
	for _, output := range []string{"text", "json"} {
		out, errs, exit = p.runRecover("--admin", p.admin(0), "--shard", "2", "-o", output)
		if exit != 1 || out != "" || !strings.Contains(errs, "has no replica of shard 2") {
			p.t.Errorf("a shard that the node does not have: exit code %d, %q, %q", exit, out, errs)
		}
	}
}

// isEmpty checks that shard 0 serves and is empty. The first write of a client that has lost its
// session can fail.
func (p *processes) isEmpty(db *client.Client) {
	p.t.Helper()
	key := keyOf(0)
	if v, err := db.Get(within(p.t, patience), key); !errors.Is(err, client.ErrNotFound) {
		p.t.Errorf("a new group holds %q, %v", v, err)
	}
	if err := db.Put(within(p.t, patience), key, []byte("after")); err != nil && !errors.Is(err, client.ErrOutcomeUnknown) {
		p.t.Error(err)
	}
	if err := db.Put(within(p.t, patience), key, []byte("after")); err != nil {
		p.t.Error(err)
	}
	if v, err := db.Get(within(p.t, patience), key); err != nil || string(v) != "after" {
		p.t.Errorf("%q, %v", v, err)
	}
	if err := db.Delete(within(p.t, patience), key); err != nil {
		p.t.Error(err)
	}
}

// Without a terminal, too, the command prints its plan, and says once what it has accepted.
func TestRecoverTellsScripts(t *testing.T) {
	t.Parallel()
	for want, loss := range map[string]admin.Loss{
		"no longer waits for the disks of n1":        {Unentered: "n1"},
		"writes after 2026-01-02T00:00:00Z are lost": {From: "n2", Until: new(time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC))},
	} {
		answers := map[string]any{"/losses": admin.Losses{Losses: []admin.Loss{loss}}, "/recover": loss}
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_ = json.NewEncoder(w).Encode(answers[r.URL.Path])
		}))
		t.Cleanup(node.Close)
		out, errs, exit := run(t, "recover", "-o", "json", "--admin", node.URL)
		var plan admin.Loss
		if exit != 2 || json.Unmarshal([]byte(out), &plan) != nil || !reflect.DeepEqual(plan, loss) || !strings.Contains(out, `"accepted":false`) {
			t.Errorf("the plan: exit code %d, %q, %q", exit, out, errs)
		}
		out, errs, exit = run(t, "recover", "--accept-data-loss", "--wait", "0s", "--admin", node.URL)
		if exit != 0 || strings.Count(out+errs, want) != 1 {
			t.Errorf("exit code %d, %q, %q\nwant %s", exit, out, errs, want)
		}
	}
}

// A node that is added to a healthy cluster is no reason to fail, but the command must not speak
// for the shards that it only copies.
func TestRecoverDoesNotSpeakForALearner(t *testing.T) {
	t.Parallel()
	answers := map[string]string{"/losses": `{"losses":[]}`, "/status": `{"replicas":[{"shard":0,"led":true}],"learners":[{"shard":1}]}`}
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, answers[r.URL.Path])
	}))
	t.Cleanup(node.Close)
	const doubt = "only copies shard 1, and cannot tell"
	if out, errs, exit := run(t, "recover", "--admin", node.URL); exit != 0 || !strings.Contains(errs, doubt) {
		t.Errorf("all shards: exit code %d, %q, %q", exit, out, errs)
	}
	if out, errs, exit := run(t, "recover", "--shard", "1", "--admin", node.URL); exit != 1 || out != "" || !strings.Contains(errs, doubt) {
		t.Errorf("that shard: exit code %d, %q, %q", exit, out, errs)
	}
	if out, errs, exit := run(t, "recover", "--shard", "0", "--admin", node.URL); exit != 0 || errs != "" {
		t.Errorf("the other shard: exit code %d, %q, %q", exit, out, errs)
	}
}
