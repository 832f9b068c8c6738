# Runs all tests each night, and before a release.
name: Full suite

on:
  schedule: [{ cron: "17 2 * * *" }]
  workflow_call:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  full:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      image: node:24-bookworm
      options: --privileged --init --volume /var/lib/docker --sysctl net.ipv6.conf.all.disable_ipv6=0
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with: { go-version-file: examples/gossipsub/go.mod, cache: false }
      - uses: mamba-org/setup-micromamba@v2
        with: { init-shell: none }
      - run: .ci/run full
