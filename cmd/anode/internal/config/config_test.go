package config

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/server"
)

const (
	replicaHex = "00112233445566778899aabbccddeeff"
	clientHex  = "ffeeddccbbaa99887766554433221100"
	goodKeys   = "# keys of the cluster\nreplica: " + replicaHex + "\n\nclient: " + clientHex + "\n"
	good       = `cluster: 1
node: a
data-dir: /var/lib/anode
shards: 4
nodes:
  - {name: a, host: 10.0.0.1, port: 7000}
  - {name: b, host: 10.0.0.2, port: 7000}
  - {name: c, host: 10.0.0.3, port: 7000}
`
)

func write(t testing.TB, name, content string) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func load(t *testing.T, content string) (server.Config, error) {
	t.Helper()
	return loadServer(write(t, "anode.yaml", content), nil)
}

func TestLoad(t *testing.T) {
	c, err := load(t, good+"heartbeat: 20ms\nelection-timeout: 1s\nlease: 800ms\nclock-drift: 0.05%\nwindow: 8\nbatch-commands: 7\nbatch-bytes: 1000\ndatagram-bytes: 1400\n"+
		"transaction-timeout: 300ms\nsession-timeout: 5m\nkey-file: "+write(t, "keys", goodKeys))
	if err != nil {
		t.Fatal(err)
	}
	if c.Name != "a" || c.DataDir != "/var/lib/anode" || c.Topology.Cluster != 1 || len(c.Topology.Groups) != 4 || len(c.Topology.Nodes) != 3 {
		t.Errorf("%+v", c)
	}
	if c.Timing.Heartbeat != 20*wire.Millisecond || c.Timing.Election != wire.Second || c.Timing.Lease != 800*wire.Millisecond || c.Timing.DriftPPM != 500 || c.Limits.Window != 8 || c.Limits.BatchBytes != 1000 || c.Limits.BatchCommands != 7 ||
		c.DatagramBytes != 1400 || c.RecoverAfter != 300*time.Millisecond || c.SessionTimeout != 5*time.Minute {
		t.Errorf("%+v", c)
	}
	if c.Keys.Replica.Zero() || c.Keys.Client.Zero() || c.Keys.Replica == c.Keys.Client {
		t.Error("the keys were not read")
	}
}

func TestDefaults(t *testing.T) {
	c, err := load(t, strings.Replace(good, "shards: 4\n", "", 1))
	if err != nil {
		t.Fatal(err)
	}
	if len(c.Topology.Groups) != 1 || c.Topology.Replicas(0) != 3 || c.Limits.BatchBytes != 0 || c.Limits.Window == 0 || c.Timing.Heartbeat == 0 || c.Timing.Lease != 0 || c.Timing.DriftPPM == 0 {
		t.Errorf("%+v", c)
	}
	if !c.Keys.Open() {
		t.Error("keys from nowhere")
	}
}

func TestListedMembersOverrideThePlacement(t *testing.T) {
	c, err := load(t, strings.Replace(good, "shards: 4\n", "placement: [[c, a, b], [b]]\n", 1))
	if err != nil {
		t.Fatal(err)
	}
	if len(c.Topology.Groups) != 2 || c.Topology.Groups[0].Members[0] != "c" || c.Topology.Map.Shards != 2 || c.Topology.Replicas(1) != 1 {
		t.Errorf("%+v", c.Topology)
	}
}

// The environment goes before the file, so that one file serves all nodes.
func TestEnvironment(t *testing.T) {
	t.Setenv("ANODE_NODE", "b")
	t.Setenv("ANODE_DATA_DIR", "/elsewhere")
	t.Setenv("ANODE_SHARDS", "2")
	t.Setenv("ANODE_ELECTION_TIMEOUT", "750ms")
	t.Setenv("ANODE_KEY_FILE", write(t, "keys", goodKeys))
	t.Setenv("ANODE_PORT", "tcp://10.1.2.3:7000") // as a container runtime sets it for a service named anode
	t.Setenv("ANODE_WINDOW", "")                  // set to nothing is not set
	c, err := load(t, good)
	if err != nil {
		t.Fatal(err)
	}
	if c.Name != "b" || c.DataDir != "/elsewhere" || len(c.Topology.Groups) != 2 || c.Timing.Election != 750*wire.Millisecond || c.Keys.Open() {
		t.Errorf("%+v", c)
	}
	t.Setenv("ANODE_SHARDS", "some")
	if _, err := load(t, good); err == nil || !strings.Contains(err.Error(), "'shards' is some") {
		t.Errorf("%v", err)
	}
}

// The file that docs/install.md shows is loaded as it stands there, but for the place of the keys.
func TestFileOfTheManual(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/install.md")
	if err != nil {
		t.Fatal(err)
	}
	_, block, found := strings.Cut(string(page), "```yaml\n")
	block, _, closed := strings.Cut(block, "```")
	if !found || !closed {
		t.Fatal("the page shows no file")
	}
	const keyFile = "/etc/anode/keys"
	if !strings.Contains(block, keyFile) {
		t.Errorf("the page's file names no %s", keyFile)
	}
	c, err := load(t, strings.ReplaceAll(block, keyFile, write(t, "keys", goodKeys)))
	if err != nil {
		t.Fatal(err)
	}
	if len(c.Topology.Nodes) != 3 || len(c.Topology.Groups) != 4 || c.Keys.Open() || c.Name != "a" {
		t.Errorf("%+v", c)
	}
}

// Every mistake is reported in a sentence that names the key, what is there, and what to do.
func TestMistakes(t *testing.T) {
	set := func(key, value string) string { return good + key + ": " + value + "\n" }
	instead := func(old, other string) string {
		if !strings.Contains(good, old) {
			t.Fatalf("%q is not there to be replaced", old)
		}
		return strings.Replace(good, old, other, 1)
	}
	for name, c := range map[string]struct{ file, want string }{
		"misspelt key":        {set("heartbeet", "10ms"), `unknown key "heartbeet": do you mean "heartbeat"?`},
		"underscore":          {set("data_dir", "/x"), `unknown key "data_dir": do you mean "data-dir"?`},
		"foreign key":         {set("colour", "red"), `unknown key "colour": the keys are address, admin, admin-pprof, batch-bytes, batch-commands, bpf-dir, clock-drift`},
		"nested key":          {set("timing", "{heartbeat: 1ms}"), `unknown key "timing"`},
		"misspelt key below":  {instead("port: 7000}\n  - {name: b", "prot: 7000}\n  - {name: b"), `unknown key of node number 1 "prot": do you mean "port"?`},
		"no cluster":          {instead("cluster: 1\n", ""), "cluster is not set: choose any number but 0"},
		"negative cluster":    {instead("cluster: 1\n", "cluster: -1\n"), "'cluster' is -1: write a whole number"},
		"no node":             {instead("node: a\n", ""), "node is not set: name this node, here or in ANODE_NODE"},
		"another node":        {instead("node: a\n", "node: d\n"), `node "d" is not among the nodes: a, b, c`},
		"no directory":        {instead("data-dir: /var/lib/anode\n", ""), "data-dir is not set"},
		"no nodes":            {"cluster: 1\nnode: a\ndata-dir: /x\n", "nodes is empty: list all nodes"},
		"nodes are a name":    {"nodes: a\n", "'nodes' is a: write a list"},
		"a node is a name":    {"nodes: [a]\n", "'nodes[0]' expected a map"},
		"groups are flat":     {set("placement", "[a, b, c]"), "'placement[0]' is a: write a list"},
		"too many replicas":   {set("replicas", "5"), "replicas is 5 and there are 3 nodes: list more nodes, or set fewer replicas"},
		"even replicas":       {set("replicas", "2"), "replicas is 2: choose an odd number up to 9"},
		"no replicas":         {set("replicas", "0"), "replicas is 0"},
		"half a shard":        {instead("shards: 4", "shards: 0.5"), "'shards' is 0.5: write a whole number"},
		"true shards":         {instead("shards: 4", "shards: true"), "'shards' is true"},
		"a billion shards":    {instead("shards: 4", "shards: 1000000000"), "shards is 1000000000: must be between 1 and 4096"},
		"groups and shards":   {set("placement", "[[a, b, c]]"), "shards is 4 and placement lists 1: remove shards"},
		"group of strangers":  {strings.Replace(good, "shards: 4", "placement: [[a, b, x]]", 1), `shard 0 is placed on "x", which is not a node of the cluster`},
		"group of two":        {strings.Replace(good, "shards: 4", "placement: [[a, b]]", 1), "use an odd number"},
		"port beyond all":     {instead("10.0.0.2, port: 7000", "10.0.0.2, port: 70000"), `port of node "b" is 70000: must be between 1 and 65535`},
		"no port":             {instead("10.0.0.2, port: 7000", "10.0.0.2"), `port of node "b" is 0`},
		"ports run out":       {instead("10.0.0.2, port: 7000", "10.0.0.2, port: 65533"), `shard 2 on node "b" would listen at port 65536, beyond 65535: lower the base port`},
		"ports overlap":       {instead("10.0.0.2, port: 7000", "10.0.0.1, port: 7002"), "move their base ports further apart"},
		"names twice":         {instead("name: b", "name: a"), `two nodes are named "a"`},
		"no host":             {instead("host: 10.0.0.2, ", ""), `node "b" has no host`},
		"no duration":         {set("heartbeat", "soon"), "'heartbeat' is soon: write a number and a unit, such as 150ms"},
		"duration of nothing": {set("heartbeat", "10"), "'heartbeat' is 10: write a number and a unit"},
		"negative duration":   {set("heartbeat", "-10ms"), "heartbeat is -10ms: must be between 2ms and 30s"},
		"hectic heartbeat":    {set("heartbeat", "10us"), "heartbeat is 10µs: must be between 2ms and 30s"},
		"hasty election":      {set("election-timeout", "15ms"), "election-timeout is 15ms: must be between 20ms and 1m0s"},
		"late election":       {set("election-timeout", "2h"), "election-timeout is 2h0m0s: must be between 20ms and 1m0s"},
		"short lease":         {set("lease", "19ms"), "lease is 19ms: choose at least 20ms, two heartbeats, and less than 100ms, the election timeout; or 0"},
		"long lease":          {set("lease", "100ms"), "lease is 100ms: choose at least 20ms"},
		"negative lease":      {set("lease", "-50ms"), "lease is -50ms"},
		"perfect clocks":      {set("clock-drift", "0ppm"), "clock-drift is 0ppm: must be between 1ppm and 100000ppm"},
		"broken clocks":       {set("clock-drift", "11%"), "clock-drift is 110000ppm: must be between"},
		"drift of nothing":    {set("clock-drift", "2000"), "'clock-drift' is 2000: write whole parts per million, such as 2000ppm, or percent, such as 0.2%"},
		"part of a part":      {set("clock-drift", "0.5ppm"), "'clock-drift' is 0.5ppm: write whole parts"},
		"drift from anywhere": {set("clock-drift", "NaN%"), "'clock-drift' is NaN%"},
		"short timeout":       {set("transaction-timeout", "1ms"), "transaction-timeout is 1ms: must be between 10ms and 1m0s"},
		"a later level":       {set("feature-level", "99"), fmt.Sprintf("feature-level is 99: must be between 18 and %d", feature.Newest)},
		"the first level":     {set("feature-level", "1"), "feature-level is 1, and shards serve only from level 18 on: remove the line"},
		"an earlier level":    {set("feature-level", "17"), "feature-level is 17, and shards serve only from level 18 on: remove the line"},
		"short session":       {set("session-timeout", "1s"), "session-timeout is 1s: must be between 1m0s and 24h0m0s"},
		"no window":           {set("window", "0"), "window is 0: must be between 1 and 4096"},
		"small batch":         {set("batch-bytes", "10"), "batch-bytes is 10: must be between 256 and 65443"},
		"large batch":         {set("batch-bytes", "65444"), "batch-bytes is 65444"},
		"small datagram":      {set("datagram-bytes", "500"), "datagram-bytes is 500: must be between 576 and 65507"},
		"admin by port":       {set("admin", "7070"), `admin is "7070": write host:port, as in 127.0.0.1:7070, or off`},
		"admin anywhere":      {set("admin", "127.0.0.1:0"), `admin is "127.0.0.1:0"`},
		"admin by name":       {set("admin", "127.0.0.1:http"), `admin is "127.0.0.1:http"`},
		"admin is true":       {set("admin", "true"), `admin is "true": write host:port`},
		"pprof of nothing":    {set("admin", `""`) + "admin-pprof: true\n", "admin-pprof needs the admin endpoint"},
		"pprof perhaps":       {set("admin-pprof", "perhaps"), "'admin-pprof' is perhaps: write true or false"},
		"pprof by number":     {set("admin-pprof", "2"), "'admin-pprof' is 2: write true or false"},
		"batch over datagram": {set("datagram-bytes", "1400\nbatch-bytes: 1400"), "batch-bytes is 1400: a datagram of 1400 has room for 1336"},
		"key file is away":    {set("key-file", "/no/such/keys"), "key file: open /no/such/keys"},
		"no yaml":             {"nodes: [\n", "yaml: line 1"},
		"a list":              {"- a\n", "cannot unmarshal"},
		"key twice":           {set("cluster", "2"), `mapping key "cluster" already defined`},
	} {
		_, err := load(t, c.file)
		if err == nil {
			t.Errorf("%s: accepted", name)
			continue
		}
		if !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s:\n got %v\nwant %s", name, err, c.want)
		}
		if lines := strings.Count(err.Error(), "\n"); lines > 0 && strings.Contains(c.file, good) && !strings.Contains(err.Error(), "yaml") {
			t.Errorf("%s: one mistake takes %d lines:\n%v", name, lines+1, err)
		}
	}
}

func TestAllMistakesAreToldAtOnce(t *testing.T) {
	_, err := load(t, "node: q\nwindow: 0\nheartbeat: 1h\nreplicas: 4\nnodes: [{name: a, host: h, port: 99999}]\nkey-file: /no/keys\n")
	if err == nil {
		t.Fatal("accepted")
	}
	for _, want := range []string{"9 mistakes", `node "q"`, "data-dir", "cluster", "port of node", "replicas is 4", "heartbeat is", "election-timeout is", "window is 0", "/no/keys"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%q is missing in\n%v", want, err)
		}
	}
	if !errors.Is(err, fs.ErrNotExist) {
		t.Error("the cause of a mistake is lost")
	}
}

// Variables go before the file, so a mistake may be theirs: they are named, those that flags go
// before left out.
func TestMistakesOfTheEnvironment(t *testing.T) {
	keys := write(t, "client-keys", "client: "+clientHex+"\n")
	t.Setenv("ANODE_KEY_FILE", keys)
	t.Setenv("ANODE_NODE", "q")
	for want, flags := range map[string]map[string]string{
		"anode.yaml with ANODE_KEY_FILE, ANODE_NODE from the environment: 2 mistakes": nil,
		"anode.yaml with ANODE_KEY_FILE from the environment: key file " + keys:       {"node": "a"},
	} {
		if _, err := loadServer(write(t, "anode.yaml", good), flags); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v", flags, err)
		}
	}
}

func TestNoFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "absent.yaml")
	if _, err := loadServer(path, nil); !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), path) {
		t.Errorf("%v", err)
	}
}

func TestKeyFileMistakes(t *testing.T) {
	for name, c := range map[string]struct{ file, want string }{
		"empty":       {"", "has no client key"},
		"no client":   {"replica: " + replicaHex, "has no client key"},
		"short":       {"client: 00", "line 1: a key must have 32 hex digits; 'anode config keys' creates keys"},
		"no hex":      {"client: " + strings.Repeat("xy", 16), "line 1: a key must have 32 hex digits"},
		"zeros":       {"client: " + strings.Repeat("00", 16), "a key must not be all zeros"},
		"other name":  {"# first\nadmin: " + clientHex, "line 2: expected `replica: HEX` or `client: HEX`"},
		"no name":     {clientHex, "expected `replica: HEX`"},
		"twice":       {"client: " + clientHex + "\nclient: " + replicaHex, "line 2: this key is set twice"},
		"same keys":   {"client: " + clientHex + "\nreplica: " + clientHex, "clients could act as nodes"},
		"same also":   {"client: " + clientHex + "\nreplica: " + replicaHex + "\nclient-also: " + replicaHex, "clients could act as nodes"},
		"also same":   {"client: " + clientHex + "\nreplica: " + replicaHex + "\nreplica-also: " + clientHex, "clients could act as nodes"},
		"no change":   {"client: " + clientHex + "\nclient-also: " + clientHex, "has the same key twice"},
		"no present":  {"client: " + clientHex + "\nreplica-also: " + replicaHex, "replica-also, and no replica key"},
		"half a node": {"client: " + clientHex, "has no replica key: nodes need both keys"},
	} {
		path := write(t, "keys", c.file)
		_, err := load(t, good+"key-file: "+path+"\n")
		if err == nil || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), path) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// While keys are changed a file has two of each, and says which are sent under.
func TestKeysThatAreChanged(t *testing.T) {
	c, err := load(t, good+"key-file: "+write(t, "keys", "replica-also: "+clientHex+"\nreplica: "+replicaHex+
		"\nclient: "+strings.Repeat("01", 16)+"\nclient-also: "+strings.Repeat("02", 16))+"\n")
	if err != nil {
		t.Fatal(err)
	}
	sent, also := c.Keys.Replica.Bytes(), c.Keys.AcceptOnly.Replica.Bytes()
	if hex.EncodeToString(sent[:]) != replicaHex || hex.EncodeToString(also[:]) != clientHex {
		t.Errorf("sent under %x, also believed %x", sent, also)
	}
	sent, also = c.Keys.Client.Bytes(), c.Keys.AcceptOnly.Client.Bytes()
	if sent[0] != 1 || also[0] != 2 {
		t.Errorf("clients: sent under %x, also believed %x", sent, also)
	}
}

// A size has the units of Docker and systemd. A size that makes no sense is refused by name.
func TestMemoryLimit(t *testing.T) {
	for text, want := range map[string]int64{"300M": 300 << 20, "300MB": 300e6, "2GiB": 2 << 30, "1.5G": 3 << 29, "314572800": 314572800, "0": 0} {
		if c, err := load(t, good+"memory-limit: "+text+"\n"); err != nil || c.MemoryLimit != want {
			t.Errorf("%s: %d, %v", text, c.MemoryLimit, err)
		}
	}
	for text, want := range map[string]string{"much": "500MB or 2GiB", "-1": "500MB or 2GiB", "300": "must be between 128MiB", "10MB": "memory-limit is 10MB"} {
		if _, err := load(t, good+"memory-limit: "+text+"\n"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func loadServer(path string, flags map[string]string) (server.Config, error) {
	s, err := LoadNode(path, flags)
	return s.Server, err
}
