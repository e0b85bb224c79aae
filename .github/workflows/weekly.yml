name: Weekly

on:
  schedule:
    - cron: '17 3 * * 1'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  all:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container:
      image: rust:bookworm
      # The Docker engine below cannot keep its data on the container's overlay file system.
      options: --privileged --init --volume /var/lib/docker
    env:
      # The tests connect to containers by IP address, so they cannot use the runner's engine.
      DOCKER_HOST: unix:///run/test-docker.sock
    steps:
      - uses: actions/checkout@v5
        with:
          # The tests of upgrades build the releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - run: .github/prepare.sh
      - uses: taiki-e/install-action@v2
        with:
          tool: cargo-deny,cargo-nextest
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - uses: Swatinem/rust-cache@v2
      - name: Start Docker
        run: |
          apt-get update
          apt-get install -y --no-install-recommends docker.io docker-compose
          dockerd --host "$DOCKER_HOST" >"$RUNNER_TEMP/dockerd.log" 2>&1 &
          timeout 60 sh -c 'until docker info; do sleep 1; done' || { cat "$RUNNER_TEMP/dockerd.log"; exit 1; }
      - run: .ci/run --all --strict
      # Report advisories even if a suite failed before the suite `deny`.
      - if: failure()
        run: cargo deny check
