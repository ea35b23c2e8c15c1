name: check

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-latest
    container:
      image: golang:1.26-bookworm
      # The tests run in a user namespace, and keep journals in /dev/shm.
      options: --privileged --shm-size=4g
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the linter compares with a release
      - run: bash .ci/run check
        env: # the checkout belongs to another user than the container's
          GIT_CONFIG_COUNT: 1
          GIT_CONFIG_KEY_0: safe.directory
          GIT_CONFIG_VALUE_0: "*"
