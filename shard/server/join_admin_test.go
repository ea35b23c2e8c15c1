package server_test

import (
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/topology"
)

func TestANodeThatCannotJoinSaysWhy(t *testing.T) {
	t.Parallel()
	e := newElastic(t, 1, 1, server.Memory)
	cfg := e.config("n1")
	cfg.Topology, cfg.Address, cfg.Join = topology.Topology{}, e.address("n1"), []string{e.address("n0")}
	cfg.Admin.Addr = net.JoinHostPort(e.topology.Nodes[0].Host, "12170")
	ended := make(chan struct{})
	t.Cleanup(func() { <-ended })
	go func() {
		defer close(ended)
		n, err := server.Start(t.Context(), cfg)
		if err != nil {
			t.Error(err)
			return
		}
		<-t.Context().Done()
		n.Stop()
	}()
	web := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	await := func(path string, code int, text string) {
		e.eventually(path+" says "+text, func() bool {
			request, _ := http.NewRequestWithContext(within(t, patience), http.MethodGet, "http://"+cfg.Admin.Addr+path, nil)
			answer, err := web.Do(request)
			if err != nil {
				return false
			}
			defer answer.Body.Close()
			body, _ := io.ReadAll(answer.Body)
			return answer.StatusCode == code && strings.Contains(string(body), text)
		})
	}
	for _, path := range []string{"/readyz", "/status", "/metrics", "/losses"} {
		await(path, http.StatusServiceUnavailable, "no node answers at "+e.address("n0"))
	}
	await("/livez", http.StatusOK, "ok")
	e.run("n0")
	await("/readyz", http.StatusOK, "ok")
}
