#!/usr/bin/env bash
# Three nodes on one host, each a service as deploy/anode.service says. The arguments are the binary
# and the unit.
set -euo pipefail
fail() { printf 'FAILED: %s\n' "$*" && systemctl --no-pager status 'anode*' && exit 1; }
within() {
  local until=$((SECONDS + $1))
  until "${@:2}"; do ((SECONDS < until)) || fail "not within $1 s: ${*:2}"; sleep 0.05; done
}

useradd --system --no-create-home anode
install -D "$1" /usr/local/bin/anode
mkdir -p /etc/anode
(umask 077 && anode config keys >/etc/anode/keys)
chown anode /etc/anode/keys
anode config example --hosts 127.0.0.1,127.0.0.1,127.0.0.1 --shards 2 >/etc/anode/anode.yaml
# This mode needs the most of the unit: shared memory, and a BPF directory.
echo 'durability: async' >>/etc/anode/anode.yaml
export ANODE_SERVERS=127.0.0.1:7000 ANODE_KEY_FILE=/etc/anode/keys
for i in 1 2 3; do
  cp "$2" "/run/units/anode$i.service"
  mkdir "/run/units/anode$i.service.d"
  printf '[Service]\nStateDirectory=\nStateDirectory=anode%d\nEnvironmentFile=/etc/anode/n%d.env\n' "$i" "$i" >"/run/units/anode$i.service.d/node.conf"
  printf 'ANODE_NODE=n%d\nANODE_ADMIN=127.0.0.1:707%d\nANODE_DATA_DIR=/var/lib/anode%d\nANODE_STOP_WAIT=20s\n' "$i" "$i" "$i" >"/etc/anode/n$i.env"
done
systemctl daemon-reload
systemctl start dbus

# A new cluster is ready when all of its nodes run.
systemctl start --no-block anode1 anode2
waits() { [[ $(systemctl show -P StatusText "$1") == *"$2"* ]]; }
within 60 waits anode1 "all of its nodes run"
[[ $(systemctl is-active anode1) == activating ]] || fail "anode1 is $(systemctl is-active anode1) before the cluster has formed"
systemctl start anode3
within 60 waits anode1 ready
within 60 waits anode2 ready
for i in 1 2 3; do within 60 systemctl --quiet is-active "anode$i"; done
[[ -e /etc/anode/anode.founded ]] || fail "the services have not noted their cluster"

# The service can offload, and the doctor says so of the service.
offloads() { anode status --admin "127.0.0.1:707$1" | grep 'offloads attached by tcx' >/dev/null; }
for i in 1 2 3; do within 60 offloads "$i"; done
anode status --admin 127.0.0.1:7071 | grep 'no acknowledgement' && fail "followers do not acknowledge in the kernel"
anode doctor --unit anode1 >/run/doctor || fail "$(cat /run/doctor)"
grep -q '^ok    programs' /run/doctor || fail "$(cat /run/doctor)"
grep -q '^ok    bpf directory' /run/doctor || fail "$(cat /run/doctor)"
printf '[Service]\nCapabilityBoundingSet=\nCapabilityBoundingSet=CAP_NET_ADMIN\nAmbientCapabilities=\n' >/run/units/anode1.service.d/poor.conf
systemctl daemon-reload
anode doctor --unit anode1 >/run/doctor 2>&1 && fail "the doctor sees nothing wrong with a service that lacks capabilities: $(cat /run/doctor)"
grep -q 'problem: this process lacks CAP_BPF, CAP_NET_ADMIN, CAP_PERFMON' /run/doctor || fail "$(cat /run/doctor)"
rm /run/units/anode1.service.d/poor.conf
systemctl daemon-reload

# The admin port only reads. Commands find the socket, which other users cannot use.
anode commit tapir --admin 127.0.0.1:7071 || fail "no command at the socket"
setpriv --reuid nobody anode commit log --admin 127.0.0.1:7071 2>/run/refused && fail "nobody has given a command"
grep -q 'permission denied' /run/refused || fail "$(cat /run/refused)"

# Restarts cost no data, one after the other or all with one command.
for i in {1..200}; do echo "put k$i $i"; done >/run/statements
anode txn "$(paste -sd ';' /run/statements)" >/dev/null || fail "no transaction"
anode scan k >/run/before
for i in 1 2 3; do systemctl restart "anode$i"; done
anode scan k | cmp - /run/before || fail "restarts in a row lost data"
systemctl restart anode1 anode2 anode3
anode scan k | cmp - /run/before || fail "one restart of all nodes lost data"
[[ $(wc -l </run/before) == 200 ]] || fail "$(wc -l </run/before) keys"

# Nor does the end of all processes at once. systemd starts them again.
anode put last moment
anode scan >/run/before
systemctl kill --signal KILL anode1 anode2 anode3
for i in 1 2 3; do within 60 waits "anode$i" ready; done
anode scan | cmp - /run/before || fail "the end of all processes lost data"
