//go:build compat && linux

package upgrade

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/adminsock"
)

const (
	// patience limits every wait.
	patience     = 90 * time.Second
	servers      = "127.0.0.1:7000,127.0.0.1:7100,127.0.0.1:7200"
	clientKeyHex = "ffeeddccbbaa99887766554433221100"
	keyFile      = "replica: 00112233445566778899aabbccddeeff\nclient: " + clientKeyHex + "\n"
	// buildsVariable tells a test in its namespaces where the two builds are.
	buildsVariable = "COMPAT_BUILDS"
)

// withBuilds runs a test with the last release and this tree. It is a process with its own network,
// /dev/shm and BPF file system, so it can use the default ports and leaves nothing behind.
func withBuilds(t *testing.T, test func(t *testing.T, old, now build)) {
	t.Parallel()
	if paths := filepath.SplitList(os.Getenv(buildsVariable)); len(paths) > 0 {
		if _, err := output(".", "sh", "-ec", "ip link set lo up; mount -t tmpfs tmpfs /dev/shm; mount -t bpf bpf /sys/fs/bpf"); err != nil {
			t.Fatal(err)
		}
		test(t, build{paths[0], paths[1]}, build{paths[2], paths[3]})
		return
	}
	if os.Geteuid() != 0 {
		t.Fatal("this test needs root, for namespaces and offloads")
	}
	old, now := released(t), current(t)
	cmd := exec.Command(os.Args[0], "-test.v", "-test.run=^"+strings.ReplaceAll(t.Name(), "/", "$/^")+"$")
	cmd.Env = append(os.Environ(), buildsVariable+"="+strings.Join([]string{old.source, old.anode, now.source, now.anode}, ":"))
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	out, err := cmd.CombinedOutput()
	if t.Logf("%s", out); err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
		t.Fatalf("it has not passed: %v", err)
	}
}

// cluster is three nodes with the default addresses. Each is a process of any build.
type cluster struct {
	t     *testing.T
	dir   string
	nodes [3]*launch.Process
	// mode and durability are the settings encryption and durability, or empty.
	mode, durability string
}

// newCluster writes the files of a cluster with offloads. It starts no node.
func newCluster(t *testing.T, shards int) *cluster {
	c := &cluster{t: t, dir: t.TempDir()}
	c.write("keys", keyFile)
	c.write("anode.yaml", fmt.Sprintf("cluster: 1\nshards: %d\noffload: on\nelection-timeout: 500ms\nadmin-pprof: true\nkey-file: %s\n"+
		"nodes: [{name: n0, host: 127.0.0.1, port: 7000}, {name: n1, host: 127.0.0.1, port: 7100}, {name: n2, host: 127.0.0.1, port: 7200}]\n",
		shards, c.path("keys")))
	t.Cleanup(func() {
		c.stopAll(syscall.SIGKILL)
		for i := range c.nodes {
			if log, _ := os.ReadFile(c.path(fmt.Sprintf("n%d.log", i))); t.Failed() && !strings.Contains(t.Name(), "Surface") {
				t.Logf("the log of n%d ends with:\n%s", i, log[max(0, len(log)-2500):])
			}
		}
	})
	return c
}

func (c *cluster) path(name string) string { return filepath.Join(c.dir, name) }

func (c *cluster) dataDir(i int) string { return c.path(fmt.Sprintf("n%d", i)) }

func (c *cluster) write(name, content string) string {
	c.t.Helper()
	c.must(os.WriteFile(c.path(name), []byte(content), 0o600))
	return c.path(name)
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func adminAddr(i int) string { return fmt.Sprintf("127.0.0.1:%d", 7070+i) }

// command returns a command with the variables of a client and of node n0. Arguments that begin
// with ANODE_ are more variables.
func (c *cluster) command(ctx context.Context, b build, args ...string) *exec.Cmd {
	env := []string{"PATH=" + os.Getenv("PATH"), "ANODE_SERVERS=" + servers, "ANODE_KEY_FILE=" + c.path("keys"),
		"ANODE_TIMEOUT=" + patience.String(), "ANODE_NODE=n0", "ANODE_DATA_DIR=" + c.dataDir(0)}
	if c.mode != "" {
		env = append(env, "ANODE_ENCRYPTION="+c.mode)
	}
	if c.durability != "" {
		env = append(env, "ANODE_DURABILITY="+c.durability)
	}
	for len(args) > 0 && strings.HasPrefix(args[0], "ANODE_") {
		env, args = append(env, args[0]), args[1:]
	}
	cmd := exec.CommandContext(ctx, b.anode, args...)
	cmd.Dir, cmd.Env, cmd.SysProcAttr = c.dir, env, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// try runs a command. The exit code is -1 if it has not ended by itself.
func (c *cluster) try(b build, args ...string) (out, errs string, exit int) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	defer cancel()
	var stdout, stderr strings.Builder
	cmd := c.command(ctx, b, args...)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); cmd.ProcessState == nil {
		return "", err.Error(), -1
	}
	return stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()
}

// run runs a command that must succeed, and returns its output.
func (c *cluster) run(b build, args ...string) string {
	c.t.Helper()
	out, errs, exit := c.try(b, args...)
	if exit != 0 {
		c.t.Fatalf("%s %.200q: exit code %d: %s", b.anode, args, exit, errs)
	}
	return out
}

// spawn starts a command, and appends its output to a file. The end of the test kills it.
func (c *cluster) spawn(b build, log string, args ...string) *launch.Process {
	c.t.Helper()
	f, err := os.OpenFile(c.path(log), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	c.must(err)
	defer f.Close()
	cmd := c.command(c.t.Context(), b, args...)
	cmd.Stdout, cmd.Stderr = f, f
	p, err := launch.Start(cmd, 0)
	c.must(err)
	return p
}

func (c *cluster) start(i int, b build, env ...string) {
	c.t.Helper()
	c.nodes[i] = c.spawn(b, fmt.Sprintf("n%d.log", i), append(env, fmt.Sprintf("ANODE_NODE=n%d", i), "ANODE_DATA_DIR="+c.dataDir(i),
		"ANODE_ADMIN="+adminAddr(i), "serve", "--config", "anode.yaml")...)
}

// startAll starts all nodes, and waits until they are ready.
func (c *cluster) startAll(b build) {
	c.t.Helper()
	for i := range c.nodes {
		c.start(i, b)
	}
	c.awaitReady()
}

func (c *cluster) stop(i int, signal syscall.Signal) {
	if n := c.nodes[i]; n != nil {
		if err := n.End(signal); err != nil && signal == syscall.SIGTERM {
			c.t.Errorf("n%d has not stopped in order: %v", i, err)
		}
		c.nodes[i] = nil
	}
}

func (c *cluster) stopAll(signal syscall.Signal) {
	for i := range c.nodes {
		c.stop(i, signal)
	}
}

// erase kills all nodes, and removes all that they have stored.
func (c *cluster) erase() {
	c.stopAll(syscall.SIGKILL)
	c.loseMemory()
	for i := range c.nodes {
		c.must(os.RemoveAll(c.dataDir(i)))
	}
}

// loseMemory removes what nodes keep in shared memory and in the kernel, as a reboot does.
func (c *cluster) loseMemory() {
	for _, pattern := range []string{"/dev/shm/*", "/sys/fs/bpf/anode"} {
		paths, err := filepath.Glob(pattern)
		for _, path := range paths {
			err = errors.Join(err, os.RemoveAll(path))
		}
		c.must(err)
	}
}

// await waits until a function returns no error.
func (c *cluster) await(what string, check func() error) {
	c.t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		if err := check(); err == nil {
			return
		} else if time.Now().After(deadline) {
			c.t.Fatalf("not within %v: %s: %v", patience, what, err)
		}
	}
}

// ask sends a request to the admin endpoint of a node.
func ask(i int, method, path, body string) (code int, header http.Header, answer string, err error) {
	code, header, answer, err = askBy(new(net.Dialer).DialContext, i, method, path, body)
	socket, _ := url.PathUnescape(header.Get(adminsock.PathHeader))
	if socket == "" {
		return code, header, answer, err
	}
	// The port only reads, and has named the socket for commands.
	return askBy(func(ctx context.Context, _, _ string) (net.Conn, error) { return adminsock.Dial(ctx, socket) }, i, method, path, body)
}

func askBy(dial func(ctx context.Context, network, addr string) (net.Conn, error), i int, method, path, body string) (code int, header http.Header, answer string, err error) {
	r, err := http.NewRequest(method, "http://"+adminAddr(i)+path, strings.NewReader(body))
	if err != nil {
		return 0, nil, "", err
	}
	r.Header.Set("Content-Type", "application/json")
	response, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}, Timeout: patience}).Do(r)
	if err != nil {
		return 0, nil, "", err
	}
	defer response.Body.Close()
	b, err := io.ReadAll(response.Body)
	return response.StatusCode, response.Header, string(b), err
}

// replica is a part of the status of a replica.
type replica struct {
	Status, Hash string
	Lost         bool
	Level        int `json:"feature_level"`
	Log          struct{ Base, Applied uint64 }
	Journal      struct {
		Checkpoint time.Time
		Unsynced   int64 `json:"unsynced_ns"`
	}
	Offload struct{ Offloaded uint64 }
}

// status returns the replicas of a node, and whether it is ready and has attached its offloads.
func status(i int) (replicas []replica, ready bool, err error) {
	var s struct {
		Normal   bool
		Offload  struct{ Settled bool }
		Replicas []replica
	}
	_, _, answer, err := ask(i, http.MethodGet, "/status", "")
	if err == nil {
		err = json.Unmarshal([]byte(answer), &s)
	}
	return s.Replicas, s.Normal && s.Offload.Settled, err
}

// awaitReplicas waits until a condition holds for all replicas of all nodes.
func (c *cluster) awaitReplicas(what string, holds func(r replica, ready bool) bool) {
	c.t.Helper()
	c.await(what, func() error { return allReplicas(holds) })
}

func allReplicas(holds func(r replica, ready bool) bool) error {
	for i := range 3 {
		replicas, ready, err := status(i)
		if err != nil || len(replicas) == 0 {
			return fmt.Errorf("n%d shows no replicas: %v", i, err)
		}
		for _, r := range replicas {
			if !holds(r, ready) {
				return fmt.Errorf("n%d, ready %t: %+v", i, ready, r)
			}
		}
	}
	return nil
}

func (c *cluster) awaitReady() {
	c.t.Helper()
	c.awaitReplicas("all nodes are ready", func(_ replica, ready bool) bool { return ready })
}

// open returns a client of this tree.
func (c *cluster) open() *client.Client {
	c.t.Helper()
	key, _, err := client.ReadKeyFile(c.path("keys"))
	c.must(err)
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	db, err := client.Open(ctx, client.Config{Servers: strings.Split(servers, ","), Key: key})
	c.must(err)
	c.t.Cleanup(func() { db.Close() })
	return db
}
