package config

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/anodekv/anode/shard/admin"
)

const (
	exampleBase = 7000
	// defaultAdminPort is the port of [admin.DefaultAddr].
	defaultAdminPort = 7070
	// exampleStep separates the ports of nodes on one host. It grows with the number of shards.
	exampleStep = 100
)

// Example returns a configuration file for one node on each of the hosts. Optional settings are
// comments that show the default.
func Example(hosts []string, shards int) (string, error) {
	var m mistakes
	if len(hosts) == 0 {
		m.add("no hosts: name at least one")
	}
	inside(&m, "shards", shards, 1, MaxShards)
	hosts = slices.Clone(hosts)
	for i, host := range hosts {
		var err error
		if hosts[i], err = nodeHost(host); err != nil {
			m.add("host %q: must be a name or an IP address, without a port: %w", host, err)
		}
	}
	m.join(oneFamily(hosts))
	if last := exampleBase + len(hosts)*step(shards); last > maxPort {
		m.add("%d nodes with %d shards would use ports up to %d: choose fewer", len(hosts), shards, last)
	}
	if err := m.err(); err != nil {
		return "", err
	}
	var nodes []string
	seen, adminTaken := map[string]int{}, false
	for i, host := range hosts {
		port := exampleBase + seen[sameHost(host)]*step(shards)
		seen[sameHost(host)]++
		if sameHost(host) == loopback && port == exampleBase && port+shards >= defaultAdminPort {
			adminTaken = true
		}
		if strings.Contains(host, ":") {
			host = strconv.Quote(host)
		}
		nodes = append(nodes, fmt.Sprintf("  - {name: n%d, host: %s, port: %d}", i+1, host, port))
	}
	file := exampleTemplate()
	if adminTaken {
		file = strings.Replace(file, "# admin: "+admin.DefaultAddr, fmt.Sprintf("admin: %s:%d", loopback, exampleBase-1), 1)
	}
	return strings.NewReplacer(
		"{replicas}", strconv.Itoa(exampleReplicas(len(hosts))), "{shards}", strconv.Itoa(shards), "{nodes}", strings.Join(nodes, "\n"),
	).Replace(file), nil
}

// exampleTemplate returns the example file with the placeholders {replicas}, {shards} and {nodes}.
func exampleTemplate() string {
	var file strings.Builder
	file.WriteString(exampleHead)
	for i := range settings {
		file.WriteString(settings[i].expand(settings[i].example) + "\n")
	}
	return file.String()
}

// FewestShards returns how many shards give each host of an [Example] a replica.
func FewestShards(hosts int) int {
	replicas := exampleReplicas(hosts)
	return max(1, (hosts+replicas-1)/replicas)
}

// exampleReplicas returns the replicas of each shard in an [Example] for so many hosts.
func exampleReplicas(hosts int) int {
	if hosts < 3 {
		return 1
	}
	return 3
}

// JSON returns the settings of a file as one line of JSON. A node can read that as well.
func JSON(file string) (string, error) {
	var document yaml.Node
	if err := yaml.Unmarshal([]byte(file), &document); err != nil {
		return "", err
	}
	if err := checkShape(&document); err != nil {
		return "", err
	}
	var settings map[string]any
	if err := document.Decode(&settings); err != nil {
		return "", err
	}
	b, err := json.Marshal(settings)
	return string(b) + "\n", err
}

// step returns the distance between the ports of two nodes on one host. A node uses one port, and
// one for each shard.
func step(shards int) int { return (shards/exampleStep + 1) * exampleStep }

const exampleHead = `# Configuration of an anode cluster. Use the same file on all nodes, and set the
# name of each node in ANODE_NODE or with --node. Other settings can be overridden
# as well: ANODE_DATA_DIR overrides data-dir. Check the file with: anode config check

`
