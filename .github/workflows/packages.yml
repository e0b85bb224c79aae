name: Packages

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: rust:bookworm
      # buildah mounts file systems.
      options: --privileged
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: .github/prepare.sh
      - run: apt-get update && apt-get install -y --no-install-recommends buildah
      - run: make packages
      - uses: actions/upload-artifact@v5
        with:
          name: packages
          path: target/packages/
          if-no-files-found: error
