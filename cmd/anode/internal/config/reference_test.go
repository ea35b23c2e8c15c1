package config

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/testutil/page"
)

const docs = "../../../../docs/"

// settings has the meaning of each key for docs/settings.md, by the parts of that page.
var settings = map[string][][2]string{
	"cluster": {
		{"cluster", "identifies the cluster: any number but 0, the same on all nodes"},
		{"node", "the name of this node"},
		{"nodes", "the first nodes, each with `name`, `host` and `port`. After the bootstrap, the list only gives a node its own address and the first nodes to contact"},
		{"shards", "the number of shards at the bootstrap. 0 is the length of `placement`, or else 1. [Later changes](resharding.md) need a command"},
		{"replicas", "the replicas of each shard at the bootstrap: 1, 3, 5, 7 or 9. [Later changes](membership.md#change-the-number-of-replicas) need a command"},
		{"placement", "the members of each shard at the bootstrap, its first leader first, such as `[[n1, n2, n3], [n2, n3, n1]]`. It replaces `shards` and `replicas`"},
		{"join", "the addresses of running nodes, whose cluster this node [joins](membership.md#add-a-machine). With `join`, a node never bootstraps a cluster"},
		{"address", "this node's own `host:port`. It overrides the address in `nodes`"},
		{"zone", "the rack or data centre of this node. Plans spread each shard over the [zones](membership.md#zones)"},
	},
	"data": {
		{"data-dir", "the directory for journals, checkpoints, promise files and the cluster metadata"},
		{"durability", "`sync`, `async` or `memory`: [what an acknowledged write survives](durability.md)"},
		{"loss-window", "with `async`, how far a node's disk may lag before the node stops acknowledging writes. It bounds what a power loss takes: " + between(minLossWindow, maxLossWindow)},
		{"memory-limit", "the [memory](operations.md#memory) that the node may use, at least " + spelled(size(minMemory)) + ". 0 is [the limit of its cgroup, or its share of the machine](operations.md#the-default-limit)"},
		{"watch-history", "how much of its latest changes each shard keeps for [watches](client.md#watches): " + between(size(minHistory), size(maxHistory))},
		{"stop-wait", "how long a [stopping node](operations.md#stop-a-node-or-a-cluster) waits if the stop would lose data, at most " + spelled(maxStopWait)},
		{"feature-level", "the newest feature level that the shards may use, to keep a [downgrade](upgrading.md#downgrade) possible. It is 18; 0 is the newest level that the binary knows"},
	},
	"access": {
		{"key-file", "the file with the cluster's [keys](operations.md#keys). Without it, everybody who reaches a node can read and write, so the node starts only on loopback, or with `encryption: off`"},
		{"encryption", "`off`, `on` or `required`: [whether traffic is encrypted](access.md#switch-a-cluster). The default is that of a new cluster with a `key-file`; [other nodes differ](access.md#the-default-mode)"},
		{"admin", "the address of the [HTTP endpoint](monitor.md#check-one-node) for status, probes and metrics, or `off`"},
		{"admin-pprof", "serve Go's profiles at /debug/pprof/ of the admin endpoint"},
		{"redis", "the address at which the node [serves Redis clients](install.md#serve-redis-clients), or `off`"},
		{"tls-cert", "the certificate chain of the Redis server, in PEM"},
		{"tls-key", "the private key for `tls-cert`"},
	},
	"protocol": {
		{"commit", "`tapir` allows the [fast path](operations.md#commits-in-one-round-trip) of commits, and `log` does not"},
		{"heartbeat", "the interval of a leader's heartbeats: " + between(minHeartbeat, maxElection/2) + ". A lost message delays an election or a bootstrap by as much. Keep it below `loss-window`, or kernels acknowledge no entry that follows a pause"},
		{"election-timeout", "how long followers wait for a silent leader before they elect a new one: from two heartbeats to " + spelled(maxElection) + ". Choose at least three round trips between the nodes"},
		{"lease", "the length of a leader's [read lease](operations.md#leases): at least two heartbeats, and less than `election-timeout`. 0s switches leases off"},
		{"clock-drift", "how much the clocks of two nodes may drift apart, which leases rely on: " + between(minDrift, maxDrift)},
		{"transaction-timeout", "how long the client of a prepared transaction may be silent before [transaction recovery](../ARCHITECTURE.md#if-the-client-dies) begins: " + between(minTransactionTimeout, maxTransactionTimeout)},
		{"session-timeout", "how long a client may be silent before a shard ends its [session](design/transactions.md#sessions): " + between(minSession, maxSession)},
		{"window", fmt.Sprintf("how many log entries of one shard may be in flight, at most %d", maxWindow)},
		{"batch-commands", "the most commands in one log entry. 0 is no limit"},
		{"batch-bytes", "the size of a log entry, unless its first command needs [several packets](design/network.md#udp-and-tcp). 0 is what fits into one packet"},
		{"datagram-bytes", fmt.Sprintf("the largest payload of a UDP packet, at least %d. Larger messages travel in pieces. 0 is what the path carries", minDatagramBytes)},
	},
	"offloads": {
		{"offload", "`auto` uses the [kernel offloads](kernel.md#switching) if possible, `on` does not start if it cannot attach the kernel programs, and `off` loads no programs"},
		{"native-xdp", "try [native XDP](kernel.md#native-xdp), even if that resets the link"},
		{"bpf-dir", "[the directory in a BPF file system](durability.md#the-bpf-directory) in which the kernel keeps acknowledged writes"},
	},
}

func between(least, most any) string { return "from " + spelled(least) + " to " + spelled(most) }

// spelled returns a value as a file has it: 1m, and not 1m0s.
func spelled(value any) string {
	if d, ok := value.(time.Duration); ok {
		return strings.Replace(strings.Replace(d.String(), "m0s", "m", 1), "h0m", "h", 1)
	}
	if value == nil {
		return ""
	}
	return fmt.Sprint(value)
}

// defaultOf returns the value that a node uses for a key, or "" if it has none.
func defaultOf(key string) string {
	switch key {
	case "cluster":
		return "" // 0 is refused
	case "encryption":
		f := File{KeyFile: exampleKeyFile, DataDir: "/nonexistent"}
		f.defaultEncryption()
		return f.Encryption.String()
	case "transaction-timeout", "session-timeout":
		// 0 leaves these to package leader, whose tests compare its values with the page.
		return regexp.MustCompile(`# ` + key + `: (\S+)`).FindStringSubmatch(exampleFile)[1]
	}
	return spelled(defaults()[key])
}

func TestReferenceOfSettings(t *testing.T) {
	missing := defaults()
	for name, rows := range settings {
		text := page.Head("setting", "default", "meaning")
		for _, row := range rows {
			key, value := row[0], defaultOf(row[0])
			if _, exists := missing[key]; !exists {
				t.Errorf("%s is no setting, or is described twice", key)
			}
			delete(missing, key)
			if value != "" {
				value = "`" + value + "`"
			}
			text += page.Row("`"+key+"`", value, row[1])
		}
		page.Check(t, docs+"settings.md", name, text)
	}
	for key := range missing {
		t.Errorf("%s has no meaning in the table of this test", key)
	}
}

// Each line of the example that is commented out shows the default. The files in deploy are made
// from the example.
func TestExampleAgreesWithTheReference(t *testing.T) {
	file, err := Example([]string{"h1", "h2", "h3"}, 4)
	if err != nil {
		t.Fatal(err)
	}
	lines := regexp.MustCompile(`(?m)^# ([a-z-]+): (\S+)`).FindAllStringSubmatch(file, -1)
	if len(lines) < 20 {
		t.Fatalf("the example shows only %d defaults", len(lines))
	}
	for _, line := range lines {
		key, value := line[1], strings.Trim(line[2], `"[]`)
		if d, err := time.ParseDuration(value); err == nil && value != "0" {
			value = spelled(d)
		}
		if want := defaultOf(key); value != want && key != "placement" {
			t.Errorf("the example shows %s: %s, and the default is %s", key, value, want)
		}
	}
}

// The pages that repeat a default in their text follow the code.
func TestPagesShowTheDefaults(t *testing.T) {
	for _, c := range []struct{ page, key, text string }{
		{"access.md", "encryption", "| bootstraps a new cluster | `%s` |"},
		{"durability.md", "durability", "the default, `durability: %s`"},
		{"operations.md", "durability", "`durability: %s`, the default"},
	} {
		text, err := os.ReadFile(docs + c.page)
		if err != nil {
			t.Fatal(err)
		}
		want := fmt.Sprintf(c.text, defaultOf(c.key))
		if !strings.Contains(strings.Join(strings.Fields(string(text)), " "), want) {
			t.Errorf("%s lacks the default of %s: %q", c.page, c.key, want)
		}
	}
}
