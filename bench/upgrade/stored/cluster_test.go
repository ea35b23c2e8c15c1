//go:build linux

package stored

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/anodekv/anode/bench/launch"
)

const (
	// patience limits every wait.
	patience  = 90 * time.Second
	clientKey = "ffeeddccbbaa99887766554433221100"
	keyFile   = "replica: 00112233445566778899aabbccddeeff\nclient: " + clientKey + "\n"
)

// cluster is some processes of one binary, at a loopback address of their own. It uses only the
// commands of that binary, so it works with every release.
type cluster struct {
	t                *testing.T
	anode, dir, host string
	nodes            []*launch.Process
	shards           int
	// env has further settings of the nodes.
	env []string
}

// newCluster writes the files of a cluster. It starts no node.
func newCluster(t *testing.T, anode string, nodes, shards int) *cluster {
	t.Helper()
	c := &cluster{t: t, anode: anode, dir: t.TempDir(), nodes: make([]*launch.Process, nodes), shards: shards}
	c.host = fmt.Sprintf("127.%d.%d.%d", 1+rand.IntN(254), rand.IntN(256), 1+rand.IntN(254))
	config := fmt.Sprintf("cluster: 1\nshards: %d\nreplicas: %d\noffload: off\nelection-timeout: 500ms\nkey-file: keys\nnodes:\n", shards, nodes)
	for i := range nodes {
		config += fmt.Sprintf("  - {name: n%d, host: %s, port: %d}\n", i, c.host, port(i))
	}
	c.write("anode.yaml", config)
	c.write("keys", keyFile)
	t.Cleanup(func() {
		c.stop(syscall.SIGKILL)
		logs, _ := filepath.Glob(c.path("*.log"))
		for _, path := range logs {
			if log, _ := os.ReadFile(path); t.Failed() {
				t.Logf("%s ends with:\n%s", filepath.Base(path), log[max(0, len(log)-2500):])
			}
		}
	})
	return c
}

func port(node int) int { return 7000 + 100*node }

func (c *cluster) adminOf(node int) string { return fmt.Sprintf("%s:%d", c.host, 7070+node) }

func (c *cluster) path(name string) string { return filepath.Join(c.dir, name) }

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) write(name, content string) {
	c.t.Helper()
	c.must(os.WriteFile(c.path(name), []byte(content), 0o600))
}

func (c *cluster) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(c.t.Context(), c.anode, args...)
	cmd.Dir, cmd.SysProcAttr = c.dir, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	cmd.Env = []string{fmt.Sprintf("ANODE_SERVERS=%s:%d", c.host, port(0)), "ANODE_KEY_FILE=keys", "ANODE_TIMEOUT=" + patience.String()}
	return cmd
}

// run runs a command that must succeed, and returns its output.
func (c *cluster) run(args ...string) string {
	c.t.Helper()
	var errs strings.Builder
	cmd := c.command(args...)
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		c.t.Fatalf("anode %.200q: %v: %s", args, err, &errs)
	}
	return string(out)
}

// spawn starts a command, and appends its output to a file.
func (c *cluster) spawn(log string, cmd *exec.Cmd) *launch.Process {
	c.t.Helper()
	f, err := os.OpenFile(c.path(log), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	c.must(err)
	defer f.Close()
	cmd.Stdout, cmd.Stderr = f, f
	p, err := launch.Start(cmd, 0)
	c.must(err)
	return p
}

// nodeFlags choose a node. A ring names its data directory, and any node removes the rings of
// directories that were deleted. By this path, a stored ring never looks like that.
func nodeFlags(node int) []string {
	name := fmt.Sprint("n", node)
	return []string{"--config", "anode.yaml", "--node", name, "--data-dir", "/proc/self/cwd/" + name}
}

func (c *cluster) startNode(i int) {
	c.t.Helper()
	cmd := c.command(append([]string{"serve", "--admin", c.adminOf(i)}, nodeFlags(i)...)...)
	cmd.Env = append(cmd.Env, c.env...)
	c.nodes[i] = c.spawn(fmt.Sprintf("n%d.log", i), cmd)
}

// start starts the first nodes, and waits until they are ready.
func (c *cluster) start(nodes int) {
	c.t.Helper()
	for i := range nodes {
		c.startNode(i)
	}
	c.awaitReady()
}

// stop sends a signal to all nodes at once, and waits for their end.
func (c *cluster) stop(signal syscall.Signal) {
	c.t.Helper()
	for _, n := range c.nodes {
		if n != nil {
			_ = n.Signal(signal) // it may have ended
		}
	}
	for i, n := range c.nodes {
		if n == nil {
			continue
		}
		if err := n.Wait(); err != nil && signal == syscall.SIGTERM {
			c.t.Errorf("n%d has not stopped in order: %v", i, err)
		}
		c.nodes[i] = nil
	}
}

// await waits until a function returns no error.
func (c *cluster) await(what string, check func() error) {
	c.t.Helper()
	deadline := time.Now().Add(patience)
	for err := check(); err != nil; err = check() {
		if time.Now().After(deadline) {
			c.t.Fatalf("not within %v: %s: %v", patience, what, err)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// replica is a part of the status of a replica.
type replica struct {
	Status string `json:"status"`
	Level  int    `json:"feature_level"`
	Log    struct {
		Base uint64 `json:"base"`
	} `json:"log"`
	Journal struct {
		Checkpoint time.Time `json:"checkpoint"`
		Unsynced   int64     `json:"unsynced_ns"`
	} `json:"journal"`
}

func (c *cluster) replicasOf(node int) ([]replica, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+c.adminOf(node)+"/status", nil)
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	var status struct {
		Replicas []replica `json:"replicas"`
	}
	err = json.NewDecoder(response.Body).Decode(&status)
	return status.Replicas, err
}

// allReplicas returns an error unless a condition holds for all replicas of the running nodes.
func (c *cluster) allReplicas(holds func(replica) bool) error {
	for i, n := range c.nodes {
		if n == nil {
			continue
		}
		replicas, err := c.replicasOf(i)
		if err != nil {
			return err
		}
		if len(replicas) == 0 {
			return fmt.Errorf("n%d shows no replicas", i)
		}
		for _, r := range replicas {
			if !holds(r) {
				return fmt.Errorf("n%d has %+v", i, r)
			}
		}
	}
	return nil
}

func (c *cluster) awaitReplicas(what string, holds func(replica) bool) {
	c.t.Helper()
	c.await(what, func() error { return c.allReplicas(holds) })
}

func (c *cluster) awaitReady() {
	c.t.Helper()
	c.awaitReplicas("the nodes are ready", func(r replica) bool { return r.Status == "normal" })
}

// tar runs tar in the cluster's directory.
func (c *cluster) tar(args ...string) {
	c.t.Helper()
	c.must(launch.Run("tar", exec.CommandContext(c.t.Context(), "tar", append([]string{"-C", c.dir}, args...)...)))
}

// copy copies files into a directory, and keeps their holes.
func (c *cluster) copy(files []string, dir string) {
	c.t.Helper()
	for _, file := range files {
		c.must(launch.Run("cp", exec.CommandContext(c.t.Context(), "cp", file, dir)))
	}
}
