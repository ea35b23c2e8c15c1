apiVersion: v2
name: anode
description: A transactional, replicated, in-memory key-value store
home: https://github.com/anodekv/anode
kubeVersion: ">=1.30.0-0"
# `make release` sets both versions.
version: 0.0.0
appVersion: latest
