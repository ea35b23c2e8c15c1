package main_test

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/anodekv/anode/cmd/anode/internal/adminclient"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/replica"
)

func TestCommitSwitchesARunningNode(t *testing.T) {
	t.Parallel()
	path, addr := oneNode(t)
	serve(t, path)
	addr = strings.Replace(addr, ":7000", ":7070", 1)
	node := adminclient.New(addr)
	await(t, "the admin endpoint answers", func() bool {
		_, err := node.Status(t.Context())
		return err == nil
	})
	for _, c := range []struct{ commit, output, want string }{
		{admin.CommitLog, "text", "node at " + addr + ": commit: log\n"},
		{admin.CommitTapir, "json", `{"admin":"` + addr + `","commit":"tapir"}` + "\n"},
	} {
		out, errs, exit := run(t, "commit", c.commit, "--admin", addr, "-o", c.output)
		if exit != 0 || out != c.want {
			t.Errorf("%s: exit code %d, %q, %q", c.commit, exit, out, errs)
		}
		if s, err := node.Status(t.Context()); err != nil || s.Commit != c.commit {
			t.Errorf("%s: the status has %q, %v", c.commit, s.Commit, err)
		}
	}
}

// mockOffloads starts the admin endpoint of a node with offloads, and returns its URL. It sends its
// name and the body of each request to switch them.
func mockOffloads(t *testing.T, name string, requests chan<- string) string {
	reply := admin.OffloadReply{Node: name, Replicas: []admin.OffloadOutcome{{Shard: 3}}}
	reply.Offload.AttachMode, reply.Offload.Device = "tc", "eth0"
	reply.Replicas[0].Offered = replica.AllOffloads
	reply.Replicas[0].Reads.Offered = true
	mux := http.NewServeMux()
	mux.HandleFunc("POST /offload", func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		requests <- name + strings.TrimSpace(string(body))
		_ = json.NewEncoder(w).Encode(reply)
	})
	node := httptest.NewServer(mux)
	t.Cleanup(node.Close)
	return node.URL
}

func TestOffloadAsksTheChosenNodes(t *testing.T) {
	t.Parallel()
	requests := make(chan string, 8)
	a, b := mockOffloads(t, "a", requests), mockOffloads(t, "b", requests)
	const state = ": offloads attached by tc to eth0\n  shard 3: none wanted, all possible\n"
	for _, c := range []struct {
		args, sent, printed string
		exit                int
	}{
		{"on --admin " + a + "," + b, `a{"offloads":"all"}b{"offloads":"all"}`, "node a" + state + "node b" + state, 0},
		{"off --only ACK,quorum --shard 0 --admin " + b, `b{"shard":0,"offloads":"ack,quorum","off":true}`, "node b" + state, 0},
		{"on -o json --admin " + a, `a{"offloads":"all"}`, `"attach_mode":"tc"`, 0},
		{"on --only fast --admin " + a, "", "anode: --only: ", 1},
	} {
		out, errs, exit := run(t, strings.Fields("offload "+c.args)...)
		sent := ""
		for len(requests) > 0 {
			sent += <-requests
		}
		if exit != c.exit || sent != c.sent || !strings.Contains(out+errs, c.printed) {
			t.Errorf("%s: sent %s, exit code %d, %q, %q", c.args, sent, exit, out, errs)
		}
	}
}
