# Runs all tests each night, and before a release. Each folder has its own job, so a failure needs only a short rerun.
name: Full suite

on:
  schedule: [{ cron: "17 2 * * *" }]
  workflow_call:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  # The list comes from the files, so that a new folder cannot be forgotten.
  folders:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      list: ${{ steps.find.outputs.list }}
    steps:
      - uses: actions/checkout@v5
      - id: find
        run: |
          list=$(git ls-files '*.test.ts' | grep -oE '^(test/)?[^/]+' | jq --null-input --raw-input --compact-output '[inputs] | unique')
          echo "list=$list" >>"$GITHUB_OUTPUT"

  full:
    needs: folders
    strategy:
      fail-fast: false
      matrix:
        folder: ${{ fromJSON(needs.folders.outputs.list) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: node:24-bookworm
      options: --privileged --init --volume /var/lib/docker --sysctl net.ipv6.conf.all.disable_ipv6=0
    steps:
      # The tests of upgrades run earlier releases from the history.
      - uses: actions/checkout@v5
        with: { fetch-depth: 0 }
      - uses: actions/setup-go@v6
        with: { go-version-file: examples/gossipsub/go.mod, cache: false }
      - uses: mamba-org/setup-micromamba@v2
        with: { init-shell: none }
      - run: .ci/run full ${{ matrix.folder }}
