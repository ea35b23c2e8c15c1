package main_test

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// A node that knows of its cluster waits without its volume, and goes on when that is back.
func TestAFoundedClusterWaitsForItsVolumes(t *testing.T) {
	t.Parallel()
	path, _ := oneNode(t)
	data := filepath.Join(filepath.Dir(path), "data")
	node := serve(t, path, "--offload", "off")
	if _, errs, exit := run(t, "put", "k", "v", "--config", path); exit != 0 {
		t.Fatal(errs)
	}
	succeeds(t, node.End(syscall.SIGTERM))
	succeeds(t, os.WriteFile(strings.TrimSuffix(path, ".yaml")+".founded", nil, 0o600), os.Rename(data, data+".away"))

	node = serve(t, path, "--offload", "off")
	if out, errs, _ := run(t, "health", "--config", path); !strings.Contains(errs, "the cluster was founded before") {
		t.Errorf("health says: %s%s\n%s", out, errs, node.Log())
	}
	succeeds(t, node.End(syscall.SIGTERM), os.RemoveAll(data), os.Rename(data+".away", data))

	serve(t, path, "--offload", "off")
	if out, errs, _ := run(t, "get", "k", "--config", path); out != "v\n" {
		t.Errorf("the key has %q: %s", out, errs)
	}
}

// A node that is run by hand with /etc/anode/anode.yaml founds one cluster, and another one only
// after the step of the manual.
func TestSlowAHostFoundsOneCluster(t *testing.T) {
	t.Parallel()
	const script = `
		ip link set lo up
		mount -t tmpfs tmpfs /etc
		mkdir /etc/anode
		echo '{cluster: 1, node: a, data-dir: data, offload: "off", nodes: [{name: a, host: 127.0.0.1, port: 7000}], replicas: 1}' >/etc/anode/anode.yaml
		await() { until "$@"; do ((SECONDS < 60)) || exit 1; sleep 0.05; done; }
		start_empty() { rm -rf data; "$0" serve --config /etc/anode/anode.yaml & }
		waits() { "$0" health 2>&1 | grep 'the cluster was founded before'; }
		start_empty; await "$0" health; await test -e /etc/anode/anode.founded; kill $!; wait
		start_empty; await waits; kill $!; wait
		rm /etc/anode/anode.founded
		start_empty; await "$0" health`
	if out, exit := inNamespaces(t, "-ec", script, binary); exit != 0 {
		t.Errorf("exit code %d:\n%s", exit, out)
	}
}
