package main

import (
	"io"
	"net/http"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/anodekv/anode/bench/launch"
)

// anode is measured with the offload ack, whether or not the machine has mounted a BPF file system.
func TestKernelsAcknowledgeInAMeasurement(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("the offloads need root")
	}
	s := started(t, launch.Cluster{Shards: 1, Admin: true, Durability: "async"})
	acknowledged := regexp.MustCompile(`(?m)^anode_offload_commands_total\{by="kernel".*\} [1-9]`)
	for until := time.Now().Add(time.Minute); time.Now().Before(until); {
		measure(t, loadOf("put", 100*time.Millisecond), s, 4)
		for node := range launch.Nodes {
			if acknowledged.Match(metricsOf(t, s.AdminOf(node))) {
				return
			}
		}
	}
	t.Error("no kernel has acknowledged a command")
}

func metricsOf(t *testing.T, admin string) []byte {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+admin+"/metrics", nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return text
}
