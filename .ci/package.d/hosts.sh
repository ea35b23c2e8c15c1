#!/usr/bin/env bash
# Uses the packages in ~/packages on four hosts, 10.0.0.1 to 10.0.0.4. It is process 1 of the
# namespaces that .ci/package has made.
set -euo pipefail
source .ci/lib.sh
[[ $$ == 1 ]] || fail "run .ci/package, which makes the namespaces"
readonly config='--config /etc/anode/anode.yaml'
init=() # process 1 of each host

on() {
  nsenter --target "${init[$1]}" --all env -i PATH=/usr/sbin:/usr/bin DEBIAN_FRONTEND=noninteractive ANODE_TIMEOUT=60s \
    bash -euo pipefail -c "cd /mnt; $2"
}

boot() {
  ip netns add "host$1"
  ip link add "host$1" up master lan type veth peer eth0 netns "host$1"
  printf '%s\n' 'link set lo up' 'link set eth0 up' "address add 10.0.0.$1/24 dev eth0" | ip -n "host$1" -batch -
  (
    for dir in $(new_cgroups "host$1"); do echo "$BASHPID" >"$dir/cgroup.procs"; done
    exec nsenter --net="/run/netns/host$1" unshare --pid --mount --uts --ipc --cgroup --fork --mount-proc bash .ci/package.d/boot.sh
  ) &
  eventually pgrep -P $! -x systemd
  init[$1]=$(pgrep -P $!)
  eventually on "$1" 'systemctl is-active default.target'
}

# follow runs on a host the commands that a section of the manual shows after a prompt. The hosts
# have no SSH, so a pipe does the work of scp.
follow() {
  local commands command
  mapfile -t commands < <(sed -n "/^## Install$/,/^##/s/^$2# //p" docs/install.md)
  ((${#commands[@]} > 0 && ${#commands[@]} <= 3)) || fail "the manual has ${#commands[@]} commands for $2"
  for command in "${commands[@]:${3:-0}:${4:-3}}"; do
    echo "host$1# $command"
    case $command in
      'scp 10.0.0.1:/etc/anode/keys /etc/anode') copy_keys "$1" ;;
      apt*) on "$1" "${command/amd64/*}" &>~/apt.log || fail "$(<~/apt.log)" ;;
      *) on "$1" "$command" ;;
    esac
  done
}
copy_keys() { on 1 'cat /etc/anode/keys' | on "$1" 'cat >/etc/anode/keys'; }
state() { on "$1" 'systemctl show -p MainPID,ActiveState,UnitFileState anode' | sort | xargs; }

say "boot four hosts"
mount -t tmpfs tmpfs /run
mount -t sysfs sysfs /sys
mount_cgroups
ip link add lan up type bridge
for host in 1 2 3 4; do boot "$host"; done
trap '(($? == 0)) || for host in 1 2 3 4; do on "$host" "tail -n 20 /run/anode.log" || true; done' EXIT

say "the .deb starts nothing, and has a demo that works"
follow 1 first 0 1
prints '^ActiveState=inactive MainPID=0 UnitFileState=disabled$' state 1
prints "^anode $VERSION, commit" on 1 'anode version'
prints 'anode-setup.1.gz' on 1 'ls /usr/share/man/man1/anode*'
prints '__start_anode' on 1 'source /usr/share/bash-completion/completions/anode; complete -p anode'
on 1 'setpriv --reuid nobody anode demo --for 10s -o json'

say "mistakes leave nothing behind"
refuses 'only root' on 1 'setpriv --reuid nobody anode setup --hosts 10.0.0.1'
refuses 'exactly one must' on 1 'anode setup --hosts 10.0.0.2,10.0.0.3,10.0.0.4'
refuses 'scp 10.0.0.2:/etc/anode/keys' on 1 'anode setup --hosts 10.0.0.2,10.0.0.1,10.0.0.3'
prints '^$' on 1 'ls -A /etc/anode'

say "the first commit, as in the manual"
follow 1 first 1 1
eventually refuses 'the cluster is new.*exceeded$' on 1 "anode get greeting --timeout 1s $config"
follow 2 others
follow 3 others
follow 1 first 2
prints '^hello$' on 3 'anode get greeting'
prints 'anode\\\.service' on 1 'cat /etc/needrestart/conf.d/anode.conf'
prints '"encryption":"required".*"node":"n2"' on 2 'anode config check -o json /etc/anode/anode.yaml'
for host in 1 2 3; do eventually prints '^ActiveState=active .*=enabled$' state "$host"; done

say "the unit of the backup"
on 3 'install -d -o anode -g anode -m 700 /var/backup && echo BACKUP_DIR=/var/backup >>/etc/anode/anode.env'
on 3 'systemctl enable --now anode-backup'
eventually prints '^ok: 1 keys' on 3 'anode restore --check /var/backup'

say "a node waits for its address"
ip -n host3 address del 10.0.0.3/24 dev eth0
on 3 'systemctl restart --no-block anode'
eventually prints 'waits for its address' on 3 'systemctl show -p StatusText anode'
ip -n host3 address add 10.0.0.3/24 dev eth0
eventually prints '^ActiveState=active' state 3

say "a fourth host joins, from the .rpm"
on 4 'rpm --dbpath /run/rpm --force-debian --nodeps -i ./*.rpm'
prints '^ActiveState=inactive' state 4
copy_keys 4
on 4 'echo ANODE_DURABILITY=wrong >/etc/anode/anode.env'
refuses 'the node has failed' on 4 'anode setup --join 10.0.0.1:7000 --node n4 --zone west'
prints 'MainPID=0 UnitFileState=disabled$' state 4
on 4 'rm /etc/anode/anode.env'
on 4 'anode setup --join 10.0.0.1:7000 --node n4 --zone west'
eventually prints '^ActiveState=active' state 4
eventually prints 'n4 +10.0.0.4:7000 +west +[1-9]' on 4 "anode rebalance --shards 2 --yes $config; anode node list $config"

say "commands on the fourth host do not need the first"
on 1 'systemctl stop anode'
prints '^hello$' on 4 'anode get greeting'
on 1 'systemctl start --no-block anode'
eventually prints '^ActiveState=active' state 1

say "hosts without their volumes found no cluster"
for host in 1 2 3 4; do
  eventually on "$host" 'test -e /etc/anode/anode.founded'
  on "$host" 'systemctl stop anode && mkdir /var/unmounted && mount --bind /var/unmounted /var/lib/anode'
done
for host in 1 2 3; do on "$host" 'systemctl start --no-block anode'; done
for host in 1 2 3; do eventually prints 'the cluster was founded before' on "$host" 'systemctl show -p StatusText anode'; done
refuses 'lack their volumes' on 1 'anode get greeting --timeout 1s'

say "with the other volumes back, a host copies its data to a new disk"
for host in 2 3 4; do on "$host" 'systemctl stop anode && umount /var/lib/anode && systemctl start --no-block anode'; done
for host in 1 2 3 4; do eventually prints '^ActiveState=active' state "$host"; done
prints '^hello$' on 1 'anode get greeting'

say "neither an upgrade nor a second setup restarts a node"
before=$(state 1 && state 4)
prints 'systemctl restart anode' on 1 'dpkg -i ./*.deb'
prints 'systemctl restart anode' on 4 'rpm --dbpath /run/rpm --force-debian --nodeps --reinstall ./*.rpm'
follow 1 first 1 1
[[ $(state 1 && state 4) == "$before" ]] || fail "a node was restarted"

say "a removal stops the node, and keeps data and keys"
on 1 'dpkg --purge anode' &>~/apt.log || fail "$(<~/apt.log)"
on 4 'rpm --dbpath /run/rpm --force-debian -e anode'
for host in 1 4; do
  prints 'MainPID=0' state "$host"
  on "$host" '[[ ! -e /usr/bin/anode && -s /etc/anode/keys && -s /var/lib/anode/directory ]]'
done
follow 1 first 0 1
on 1 'mv /etc/anode/keys /run/keys'
refuses 'scp 10.0.0.[23]:/etc/anode/keys' on 1 'anode setup --hosts 10.0.0.1,10.0.0.2,10.0.0.3'
on 1 'mv /run/keys /etc/anode/keys'
follow 1 first 1 1
prints '^hello$' on 1 "anode get greeting $config"

say "start again with an empty cluster, as in the manual"
forget=$(sed -n '/^### Start again with an empty cluster$/,/^## /s/^ *\$ //p' docs/repair.md)
for host in 1 2 3; do on "$host" "systemctl stop anode && find /var/lib/anode -mindepth 1 -delete && $forget"; done
for host in 1 2 3; do on "$host" 'systemctl start --no-block anode'; done
for host in 1 2 3; do eventually prints '^ActiveState=active' state "$host"; done
prints '^0$' on 1 'anode count'
