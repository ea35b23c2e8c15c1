package server_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/shard/server"
)

func TestABootstrapRespectsZones(t *testing.T) {
	t.Parallel()
	e := &elastic{cluster: newCluster(t, layOut(4, 1, 3), bothKeys)}
	zones := map[string]string{"n0": "a", "n1": "a", "n2": "b", "n3": "c"}
	e.adapt = func(cfg *server.Config) { cfg.Zone = zones[cfg.Name] }
	e.run("n0", "n1", "n2", "n3")
	e.eventually("the shard has a member in each zone", func() bool {
		members := e.entries().Shards[0].Members
		return slices.Contains(members, "n2") && slices.Contains(members, "n3")
	})
}

func TestZonesMoveNothingAfterARestart(t *testing.T) {
	t.Parallel()
	e := &elastic{cluster: newCluster(t, layOut(4, 1, 3), bothKeys)}
	zones := map[string]string{"n0": "d", "n1": "a", "n2": "b", "n3": "c"}
	e.adapt = func(cfg *server.Config) { cfg.Zone = zones[cfg.Name] }
	e.run("n0", "n1", "n2", "n3")
	e.awaitLevel()
	e.stop("n0")
	zones["n0"] = "a"
	e.run("n0")
	e.recovered("n0")
	if e.stop("n0"); strings.Contains(e.log.text(), "moves replicas") {
		t.Error("a restart with another zone has made a plan")
	}
}
