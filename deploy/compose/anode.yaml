# The nodes of docker-compose.yml, which sets ANODE_NODE and ANODE_ADMIN in each container.
cluster: 1
data-dir: /var/lib/anode
key-file: /etc/anode/keys
encryption: required
shards: 4
replicas: 3
nodes:
  - {name: node1, host: 172.30.71.11, port: 7000}
  - {name: node2, host: 172.30.71.12, port: 7000}
  - {name: node3, host: 172.30.71.13, port: 7000}
