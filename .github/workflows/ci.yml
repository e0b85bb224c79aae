name: CI

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  run:
    name: ${{ matrix.part }}
    strategy:
      fail-fast: false
      matrix:
        part: [tests, checks, suites]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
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
      - if: matrix.part == 'tests'
        uses: taiki-e/install-action@v2
        with:
          tool: cargo-nextest
      - if: matrix.part == 'suites'
        uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - uses: Swatinem/rust-cache@v2
        with:
          key: ${{ matrix.part }}
          save-if: ${{ github.ref == 'refs/heads/main' }}
      # Caches are saved in reverse order, so this one is saved before rust-cache prunes target/.
      - name: Cache Python packages, downloaded applications and the last release
        if: matrix.part != 'tests'
        uses: actions/cache@v4
        with:
          path: |
            target/venvs
            target/programs
            target/released/*/quorid
          key: ${{ matrix.part }}-${{ hashFiles('tests/locks/*.txt', 'tests/testkit/programs.txt', 'compatibility/released.sh') }}
          restore-keys: ${{ matrix.part }}-
      - run: .ci/run ${{ matrix.part }}
