name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        tier: ["", --slow]
    container: # .ci/run needs Debian and root, and makes namespaces and cgroups
      image: golang:1.27-bookworm
      options: --privileged --init --cgroupns=host
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade tests build earlier releases
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2 # for the programs that Debian lacks
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Allow user namespaces without root, which Ubuntu restricts
        run: |
          restriction=/proc/sys/kernel/apparmor_restrict_unprivileged_userns
          [ ! -e "$restriction" ] || echo 0 > "$restriction"
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache/go-build
            ~/.cache/staticcheck
            /go/pkg/mod
          key: go${{ matrix.tier }}.${{ hashFiles('**/go.sum') }}.${{ github.sha }}
          restore-keys: |
            go${{ matrix.tier }}.${{ hashFiles('**/go.sum') }}.
      - run: .ci/run ${{ matrix.tier }}
