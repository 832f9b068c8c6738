name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  npm-only:
    name: ${{ matrix.name }}
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        include:
          - { name: check, command: npm run check }
          - { name: unit and smoke, command: npm test }
          - { name: simulation, command: npm run test:simulation }
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with: { node-version: 24, cache: npm }
      - run: npm ci
      - run: ${{ matrix.command }}

  # These tests use Debian's builds of other programs. They need root to mount disks, create networks and run Docker.
  debian:
    name: ${{ matrix.project }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: node:24-bookworm
      options: --privileged --init --volume /var/lib/docker
    strategy:
      fail-fast: false
      matrix:
        project: [system, interop, kubernetes]
    steps:
      - uses: actions/checkout@v5
      - if: matrix.project == 'kubernetes'
        uses: mamba-org/setup-micromamba@v2
        with: { init-shell: none }
      - run: .ci/run ${{ matrix.project }}
