#!/bin/sh
# A removal stops the node, and keeps its data, keys and user. dpkg says "remove" for it, and rpm 0.
set -e
case $1 in
  remove | 0) [ ! -d /run/systemd/system ] || systemctl disable --now anode.service anode-backup.service ;;
esac
