name: CI

on:
  push:
    branches: ["**"]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  # The README's commands, as an ordinary user.
  npm-test:
    strategy:
      fail-fast: false
      matrix:
        system: [ubuntu-24.04, macos-15]
    runs-on: ${{ matrix.system }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with: { node-version: 24, cache: npm }
      - run: npm ci
      - run: npm test

  # The gate uses Debian's builds of other programs. It needs root to create networks and run Docker.
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container:
      image: node:24-bookworm
      options: --privileged --init --volume /var/lib/docker --sysctl net.ipv6.conf.all.disable_ipv6=0
    steps:
      # The tests of upgrades run an earlier release from the history.
      - uses: actions/checkout@v5
        with: { fetch-depth: 0 }
      - uses: mamba-org/setup-micromamba@v2
        with: { init-shell: none }
      - run: .ci/run
