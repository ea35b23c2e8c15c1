//go:build kernels && linux

package kernels

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/shard/admin"
)

// The nodes; n3 is in the guest.
const n1, n2, n3 = 1, 2, 3

// The shards, by the role of the guest.
const followed, led = 0, 1

const (
	clientKey = "the client's key"
	// value is what the test writes. The trunk looks for it in frames.
	value  = "a value that nobody on the way may read"
	config = `cluster: %d
key-file: keys
encryption: off
memory-limit: 512MiB
durability: async
offload: auto
commit: log
heartbeat: 200ms
election-timeout: 1m
loss-window: 1m
placement: [[n1, n2, n3], [n3, n1, n2]]
nodes: [{name: n1, host: "%s", port: 7000}, {name: n2, host: "%s", port: 7000}, {name: n3, host: "%s", port: 7000}]
`
)

// cluster is n1 and n2 in their namespaces, n3 in the guest, and a client.
type cluster struct {
	t     *testing.T
	guest *guest
	db    *client.Client
	// settings are variables for n3. device and mode are what its status must show.
	settings, device, mode string
	puts                   int
}

// start starts a new cluster. The guest has the address of a host, on c.device.
func (c *cluster) start(program string, address func(host int) string, host int) {
	t, dir := c.t, c.t.TempDir()
	c.guest.sh(t, "rm -rf /tmp/node /dev/shm/* /sys/fs/bpf/anode", "mkdir /tmp/node")
	for name, text := range map[string]string{
		"keys":       fmt.Sprintf("client: %x\nreplica: %x\n", clientKey, "the replicas key"),
		"anode.yaml": fmt.Sprintf(config, host, address(n1), address(n2), address(host)),
	} {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		c.guest.sh(t, "umask 077", "cat >/tmp/node/"+name+" <<'END'\n"+text+"END")
	}
	c.startGuestNode()
	t.Cleanup(func() {
		c.guest.sh(t, "kill -CONT $(cat /tmp/node/pid) || true")
		c.endGuestNode("TERM")
	})
	defer t.Cleanup(func() { // it is added last, so it runs before any node ends
		if t.Failed() {
			c.describe(dir)
		}
	})
	// Nobody may send to n3 while it attaches. With Linux 6.1, virtio then passes on the datagrams
	// in its ring with unfinished checksums, which the tests would blame on the programs.
	c.awaitAttached()
	for _, node := range []int{n1, n2} {
		name := fmt.Sprint("n", node)
		log, err := os.Create(filepath.Join(dir, name+".log"))
		must(t, err)
		cmd := exec.Command("nsenter", "--net=/run/netns/"+name, program, "serve", "--config", "anode.yaml", "--node", name,
			"--data-dir", name, "--admin", adminAddress(node))
		cmd.Dir, cmd.Stderr, cmd.Env = dir, log, []string{"ANODE_BPF_DIR=/sys/fs/bpf/" + name}
		must(t, cmd.Start())
		t.Cleanup(func() { _, _, _ = cmd.Process.Kill(), cmd.Wait(), log.Close() })
	}
	c.awaitReady()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var err error
	c.db, err = client.Open(ctx, client.Config{Servers: []string{net.JoinHostPort(address(n1), "7000")}, Key: []byte(clientKey)})
	must(t, err)
	t.Cleanup(func() { c.db.Close() })
}

// describe logs what helps to understand a failure.
func (c *cluster) describe(dir string) {
	for _, node := range []int{n1, n2, n3} {
		s, err := status(node)
		c.t.Logf("n%d: %v; %v; problems: %+v", node, err, &s.Offload, s.Problems)
		for _, r := range s.Replicas {
			c.t.Logf("n%d, shard %d: %s, leader %s, %+v, %+v", node, r.Shard, r.Status, r.Leader, r.Log, r.Offload)
		}
	}
	log, _ := c.guest.try("tail -n 40 /tmp/node/log; ip -brief address; ip neighbour; dmesg | tail")
	c.t.Logf("\n%s\n==> n3 <==\n%s", run(c.t, "sh", "-c", "tail -n 20 "+dir+"/*.log || true"), log)
}

func (c *cluster) startGuestNode() {
	c.guest.sh(c.t, "cd /tmp/node", c.settings+" anode serve --config anode.yaml --node n3 --data-dir n3 --admin "+adminAddress(n3)+" >>log 2>&1 &",
		"echo $! >pid")
}

// endGuestNode sends a signal to n3, and waits until it has ended.
func (c *cluster) endGuestNode(signal string) {
	c.guest.sh(c.t, "pid=$(cat /tmp/node/pid)", "kill -"+signal+" $pid || true", "while [ -e /proc/$pid ]; do sleep 0.2; done")
}

// pause stops the process of n3 until the result is called. Its kernel programs keep running.
func (c *cluster) pause() (resume func()) {
	c.guest.sh(c.t, "pid=$(cat /tmp/node/pid)", "kill -STOP $pid", "while grep -h ^State: /proc/$pid/task/*/status | grep -qv stopped; do sleep 0.2; done")
	return func() { c.guest.sh(c.t, "kill -CONT $(cat /tmp/node/pid)") }
}

// unplug takes n2 from the bridge until the result is called. Its link stays up.
func (c *cluster) unplug() (plug func()) {
	plug = func() { ip(c.t, "", "link set n2 master bridge0") }
	c.t.Cleanup(plug)
	ip(c.t, "", "link set n2 nomaster")
	return plug
}

func adminAddress(node int) string {
	if node == n3 {
		return controlGuest + ":7070"
	}
	return ipv4(node) + ":7070"
}

func status(node int) (s admin.NodeStatus, err error) {
	response, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Minute}).Get("http://" + adminAddress(node) + "/status")
	if err != nil {
		return s, err
	}
	defer response.Body.Close()
	return s, json.NewDecoder(response.Body).Decode(&s)
}

// replica returns the status of a node's replica. A slow one may not answer at once.
func (c *cluster) replica(node, shard int) admin.ReplicaStatus {
	c.t.Helper()
	for began := time.Now(); ; time.Sleep(time.Second) {
		s, err := status(node)
		if err == nil && len(s.Replicas) > shard && s.Replicas[shard].Error == "" {
			return s.Replicas[shard]
		}
		if time.Since(began) > patience {
			c.t.Fatalf("no status of shard %d at n%d: %v, %+v", shard, node, err, s.Replicas)
		}
	}
}

// awaitAttached waits until n3 has attached its programs in the expected way.
func (c *cluster) awaitAttached() {
	c.t.Helper()
	await(c.t, "the programs are attached to "+c.device+" by "+c.mode, func() error {
		s, err := status(n3)
		if err != nil {
			if _, err := c.guest.try("kill -0 $(cat /tmp/node/pid)"); err != nil {
				c.t.Fatalf("n3 has ended: %v", err)
			}
			return err
		}
		if o := s.Offload; o.Device != c.device || o.AttachMode != c.mode || o.NoAck+o.NoBroadcast != "" {
			if o.Settled && o.AttachMode != "" && o.AttachMode != c.mode {
				c.t.Fatalf("attached in another way than by %s: %v", c.mode, &o)
			}
			return fmt.Errorf("%+v", o)
		}
		return nil
	})
}

// awaitDetached waits until n3 works without offloads, and gives one of some reasons.
func (c *cluster) awaitDetached(reasons ...string) {
	c.t.Helper()
	await(c.t, "n3 reports that it has no offloads", func() error {
		s, err := status(n3)
		given := func(reason string) bool { return strings.Contains(s.Offload.Why, reason) }
		if err != nil || s.Offload.AttachMode != "" || !slices.ContainsFunc(reasons, given) {
			return fmt.Errorf("%v, %+v", err, s.Offload)
		}
		c.t.Log(s.Offload.Why)
		return nil
	})
}

func (c *cluster) awaitReady() {
	c.t.Helper()
	await(c.t, "all nodes are ready", func() error {
		for _, node := range []int{n1, n2, n3} {
			if s, err := status(node); err != nil || !s.Normal || s.Offload.AttachMode == "" {
				return fmt.Errorf("n%d: %v, %+v, %v", node, err, s.Problems, &s.Offload)
			}
		}
		return nil
	})
}

// put writes a new key of a shard.
func (c *cluster) put(shard int, within time.Duration) (key string, err error) {
	for ; key == "" || c.db.ShardOf(key) != uint32(shard); c.puts++ {
		key = fmt.Sprint("key", c.puts)
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), within)
	defer cancel()
	return key, c.db.Put(ctx, key, []byte(value))
}

// burst is the number of writes by which a test sees that something works.
const burst = 20

// commit writes a burst of keys, one after the other, and reads the last one.
func (c *cluster) commit(shard int, within time.Duration) (err error) {
	var key string
	for range burst {
		if key, err = c.put(shard, within); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), within)
	defer cancel()
	got, err := c.db.Get(ctx, key)
	if err == nil && string(got) != value {
		c.t.Fatalf("%s is %q", key, got)
	}
	return err
}

// counts are the packets of a replica, by what the kernel programs did with them.
type counts map[string]uint64

func (c *cluster) counts(node, shard int) counts { return c.replica(node, shard).Offload.Reasons }

// since returns what was counted after earlier.
func (now counts) since(earlier counts) counts {
	grown := counts{}
	for reason, n := range now {
		if n > earlier[reason] {
			grown[reason] = n - earlier[reason]
		}
	}
	return grown
}

// damaged reports whether the programs have seen a packet that no healthy node sends.
func (now counts) damaged() bool {
	return now["malformed"]+now["wrong_mac"]+now["wrong_source"]+now["wrong_destination"]+now["unreadable"] > 0
}
