#!/bin/sh
# This never starts or restarts a node: unattended upgrades would restart all of them at once.
set -e
getent group anode >/dev/null || groupadd --system anode
getent passwd anode >/dev/null || useradd --system --gid anode --home-dir /var/lib/anode --no-create-home --shell /usr/sbin/nologin anode

for file in /usr/local/bin/anode /etc/systemd/system/anode.service /etc/systemd/system/anode-backup.service; do
  [ ! -f "$file" ] || echo "anode: $file hides the file of this package; delete it unless you want that."
done
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload || true
  if systemctl is-active --quiet anode.service; then
    echo "anode: the node runs its earlier version until 'systemctl restart anode'. Restart one host after the other."
  fi
fi
[ -e /etc/anode/anode.yaml ] || echo "anode: to make this host a node, see 'anode setup --help'."
