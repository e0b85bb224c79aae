#!/usr/bin/env bash
# Prepares a workflow's container: installs the version of Rust that Cargo.toml names.
set -euo pipefail

# The checkout belongs to the runner's user, and the steps run as root.
git config --global --add safe.directory "$PWD"
version=$(sed -n 's/^rust-version = "\(.*\)"$/\1/p' Cargo.toml)
rustup toolchain install "$version" --profile minimal --component clippy,rustfmt
rustup default "$version"
