# Three nodes and four shards on one machine, for a trial: make image && docker-compose up -d
#
#   docker-compose ps                                        shows whether the nodes are ready
#   docker-compose exec node1 /anode put greeting hello
#   docker-compose exec node2 /anode get greeting
#   curl -s http://127.0.0.1:7071/metrics                    node1; node2 and node3: 7072, 7073
#
# On Linux, programs on the host can use the cluster, with the keys that `make image` has created:
#
#   ANODE_SERVERS=172.30.71.11:7000 ANODE_KEY_FILE=bin/compose/keys anode get greeting
#
# For production see docs/install.md: here all replicas fail with the machine.

x-node: &node
  image: anode:latest
  networks: [cluster]
  restart: unless-stopped
  mem_limit: 1g # the node refuses writes before it reaches this limit
  # Compose does not restart unhealthy containers, so this can check whether the node is ready.
  healthcheck:
    test: ["CMD", "/anode", "health"]
    interval: 2s
    timeout: 5s
    retries: 5
    start_period: 10s
  # A node that is told to stop first writes everything to its disk, usually within milliseconds.
  stop_grace_period: 30s
  read_only: true
  tmpfs: ["/tmp:size=128m"] # for restores; it counts as memory of the container
  security_opt: ["no-new-privileges"]
  # The node uses the first four to read its keys and to change its user, and drops them. The others
  # are for kernel offloads, which are optional. Docker before 23 does not know BPF and PERFMON;
  # there `make image` writes other names to .env.
  cap_drop: [ALL]
  cap_add: [CHOWN, DAC_OVERRIDE, SETGID, SETUID,
    NET_ADMIN, "${ANODE_CAP_BPF:-BPF}", "${ANODE_CAP_PERFMON:-PERFMON}"]

services:
  node1:
    <<: *node
    environment: &environment
      ANODE_NODE: node1
      ANODE_ADMIN: "0.0.0.0:7070"
      ANODE_KEY_FILE: /etc/anode/keys
      ANODE_SERVERS: "172.30.71.11:7000,172.30.71.12:7000,172.30.71.13:7000"
    networks: {cluster: {ipv4_address: 172.30.71.11}}
    ports: ["127.0.0.1:7071:7070"]
    volumes:
      - ./deploy/compose/anode.yaml:/etc/anode/anode.yaml:ro
      - ./bin/compose/keys:/etc/anode/keys:ro
      - node1:/var/lib/anode
      - /dev/shm:/dev/shm
      - /sys/fs/bpf:/sys/fs/bpf
  node2:
    <<: *node
    environment: {<<: *environment, ANODE_NODE: node2}
    networks: {cluster: {ipv4_address: 172.30.71.12}}
    ports: ["127.0.0.1:7072:7070"]
    volumes:
      - ./deploy/compose/anode.yaml:/etc/anode/anode.yaml:ro
      - ./bin/compose/keys:/etc/anode/keys:ro
      - node2:/var/lib/anode
      - /dev/shm:/dev/shm
      - /sys/fs/bpf:/sys/fs/bpf
  node3:
    <<: *node
    environment: {<<: *environment, ANODE_NODE: node3}
    networks: {cluster: {ipv4_address: 172.30.71.13}}
    ports: ["127.0.0.1:7073:7070"]
    volumes:
      - ./deploy/compose/anode.yaml:/etc/anode/anode.yaml:ro
      - ./bin/compose/keys:/etc/anode/keys:ro
      - node3:/var/lib/anode
      - /dev/shm:/dev/shm
      - /sys/fs/bpf:/sys/fs/bpf

# Each node has its data in a volume, and "docker-compose down -v" deletes it. A node that has run
# with durability: async finds its newest writes in the host's /dev/shm and /sys/fs/bpf.
volumes: {node1: {}, node2: {}, node3: {}}

# Addresses are fixed, because nodes keep the addresses of other nodes.
networks:
  cluster: {ipam: {config: [{subnet: 172.30.71.0/24}]}}
