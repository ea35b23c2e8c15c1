# Three nodes on three hosts. Created by: anode config example --hosts 10.0.0.1,10.0.0.2,10.0.0.3 --shards 8
#
# Configuration of an anode cluster. Use the same file on all nodes, and set the
# name of each node in ANODE_NODE or with --node. Other settings can be overridden
# as well: ANODE_DATA_DIR overrides data-dir. Check the file with: anode config check

cluster: 1                  # identifies the cluster: any number but 0
node: n1                    # name of this node
data-dir: /var/lib/anode    # the data, and the votes of the replicas
replicas: 3                 # of each shard: 1, 3, 5, 7 or 9; later: anode rebalance --replicas N
shards: 8                   # at first; later: anode rebalance --shards N

# What an acknowledged write survives. With sync, a power loss of all machines; each write waits
# for an fsync. With async, a crash of all processes at once; if most machines lose power, the last
# loss-window is lost. With memory, only the loss of a minority of the replicas of a shard.
# durability: sync

# With durability: async, how much a power loss of most machines may take. If the disks lag
# by more, writes wait for them.
# loss-window: 100ms

# With tapir, a client can commit as soon as all replicas have its transaction, and need not wait
# for the leader to replicate it. Between hosts, that saves one of two round trips. With log, it
# always waits. Nodes may have different values.
# commit: tapir

# A node uses UDP and TCP, at its port and at one more port for each shard above it.
# A host is a name or an address. All nodes use IPv4, or all use IPv6.
nodes:
  - {name: n1, host: 10.0.0.1, port: 7000}
  - {name: n2, host: 10.0.0.2, port: 7000}
  - {name: n3, host: 10.0.0.3, port: 7000}

# A node that is added later needs neither cluster, replicas, shards nor nodes, but some running
# nodes, such as [10.0.0.1:7000, 10.0.0.2:7000]. With join, a node never bootstraps a cluster.
# join: []

# This node's own host and port, such as 10.0.0.4:7000. It overrides the address in nodes.
# address: ""

# The rack or data center of this node. "anode rebalance" spreads each shard over the zones.
# zone: ""

# Keys of the cluster; "anode config keys" creates them. Without keys, everybody who
# reaches a node can read and write. Beyond loopback, that needs "encryption: off".
key-file: /etc/anode/keys

# With required, nodes and clients encrypt all keys and values. With on, holders of the
# client key may also send plaintext. With off, nothing is encrypted, and there are no users.
# docs/access.md says how to switch a cluster, and which mode a node without this line has.
encryption: required

# HTTP endpoint for operators and Prometheus, or "off". It needs no key, and only reads:
# commands go to admin.sock in data-dir. Nodes on one host need different addresses.
# admin: 127.0.0.1:7070
# admin-pprof: false        # profiles at /debug/pprof/

# Address for Redis clients, such as 127.0.0.1:6379. With a key file, clients must log in.
# The password of "default" is the line "redis-password: TEXT" in that file, or else the
# client key. With encryption: required, other addresses than loopback need TLS.
# redis: off
# tls-cert: ""              # certificate chain of the Redis server, in PEM
# tls-key: ""

# With durability: memory, a node that receives SIGTERM waits for other nodes if a shard
# would lose its data. This limits the wait.
# stop-wait: 1m

# heartbeat: 10ms
# election-timeout: 100ms   # a new leader is elected if the old one is silent for this long

# With leases, a leader answers reads without asking the followers. The lease must be
# at least 20ms and less than 100ms.
# lease: 0s
# clock-drift: 2000ppm      # by how much two clocks may drift apart

# transaction-timeout: 250ms  # then shards recover the transactions of a silent client
# session-timeout: 10m        # then the session of a silent client ends
# window: 64                  # log entries in flight, for each shard
# batch-commands: 0           # commands in a log entry; 0 is no limit

# Sizes, such as 1400 or 16KiB; 0 follows the network and the durability.
# batch-bytes: 0     # of a log entry, unless its first command needs several packets
# datagram-bytes: 0  # of a UDP packet's payload; larger messages travel in pieces

# Memory of the node, such as 2GiB. When the data has no more room in it, writes are
# refused. 0 is the limit of the container or systemd unit, or else the memory of the
# machine divided by the number of nodes on it.
# memory-limit: 0

# How much of its latest changes each shard keeps, once it is watched. A watch that falls
# further behind must read the keys again. All shards of a node together keep at most a
# sixteenth of its memory.
# watch-history: 16MiB

# Newest feature level that the shards may use; 0 is the newest that this version
# knows. The level of the last release keeps a downgrade possible after an upgrade.
# feature-level: 0

# Kernel offloads: auto uses them if possible, on does not start if it cannot attach the
# programs, off does not use them. "anode doctor" checks whether a machine supports them.
# offload: auto

# Run the offloads in the driver of the network card, which saves CPU time. Most drivers
# reset the link for some seconds then, when the node starts and when it stops.
# native-xdp: false

# With durability: async, the kernel stores writes here until the node has them. The
# directory must be in a BPF file system.
# bpf-dir: /sys/fs/bpf/anode

# Which nodes have the replicas of each shard at the bootstrap, the first leader first. Replaces
# "shards" and "replicas".
# placement: [[n1, n2, n3], [n2, n3, n1]]
