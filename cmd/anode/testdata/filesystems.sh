#!/usr/bin/env bash
# Runs a node on one kind of storage, and takes the power after some writes. The arguments are the
# binary, and a function below that mounts the storage at ./volume. The script is process 1 of new
# namespaces, so its mounts, loop devices and processes end with it.
#
# The disks are files in an ext4, whose page cache is their write cache. A shutdown of that ext4 is
# the power loss: it takes all that the disks were not told to flush.
set -euo pipefail
readonly anode=$1 storage=$2
export ANODE_TIMEOUT=60s
fail() { echo "FAILED: $*" && cat node.log && exit 1; }
eventually() {
  local until=$((SECONDS + 60))
  until "$@" &>last.log; do ((SECONDS < until)) || fail "$*: $(<last.log)"; sleep 0.05; done
}

# mount_disk mounts a disk at a directory, and formats it the first time. Its further arguments are
# the size of a sector, and the command that formats it.
mount_disk() {
  local dir=$1 sector=$2 image=disks/${1##*/} new=false device
  if [[ ! -e $image ]]; then
    new=true
    truncate -s 400M "$image"
    sync "$image" disks
  fi
  device=$(losetup --find --show --sector-size "$sector" "$image") ||
    { ((sector <= 4096)) || echo "the kernel has no such sectors"; exit 1; }
  mkdir -p "$dir"
  if { ! $new || "${@:3}" "$device"; } && mount "$device" "$dir"; then
    mounted=("$dir" "${mounted[@]}")
  fi
  losetup --detach "$device" # that waits for the unmount
  mountpoint "$dir"
}

# mount_layer mounts another file system over an ext4, with the given command.
mount_layer() {
  mount_disk below 512 mkfs.ext4 -q
  mkdir -p volume below/{lower,upper,work}
  sync --file-system below
  "$@" "$PWD/volume"
  mounted=(volume "${mounted[@]}")
}
readonly layers=lowerdir=$PWD/below/lower,upperdir=$PWD/below/upper,workdir=$PWD/below/work

on_ext4() { mount_disk volume 512 mkfs.ext4 -q; }
on_xfs() { mount_disk volume 4096 mkfs.xfs -q; }
on_btrfs() { mount_disk volume 512 mkfs.btrfs -q; }
on_large_sectors() { mount_disk volume 16384 mkfs.xfs -q -b size=16384; }
on_overlay() { mount_layer mount -t overlay -o "$layers" overlay; }
on_fuse_overlayfs() { mount_layer fuse-overlayfs -o "$layers"; }
on_mergerfs() { mount_layer mergerfs -o minfreespace=1M "$PWD/below/upper"; }
on_two_disks() {
  on_ext4
  mkdir -p volume/data/nodelog
  sync --file-system volume
  mount_disk volume/data/nodelog 512 mkfs.ext4 -q
}

power_on() {
  mount -o loop disks.ext4 disks
  mounted=(disks)
  "on_$storage"
}

power_off() {
  xfs_io -x -c shutdown disks
  kill -KILL "$node"
  wait "$node" || true
  for dir in "${mounted[@]}"; do eventually umount "$dir"; done
}

start() {
  "$anode" serve --data-dir volume/data --offload off &>>node.log &
  node=$!
  eventually has_ended_or_serves
  kill -0 "$node" || fail "the node does not start"
}
has_ended_or_serves() { ! kill -0 "$node" || "$anode" health; }

write() { for i in {1..10}; do "$anode" put "$1/$i" value; done; }
has_keys() { [[ $("$anode" count) == "$1" ]] || fail "$("$anode" count) of $1 keys are left"; }

ip link set lo up
truncate -s 1G disks.ext4
mkfs.ext4 -q disks.ext4
mkdir disks

power_on
start
write first
if grep -q '\[aio\]' "/proc/$node/maps"; then echo "a write takes one request"; fi
power_off

power_on
start
has_keys 10
write second
kill -TERM "$node"
wait "$node" || fail "the node does not stop in order"
start
write third
power_off

power_on
start
has_keys 30
