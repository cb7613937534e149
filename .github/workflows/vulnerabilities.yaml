# Reports known flaws that Meros' code can reach, in its dependencies or in the latest Go.
# It is not part of .ci/run, whose result depends on the tree alone.
name: Vulnerabilities

on:
  schedule:
    - cron: "17 5 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  govulncheck:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    container: golang:1.27-bookworm # the tag follows the patch releases
    env:
      GOFLAGS: -buildvcs=false
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: go run golang.org/x/vuln/cmd/govulncheck@latest ./...
