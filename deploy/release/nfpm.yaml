# The .deb and the .rpm. The script build prepares the files.
name: anode
version: ${VERSION}
arch: ${ARCHITECTURE}
section: database
maintainer: The anode project
homepage: https://github.com/anodekv/anode
license: Apache-2.0
description: |-
  Transactional, replicated, in-memory key-value store
  The server and its command line. "anode setup" makes this host a node.
rpm:
  buildhost: localhost
overrides:
  deb: {depends: [passwd]}
  rpm: {depends: [/usr/sbin/useradd]}
scripts:
  postinstall: postinstall.sh
  preremove: preremove.sh
contents:
  - {src: files/anode, dst: /usr/bin/anode}
  - {src: anode.service, dst: /usr/lib/systemd/system/anode.service}
  - {src: anode-backup.service, dst: /usr/lib/systemd/system/anode-backup.service}
  - {dst: /etc/anode, type: dir}
  - {src: needrestart.conf, dst: /etc/needrestart/conf.d/anode.conf, type: config|noreplace, file_info: {mode: 0644}}
  - {src: files/completions/anode.bash, dst: /usr/share/bash-completion/completions/anode}
  - {src: files/completions/anode.fish, dst: /usr/share/fish/vendor_completions.d/anode.fish}
  - {src: files/completions/anode.zsh, dst: /usr/share/zsh/vendor-completions/_anode, packager: deb}
  - {src: files/completions/anode.zsh, dst: /usr/share/zsh/site-functions/_anode, packager: rpm}
  - {src: files/man1/*, dst: /usr/share/man/man1/}
  - {dst: /usr/share/doc/anode, type: dir}
  - {src: files/LICENSE, dst: /usr/share/doc/anode/copyright}
  - {src: files/LICENSE*, dst: /usr/share/doc/anode/}
  - {src: files/*.md, dst: /usr/share/doc/anode/}
  - {src: files/docs, dst: /usr/share/doc/anode/docs, type: tree}
  - {src: files/deploy, dst: /usr/share/doc/anode/deploy, type: tree}
  - {src: files/examples, dst: /usr/share/doc/anode/examples, type: tree}
