package main_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/internal/testutil/stall"
)

// binary is the path of the command under test.
var binary string

func TestMain(m *testing.M) {
	launch.ForgetShell()
	launch.TempOnDisk()
	os.Exit(func() int {
		dir, err := os.MkdirTemp("", "anode")
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		defer func() { _ = os.RemoveAll(dir) }()
		binary = filepath.Join(dir, "anode")
		// Tables for debuggers would take a third of the time of the link.
		build := exec.Command("go", "build", "-ldflags=-s -w", "-o", binary, ".")
		if out, err := build.CombinedOutput(); err != nil {
			fmt.Fprintf(os.Stderr, "build: %v\n%s", err, out)
			return 1
		}
		if err := os.Setenv("ANODE_TIMEOUT", patience.String()); err != nil { // the machine may be busy
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		return m.Run()
	}())
}

// run runs anode and returns its output and exit code.
func run(t *testing.T, args ...string) (stdout, stderr string, exit int) {
	t.Helper()
	untilSearched(func() string {
		stdout, stderr, exit = runOnce(t, args...)
		return stderr
	})
	return stdout, stderr, exit
}

// searchFailed is the error of a command that has not found the cluster, and so has had no effect.
var searchFailed = regexp.MustCompile(`anode: cannot connect to \S+ within 3s`)

// untilSearched retries a command if it has not found the cluster, and the machine has stalled
// meanwhile. The search has three seconds whatever the timeout is.
func untilSearched(command func() (output string)) {
	for range 5 {
		var output string
		longest := stall.Longest(func() { output = command() })
		if longest < time.Second || !searchFailed.MatchString(output) {
			return
		}
	}
}

func runOnce(t *testing.T, args ...string) (stdout, stderr string, exit int) {
	t.Helper()
	var out, errs bytes.Buffer
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Stdout, cmd.Stderr = &out, &errs
	err := cmd.Run()
	var failed *exec.ExitError
	if err != nil && !errors.As(err, &failed) {
		t.Fatal(err)
	}
	return out.String(), errs.String(), cmd.ProcessState.ExitCode()
}

func TestHelp(t *testing.T) {
	for _, args := range [][]string{nil, {"--help"}, {"help"}} {
		out, errs, exit := run(t, args...)
		if exit != 0 || errs != "" || !strings.Contains(out, "Read keys") || !strings.Contains(out, "Exit codes:") {
			t.Errorf("%q: exit code %d, %q\n%s", args, exit, errs, out)
		}
	}
}

// A wrong command line prints the error first, then where to read on. The exit code is 1.
func TestWrongCommandLines(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ args, want string }{
		{"nonsense", "unknown command \"nonsense\" for \"anode\"\nSee 'anode --help'.\n"},
		{"gte a -o json", "unknown command \"gte\" for \"anode\": do you mean 'get'?\n"},
		{"set a 1", "do you mean 'put'?\n"},
		{"put a -5", "unknown shorthand flag: '5' in -5\nHint: write -- before keys and values that begin with a dash: anode put -- a -5\n"},
		{"put --a-b -o json 1", "begin with a dash: anode put -o json -- --a-b 1\n"},
		{"cas a -1 5", "begin with a dash: anode cas -- a -1 5\n"},
		{"cas --absent --delete a b", "[absent delete] were all set"},
		{"demo --listen 127.0.0.1:1 --for 5s", "[for listen] were all set"},
		{"config chek x", "unknown command \"chek\" for \"anode config\": do you mean 'check'?\n"},
		{"node remove", "requires at least 1 arg(s), only received 0\nUsage: anode node remove NAME... [flags]\n"},
		{"rebalance --cancel --replicas 3", "[cancel replicas] were all set"},
		{"demo --fro 3s", "unknown flag: --fro\nUsage: anode demo [flags]\nSee 'anode demo --help'.\n"},
		{"get", "requires at least 1 arg(s), only received 0\nUsage: anode get KEY... [flags]\n"},
		{"put a", "accepts 2 arg(s), received 1\nUsage: anode put KEY VALUE [flags]\n"},
		{"cas a b", "accepts 3 arg(s), received 2\n"},
		{"cas --absent a b c", "accepts 2 arg(s), received 3\n"},
		{"offload maybe", "invalid argument \"maybe\" for \"anode offload\"\n"},
		{"get a -o xml", "invalid argument \"xml\" for \"-o, --output\" flag: must be text or json\n"},
		{"demo --offload maybe", "must be auto, on or off\n"},
		{"recover --shard -1", "invalid argument \"-1\" for \"--shard\" flag"},
	} {
		out, errs, exit := run(t, strings.Fields(c.args)...)
		if exit != 1 || out != "" || !strings.HasPrefix(errs, "anode: ") || !strings.Contains(errs, c.want) || !strings.HasSuffix(errs, "--help'.\n") {
			t.Errorf("%s: exit code %d, %q\n%s\nwant %s", c.args, exit, out, errs, c.want)
		}
	}
}

// Other mistakes take one line, and sometimes one with a hint. The exit code is 1.
func TestMistakes(t *testing.T) {
	t.Parallel()
	broken := filepath.Join(t.TempDir(), "broken.yaml")
	if err := os.WriteFile(broken, []byte("cluster: 1\nnode: a\ndata-dir: /x\nreplicas: 1\nshard: 4\nnodes: [{name: a, host: 127.0.0.1, port: 7000}]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"demo", "--for", "1s"}, "--for is 1s: must be between 3s and 1h"},
		{[]string{"demo", "--nodes", "2"}, "--nodes is 2: must be 1, or between 3 and 9"},
		{[]string{"demo", "--shards", "0"}, "--shards is 0: must be between 1 and 64"},
		{[]string{"demo", "--admin", "127.0.0.1:1"}, "--admin and --key-file need --listen"},
		{[]string{"demo", "--listen", "7000"}, `--listen is "7000": must be host:port`},
		{[]string{"demo", "--listen", "127.0.0.1:65530"}, "with a port from 1 to 65521"},
		{[]string{"demo", "--listen", "0.0.0.0:7000"}, "set --key-file, or listen on 127.0.0.1"},
		{[]string{"demo", "--listen", "127.0.0.1:7000", "--key-file", "/no/keys"}, "/no/keys"},
		{[]string{"status", "--admin", "7070"}, `admin address "7070": must be host:port, such as 127.0.0.1:7070`},
		{[]string{"health", "--admin", "127.0.0.1:1"}, "cannot connect to the admin endpoint at 127.0.0.1:1"},
		{[]string{"health", "--admin", "127.0.0.1:1,127.0.0.1:2"}, "anode health asks one node"},
		{[]string{"rebalance", "--replicas", "4"}, "--replicas is 4: must be 1, 3, 5, 7 or 9"},
		{[]string{"node", "drain", ""}, `"" is not the name of a node`},
		{[]string{"recover", "--wait", "-1s"}, "--wait is -1s"},
		{[]string{"get", "--raw", "a", "b"}, "--raw prints the value of one key"},
		{[]string{"get", "a", "--servers", "localhost"}, `server "localhost": `},
		{[]string{"get", "a", "--timeout", "0s"}, "timeout is 0s: "},
		{[]string{"get", "a", "--key-file", "/no/keys"}, "/no/keys"},
		{[]string{"get", "a", "--config", "/no/file"}, "/no/file"},
		{[]string{"get", "a", "--servers", "127.0.0.1:1", "--timeout", "100ms"}, "cannot connect to 127.0.0.1:1 within 100ms"},
		{[]string{"dump", broken}, "exists: choose another name"},
		{[]string{"dump", broken + "/below"}, "not a directory"},
		{[]string{"scan", "--limit", "-1"}, "--limit is -1"},
		{[]string{"txn", "gte a"}, `line 1, column 1: `},
		{[]string{"txn", "get a", "put b"}, "line 2, column 1: put has no value"},
		{[]string{"txn"}, "no statements on standard input"},
		{[]string{"config", "check", broken}, `unknown key "shard": do you mean "shards"?`},
		{[]string{"config", "check", "--node", "q", broken + ".not"}, "no such file"},
		{[]string{"config", "example", "--shards", "0"}, "shards is 0: "},
		{[]string{"serve", "--config", broken}, `unknown key "shard": do you mean "shards"?`},
	} {
		out, errs, exit := run(t, c.args...)
		line, hint, _ := strings.Cut(errs, "\n")
		if exit != 1 || out != "" || !strings.HasPrefix(line, "anode: ") || !strings.Contains(line, c.want) ||
			hint != "" && (!strings.HasPrefix(hint, "Hint: ") || strings.Count(hint, "\n") != 1) {
			t.Errorf("%q: exit code %d, %q\n%s\nwant %s", c.args, exit, out, errs, c.want)
		}
	}
}

// Commands wait for nodes that may be starting, but soon say that none runs.
func TestNothingListens(t *testing.T) {
	t.Parallel()
	await(t, "a note and a hint", func() bool {
		_, errs, exit := run(t, "get", "a", "--servers", "127.0.0.1:1,127.0.0.1:2", "--timeout", "2s")
		first, last, _ := strings.Cut(strings.TrimSpace(errs), "\n")
		return exit == 1 && first == "anode: no node answers at 127.0.0.1:1,127.0.0.1:2; trying for 2s" &&
			strings.HasSuffix(last, "\nHint: no node answers there; start the nodes, or check --servers")
	})
}

// An admin endpoint listens at a TCP port, and nodes answer clients at UDP ports.
func TestTheAdminAddressIsNoServer(t *testing.T) {
	t.Parallel()
	admin, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	await(t, "a hint", func() bool {
		_, errs, exit := run(t, "status", "--servers", admin.Addr().String(), "--timeout", "500ms")
		return exit == 1 && strings.Contains(errs, "no node answers there; is this the admin address (TCP)?")
	})
}

func TestDemoPrintsOneLineOfJSON(t *testing.T) {
	t.Parallel()
	out, errs, exit := run(t, "demo", "--for", "3s", "--shards", "2", "-o", "json")
	if exit != 0 {
		t.Fatalf("exit code %d\n%s", exit, errs)
	}
	if strings.Count(out, "\n") != 1 || !strings.HasSuffix(out, "\n") {
		t.Fatalf("standard output is not one line:\n%s", out)
	}
	var report map[string]any
	if err := json.Unmarshal([]byte(out), &report); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	want := []string{"aborted", "committed", "grown", "leader_changes", "linearizable", "money_ok", "operations_checked", "restart_ms", "strict_serializable"}
	if got := slices.Sorted(maps.Keys(report)); !slices.Equal(got, want) {
		t.Errorf("keys %v, want %v", got, want)
	}
	for _, key := range []string{"grown", "money_ok", "linearizable", "strict_serializable"} {
		if report[key] != true {
			t.Errorf("%s is %v", key, report[key])
		}
	}
	for _, key := range []string{"committed", "operations_checked"} {
		if n, _ := report[key].(float64); n <= 0 {
			t.Errorf("%s is %v", key, report[key])
		}
	}
	if strings.Contains(errs, "native XDP on lo: ") {
		t.Errorf("a way into the kernel is named twice:\n%s", errs)
	}
	if strings.Contains(errs, "commits/s") || !strings.Contains(errs, ": killed") {
		t.Errorf("standard error lacks the events, or has rates without a terminal:\n%s", errs)
	}
}

// oneNode writes the configuration file of a cluster with one node.
func oneNode(t *testing.T) (path, addr string) {
	t.Helper()
	dir := t.TempDir()
	host := fmt.Sprintf("127.%d.%d.%d", 1+rand.IntN(254), rand.IntN(256), 1+rand.IntN(254))
	path = filepath.Join(dir, "anode.yaml")
	file := fmt.Sprintf("cluster: 1\nnode: a\nadmin: %s:7070\ndata-dir: %s/data\nshards: 2\nreplicas: 1\nnodes: [{name: a, host: %s, port: 7000}]\n", host, dir, host)
	if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	return path, net.JoinHostPort(host, "7000")
}

func succeeds(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// spawn is [launch.Start] for a test.
func spawn(t *testing.T, cmd *exec.Cmd, logBytes int) *launch.Process {
	t.Helper()
	p, err := launch.Start(cmd, logBytes)
	succeeds(t, err)
	return p
}

// serve starts a node and waits until it has started. It keeps the whole log.
func serve(t *testing.T, path string, flags ...string) *launch.Process {
	t.Helper()
	args := append([]string{"serve", "--config", path}, flags...)
	node := spawn(t, exec.CommandContext(t.Context(), binary, args...), math.MaxInt)
	t.Cleanup(func() { _ = node.Kill() })
	for limit := time.After(patience); !strings.Contains(node.Log(), "node started"); {
		select {
		case <-time.After(time.Millisecond):
		case <-node.Ended:
			t.Fatalf("it does not serve:\n%s", node.Log())
		case <-limit:
			t.Fatalf("it does not serve within %v", patience)
		}
	}
	return node
}

// A signal stops a node with exit code 0. A second node cannot use the same directory or address.
func TestServe(t *testing.T) {
	t.Parallel()
	path, addr := oneNode(t)
	for _, sig := range []os.Signal{syscall.SIGTERM, syscall.SIGINT} {
		node := serve(t, path)
		out, errs, exit := run(t, "serve", "--config", path)
		lines := strings.Split(strings.TrimSpace(errs), "\n")
		if last := lines[len(lines)-1]; exit != 1 || out != "" || !strings.Contains(last, "data directory is in use: this node seems to run already") {
			t.Errorf("the same node again: exit code %d, %q", exit, errs)
		}
		_, errs, exit = run(t, "serve", "--config", path, "--data-dir", t.TempDir())
		if exit != 1 || !strings.Contains(errs, addr) || !strings.Contains(errs, "address already in use\nHint: a node may run there already; each") {
			t.Errorf("another node at its address: exit code %d, %q", exit, errs)
		}
		err := node.End(sig)
		all := node.Log()
		if err != nil {
			t.Errorf("%v: %v\n%s", sig, err, all)
		}
		if !strings.Contains(all, "level=WARN") || !strings.Contains(all, "no keys are configured") {
			t.Errorf("the node does not say that it is open:\n%s", all)
		}
	}
}

// With -o json every line of the log is an object. Other commands find the node through its
// configuration file.
func TestServeInJSON(t *testing.T) {
	t.Parallel()
	path, _ := oneNode(t)
	node := serve(t, path, "-o", "json")
	for _, command := range []string{"status", "health"} {
		await(t, command+" succeeds", func() bool {
			out, _, exit := run(t, command, "--config", path)
			return exit == 0 && out != ""
		})
	}
	err := node.End(syscall.SIGTERM)
	lines := strings.Split(strings.TrimSpace(node.Log()), "\n")
	for _, line := range lines {
		var event struct{ Level, Msg, Node string }
		if err := json.Unmarshal([]byte(line), &event); err != nil || event.Level == "" || event.Msg == "" || event.Node != "a" {
			t.Errorf("%v: %s", err, line)
		}
	}
	if err != nil || len(lines) < 3 {
		t.Errorf("%v, %q", err, lines)
	}
}

// A node does not start with a damaged promise file. The error names the file.
func TestServeOnADamagedPromise(t *testing.T) {
	path, _ := oneNode(t)
	promise := filepath.Join(filepath.Dir(path), "data", "promise-1")
	if err := os.MkdirAll(filepath.Dir(promise), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(promise, []byte("rust"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, errs, exit := run(t, "serve", "--config", path)
	lines := strings.Split(strings.TrimSpace(errs), "\n")
	if last := lines[len(lines)-1]; exit != 1 || !strings.Contains(last, promise) || !strings.Contains(last, "promise file is damaged") {
		t.Errorf("exit code %d\n%s", exit, errs)
	}
}
