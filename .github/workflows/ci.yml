name: CI

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    # .ci/run installs Debian's packages as root, and makes hosts of namespaces.
    container:
      image: rust:bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          # The test of upgrades builds the last release from the history.
          fetch-depth: 0
          persist-credentials: false
      - run: .github/prepare.sh
      - run: .ci/run
