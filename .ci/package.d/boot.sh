#!/usr/bin/env bash
# Boots a host: a systemd without the units of this machine. What it writes is gone when it ends.
# The packages are in /mnt.
set -euo pipefail
source .ci/lib.sh
[[ $$ == 1 ]] || fail "run .ci/package, which makes the namespaces"
mount --bind -o ro ~/packages /mnt
# systemd would raise limits of the whole machine.
mount --bind -o ro /proc/sys /proc/sys
mount -t sysfs -o ro sysfs /sys
mount -t bpf -o mode=700 bpf /sys/fs/bpf
mount_cgroups
mount -t tmpfs -o mode=755 tmpfs /run
for dir in etc usr var; do
  over=/run/over/$dir
  [[ $dir != var ]] || over=$(mktemp -d ~/var-XXXXXX) # a node refuses a data directory in memory
  mkdir -p "$over"/{upper,work}
  mount -t overlay -o "lowerdir=/$dir,upperdir=$over/upper,workdir=$over/work" overlay "/$dir"
done
for dir in /tmp /dev/shm /etc/systemd /etc/dpkg/dpkg.cfg.d /var/lib/apt/lists /usr/local /usr/lib/systemd/system{,-generators}; do
  mount -t tmpfs tmpfs "$dir"
done
rm -f /var/lib/man-db/auto-update # the index of all pages takes long
for target in default sysinit basic shutdown multi-user network-online; do
  printf '[Unit]\nDefaultDependencies=no\n' >"/usr/lib/systemd/system/$target.target"
done
mkdir -p /etc/systemd/system/anode.service.d
printf '[Service]\nStandardOutput=append:/run/anode.log\n' >/etc/systemd/system/anode.service.d/log.conf
# The test starts a node five times within a minute, which is the unit's limit. And with cgroups of
# version 1, this nested systemd sometimes fails to spawn a stopped unit, and needs a second attempt.
printf '[Unit]\nStartLimitIntervalSec=0\n' >/etc/systemd/system/anode.service.d/limit.conf
exec env -i container=other /lib/systemd/systemd --system --log-target=null --show-status=no
