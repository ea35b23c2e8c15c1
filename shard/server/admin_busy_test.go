package server

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/topology"
)

// lonely configures a node of two shards of one replica each, in memory.
func lonely() Config {
	top := topology.Topology{Cluster: 1, Map: topology.NewMap(2),
		Nodes: []topology.Node{{Name: "a", Host: fmt.Sprintf("127.%d.%d.1", 1+rand.IntN(254), rand.IntN(256)), Port: 12800}}}
	top.Groups = topology.Place(top.Nodes, 2, 1)
	return Config{
		Topology: top, Name: "a", Disks: func(topology.ReplicaRef) replica.Disk { return &replica.MemoryDisk{} }, Admin: admin.Config{Addr: "127.0.0.1:0"},
	}
}

func startLonely(t *testing.T) *Node {
	t.Helper()
	n, err := Start(context.Background(), lonely())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Stop)
	return n
}

func (n *Node) ask(t *testing.T, path string) (code int, body string) {
	t.Helper()
	r, err := http.Get("http://" + n.AdminAddr() + path)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	b, err := io.ReadAll(r.Body)
	if err != nil {
		t.Fatal(err)
	}
	return r.StatusCode, string(b)
}

// A replica that hangs makes the node fail its health checks within a bounded time. The other
// replicas are still reported.
func TestALoopThatHangs(t *testing.T) {
	t.Parallel()
	n := startLonely(t)
	hangs, release := make(chan struct{}), make(chan struct{})
	done := make(chan error)
	go func() {
		done <- n.hosted.all()[0].do(context.Background(), func(*replica.Replica) { close(hangs); <-release })
	}()
	<-hangs
	defer func() {
		close(release)
		if err := <-done; err != nil {
			t.Error(err)
		}
	}()
	began := time.Now()
	for _, path := range []string{"/livez", "/readyz"} {
		code, body := n.ask(t, path)
		var h admin.Health
		if err := json.Unmarshal([]byte(body), &h); err != nil || code != http.StatusServiceUnavailable || h.OK {
			t.Fatalf("%s: %d %s", path, code, body)
		}
		if len(h.Problems) == 0 || *h.Problems[0].Shard != 0 || !strings.Contains(h.Problems[0].Text, "deadline") {
			t.Errorf("%s: %+v", path, h.Problems)
		}
	}
	var s admin.NodeStatus
	if _, body := n.ask(t, "/status"); json.Unmarshal([]byte(body), &s) != nil || s.Normal || s.Replicas[0].Error == "" || s.Replicas[1].Error != "" || s.Replicas[1].Incarnation != 1 {
		t.Error(body)
	}
	_, metrics := n.ask(t, "/metrics")
	if !strings.Contains(metrics, `anode_replica_up{shard="0"} 0`) || !strings.Contains(metrics, `anode_replica_up{shard="1"} 1`) || strings.Contains(metrics, `anode_view{shard="0"}`) {
		t.Error(metrics)
	}
	if took := time.Since(began); took > 4*admin.LookTime+time.Minute {
		t.Errorf("four questions took %v", took)
	}
}
