package config

import (
	"time"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/leader/times"
)

var (
	defaultHeartbeat = time.Duration(paxos.DefaultTiming().Heartbeat)
	defaultElection  = time.Duration(paxos.DefaultTiming().Election)
)

// settings has a row for each setting of a node, in the order of the example file. docs/recipes.md
// says how to add one. [File.check] has the rules that a range cannot express.
var settings = []setting{
	{
		key: "cluster", field: func(f *File) any { return &f.Cluster },
		table:   "cluster",
		meaning: "identifies the cluster: any number but 0, the same on all nodes",
		example: `cluster: 1                  # identifies the cluster: any number but 0`,
	},
	{
		key: "node", field: func(f *File) any { return &f.Node },
		table:   "cluster",
		meaning: "the name of this node",
		example: `node: n1                    # name of this node`,
	},
	{
		key: "data-dir", field: func(f *File) any { return &f.DataDir },
		table:   "data",
		meaning: "the directory for journals, checkpoints, promise files and the cluster metadata",
		example: `data-dir: /var/lib/anode    # the data, and the votes of the replicas`,
	},
	{
		key: "replicas", field: func(f *File) any { return &f.Replicas },
		preset:  3,
		table:   "cluster",
		meaning: "the replicas of each shard at the bootstrap: 1, 3, 5, 7 or 9. [Later changes](membership.md#change-the-number-of-replicas) need a command",
		example: `replicas: {replicas}                 # of each shard: 1, 3, 5, 7 or 9; later: anode rebalance --replicas N`,
	},
	{
		key: "shards", field: func(f *File) any { return &f.Shards },
		preset:  0,
		table:   "cluster",
		meaning: "the number of shards at the bootstrap. 0 is the length of `placement`, or else 1. [Later changes](resharding.md) need a command",
		example: `shards: {shards}                   # at first; later: anode rebalance --shards N`,
	},
	{
		key: "durability", field: func(f *File) any { return &f.Durability },
		preset:  server.Sync.String(),
		table:   "data",
		meaning: "`sync`, `async` or `memory`: [what an acknowledged write survives](durability.md)",
		example: `
# What an acknowledged write survives. With sync, a power loss of all machines; each write waits
# for an fsync. With async, a crash of all processes at once; if most machines lose power, the last
# loss-window is lost. With memory, only the loss of a minority of the replicas of a shard.
# durability: {default}`,
	},
	{
		key: "loss-window", field: func(f *File) any { return &f.LossWindow },
		preset:  server.DefaultLossWindow,
		least:   20 * time.Millisecond, // has room for a few synced writes of a usual disk
		most:    time.Minute,
		table:   "data",
		meaning: "with `async`, how far a node's disk may lag before the node stops acknowledging writes. It bounds what a power loss takes: {range}",
		example: `
# With durability: async, how much a power loss of most machines may take. If the disks lag
# by more, writes wait for them.
# loss-window: {default}`,
	},
	{
		key: "commit", field: func(f *File) any { return &f.Commit },
		preset:  admin.CommitTapir,
		table:   "protocol",
		meaning: "`tapir` allows the [fast path](operations.md#commits-in-one-round-trip) of commits, and `log` does not",
		example: `
# With tapir, a client can commit as soon as all replicas have its transaction, and need not wait
# for the leader to replicate it. Between hosts, that saves one of two round trips. With log, it
# always waits. Nodes may have different values.
# commit: {default}`,
	},
	{
		key: "nodes", field: func(f *File) any { return &f.Nodes },
		table:   "cluster",
		meaning: "the first nodes, each with `name`, `host` and `port`. After the bootstrap, the list only gives a node its own address and the first nodes to contact",
		example: `
# A node uses UDP and TCP, at its port and at one more port for each shard above it.
# A host is a name or an address. All nodes use IPv4, or all use IPv6.
nodes:
{nodes}`,
	},
	{
		key: "join", field: func(f *File) any { return &f.Join },
		table:   "cluster",
		meaning: "the addresses of running nodes, whose cluster this node [joins](membership.md#add-a-machine). With `join`, a node never bootstraps a cluster",
		example: `
# A node that is added later needs neither cluster, replicas, shards nor nodes, but some running
# nodes, such as [10.0.0.1:7000, 10.0.0.2:7000]. With join, a node never bootstraps a cluster.
# join: []`,
	},
	{
		key: "address", field: func(f *File) any { return &f.Address },
		table:   "cluster",
		meaning: "this node's own `host:port`. It overrides the address in `nodes`",
		example: `
# This node's own host and port, such as 10.0.0.4:7000. It overrides the address in nodes.
# address: ""`,
	},
	{
		key: "zone", field: func(f *File) any { return &f.Zone },
		table:   "cluster",
		meaning: "the rack or data centre of this node. Plans spread each shard over the [zones](membership.md#zones)",
		example: `
# The rack or data center of this node. "anode rebalance" spreads each shard over the zones.
# zone: ""`,
	},
	{
		key: "key-file", field: func(f *File) any { return &f.KeyFile },
		table:   "access",
		meaning: "the file with the cluster's [keys](operations.md#keys). Without it, everybody who reaches a node can read and write, so the node starts only on loopback, or with `encryption: off`",
		example: `
# Keys of the cluster; "anode config keys" creates them. Without keys, everybody who
# reaches a node can read and write. Beyond loopback, that needs "encryption: off".
key-file: ` + exampleKeyFile,
	},
	{
		key: "encryption", field: func(f *File) any { return &f.Encryption },
		preset:  wire.EncryptionOff,
		shown:   wire.EncryptionRequired, // see [File.defaultEncryption]
		table:   "access",
		meaning: "`off`, `on` or `required`: [whether traffic is encrypted](access.md#switch-a-cluster). The default is that of a new cluster with a `key-file`; [other nodes differ](access.md#the-default-mode)",
		example: `
# With required, nodes and clients encrypt all keys and values. With on, holders of the
# client key may also send plaintext. With off, nothing is encrypted, and there are no users.
# docs/access.md says how to switch a cluster, and which mode a node without this line has.
encryption: required`,
	},
	{
		key: "admin", field: func(f *File) any { return &f.Admin },
		preset:  admin.DefaultAddr,
		table:   "access",
		meaning: "the address of the [HTTP endpoint](monitor.md#check-one-node) for status, probes and metrics, or `off`",
		example: `
# HTTP endpoint for operators and Prometheus, or "off". It needs no key, and only reads:
# commands go to admin.sock in data-dir. Nodes on one host need different addresses.
# admin: {default}`,
	},
	{
		key: "admin-pprof", field: func(f *File) any { return &f.AdminPprof },
		preset:  false,
		table:   "access",
		meaning: "serve Go's profiles at /debug/pprof/ of the admin endpoint",
		example: `# admin-pprof: {default}        # profiles at /debug/pprof/`,
	},
	{
		key: "redis", field: func(f *File) any { return &f.Redis },
		preset:  RedisOff,
		table:   "access",
		meaning: "the address at which the node [serves Redis clients](install.md#serve-redis-clients), or `off`",
		example: `
# Address for Redis clients, such as 127.0.0.1:6379. With a key file, clients must log in.
# The password of "default" is the line "redis-password: TEXT" in that file, or else the
# client key. With encryption: required, other addresses than loopback need TLS.
# redis: {default}`,
	},
	{
		key: "tls-cert", field: func(f *File) any { return &f.TLSCert },
		table:   "access",
		meaning: "the certificate chain of the Redis server, in PEM",
		example: `# tls-cert: ""              # certificate chain of the Redis server, in PEM`,
	},
	{
		key: "tls-key", field: func(f *File) any { return &f.TLSKey },
		table:   "access",
		meaning: "the private key for `tls-cert`",
		example: `# tls-key: ""`,
	},
	{
		key: "stop-wait", field: func(f *File) any { return &f.StopWait },
		// Nodes with some gigabytes can recover one after the other in this time. The systemd unit
		// and the compose file allow more.
		preset:  time.Minute,
		least:   0,
		most:    time.Hour,
		table:   "data",
		meaning: "how long a [stopping node](operations.md#stop-a-node-or-a-cluster) waits if the stop would lose data, at most {most}",
		example: `
# With durability: memory, a node that receives SIGTERM waits for other nodes if a shard
# would lose its data. This limits the wait.
# stop-wait: {default}`,
	},
	{
		key: "heartbeat", field: func(f *File) any { return &f.Heartbeat },
		preset:  defaultHeartbeat,
		least:   2 * time.Millisecond, // how often replicas read the clock
		most:    maxElection / 2,
		table:   "protocol",
		meaning: "the interval of a leader's heartbeats: {range}. A lost message delays an election or a bootstrap by as much. Keep it below `loss-window`, or kernels acknowledge no entry that follows a pause",
		example: `
# heartbeat: {default}`,
	},
	{
		key: "election-timeout", field: func(f *File) any { return &f.Election },
		preset:  defaultElection,
		table:   "protocol",
		meaning: "how long followers wait for a silent leader before they elect a new one: from two heartbeats to " + spelled(maxElection) + ". Choose at least three round trips between the nodes",
		example: `# election-timeout: {default}   # a new leader is elected if the old one is silent for this long`,
	},
	{
		key: "lease", field: func(f *File) any { return &f.Lease },
		preset:  time.Duration(paxos.DefaultTiming().Lease),
		table:   "protocol",
		meaning: "the length of a leader's [read lease](operations.md#leases): at least two heartbeats, and less than `election-timeout`. 0s switches leases off",
		example: `
# With leases, a leader answers reads without asking the followers. The lease must be
# at least ` + spelled(2*defaultHeartbeat) + ` and less than ` + spelled(defaultElection) + `.
# lease: {default}`,
	},
	{
		key: "clock-drift", field: func(f *File) any { return &f.Drift },
		preset:  ppm(paxos.DefaultTiming().DriftPPM),
		least:   ppm(1),       // real clocks drift by more
		most:    ppm(100_000), // and by less
		table:   "protocol",
		meaning: "how much the clocks of two nodes may drift apart, which leases rely on: {range}",
		example: `# clock-drift: {default}      # by how much two clocks may drift apart`,
	},
	{
		key: "transaction-timeout", field: func(f *File) any { return &f.RecoverAfter },
		preset:  0,
		shown:   time.Duration(times.DefaultRecoverAfter),
		least:   10 * time.Millisecond, // longer than a commit, or shards would ask each other about every transaction
		most:    time.Minute,
		table:   "protocol",
		meaning: "how long the client of a prepared transaction may be silent before [transaction recovery](../ARCHITECTURE.md#if-the-client-dies) begins: {range}",
		example: `
# transaction-timeout: {default}  # then shards recover the transactions of a silent client`,
	},
	{
		key: "session-timeout", field: func(f *File) any { return &f.Session },
		preset:  0,
		shown:   time.Duration(times.DefaultSessionTimeout),
		least:   time.Minute,    // the shortest with which clients work
		most:    24 * time.Hour, // limits the memory of sessions
		table:   "protocol",
		meaning: "how long a client may be silent before a shard ends its [session](design/transactions.md#sessions): {range}",
		example: `# session-timeout: {default}        # then the session of a silent client ends`,
	},
	{
		key: "window", field: func(f *File) any { return &f.Window },
		preset:  paxos.DefaultLimits().Window,
		least:   1,
		most:    4096, // what the receive buffer of a follower holds
		table:   "protocol",
		meaning: "how many log entries of one shard may be in flight, at most {most}",
		example: `# window: {default}                  # log entries in flight, for each shard`,
	},
	{
		key: "batch-commands", field: func(f *File) any { return &f.BatchCommands },
		preset:  0,
		least:   0,
		most:    1 << 20, // more than fit into a log entry
		table:   "protocol",
		meaning: "the most commands in one log entry. 0 is no limit",
		example: `# batch-commands: {default}           # commands in a log entry; 0 is no limit`,
	},
	{
		key: "batch-bytes", field: func(f *File) any { return &f.BatchBytes },
		preset:  0,
		least:   256, // has room for two or three small commands
		most:    wire.MaxBody,
		table:   "protocol",
		meaning: "the size of a log entry, unless its first command needs [several packets](design/network.md#udp-and-tcp). 0 is what fits into one packet, or 16 KiB with `durability: sync`",
		example: `
# Sizes, such as 1400 or 16KiB; 0 follows the network and the durability.
# batch-bytes: {default}     # of a log entry, unless its first command needs several packets`,
	},
	{
		key: "datagram-bytes", field: func(f *File) any { return &f.DatagramBytes },
		preset:  0,
		least:   576, // what every host must accept in one packet (RFC 1122)
		most:    transport.MaxDatagram,
		table:   "protocol",
		meaning: "the largest payload of a UDP packet, at least {least}. Larger messages travel in pieces. 0 is what the path carries",
		example: `# datagram-bytes: {default}  # of a UDP packet's payload; larger messages travel in pieces`,
	},
	{
		key: "memory-limit", field: func(f *File) any { return &f.MemoryLimit },
		preset:  0,
		least:   size(128 << 20), // enough for a node with little data
		most:    size(1 << 50),
		table:   "data",
		meaning: "the [memory](operations.md#memory) that the node may use, at least {least}. 0 is [the limit of its cgroup, or its share of the machine](operations.md#the-default-limit)",
		example: `
# Memory of the node, such as 2GiB. When the data has no more room in it, writes are
# refused. 0 is the limit of the container or systemd unit, or else the memory of the
# machine divided by the number of nodes on it.
# memory-limit: {default}`,
	},
	{
		key: "watch-history", field: func(f *File) any { return &f.WatchHistory },
		preset:  size(16 << 20),
		least:   size(2 << 20), // takes the largest value
		most:    size(4 << 30), // with more, snapshots delay a replica
		table:   "data",
		meaning: "how much of its latest changes each shard keeps for [watches](client.md#watches): {range}",
		example: `
# How much of its latest changes each shard keeps, once it is watched. A watch that falls
# further behind must read the keys again. All shards of a node together keep at most a
# sixteenth of its memory.
# watch-history: {default}`,
	},
	{
		key: "feature-level", field: func(f *File) any { return &f.FeatureLevel },
		preset:  0,
		table:   "data",
		meaning: "the newest feature level that the shards may use, to keep a [downgrade](upgrading.md#downgrade) possible. It is at least " + spelled(int(feature.Oldest)) + "; 0 is the newest level that the binary knows",
		example: `
# Newest feature level that the shards may use; 0 is the newest that this version
# knows. The level of the last release keeps a downgrade possible after an upgrade.
# feature-level: {default}`,
	},
	{
		key: "offload", field: func(f *File) any { return &f.Offload },
		preset:  offload.Auto.String(),
		table:   "offloads",
		meaning: "`auto` uses the [kernel offloads](kernel.md#switching) if possible, `on` does not start if it cannot attach the kernel programs, and `off` loads no programs",
		example: `
# Kernel offloads: auto uses them if possible, on does not start if it cannot attach the
# programs, off does not use them. "anode doctor" checks whether a machine supports them.
# offload: {default}`,
	},
	{
		key: "native-xdp", field: func(f *File) any { return &f.NativeXDP },
		preset:  false,
		table:   "offloads",
		meaning: "try [native XDP](kernel.md#native-xdp), even if that resets the link",
		example: `
# Run the offloads in the driver of the network card, which saves CPU time. Most drivers
# reset the link for some seconds then, when the node starts and when it stops.
# native-xdp: {default}`,
	},
	{
		key: "bpf-dir", field: func(f *File) any { return &f.BPFDir },
		preset:  "/sys/fs/bpf/anode",
		table:   "offloads",
		meaning: "[the directory in a BPF file system](durability.md#the-bpf-directory) in which the kernel keeps acknowledged writes",
		example: `
# With durability: async, the kernel stores writes here until the node has them. The
# directory must be in a BPF file system.
# bpf-dir: {default}`,
	},
	{
		key: "placement", field: func(f *File) any { return &f.Placement },
		table:   "cluster",
		meaning: "the members of each shard at the bootstrap, its first leader first, such as `[[n1, n2, n3], [n2, n3, n1]]`. It replaces `shards` and `replicas`",
		example: `
# Which nodes have the replicas of each shard at the bootstrap, the first leader first. Replaces
# "shards" and "replicas".
# placement: [[n1, n2, n3], [n2, n3, n1]]`,
	},
}
