#!/usr/bin/env bash
# Builds the program of the released version from this repository's history, and prints its path.
#
#   released.sh          builds it, unless it is there; if $QUORID_RELEASED names a program, that is the one
#   released.sh --deb    also makes its Debian package, by that version's own script, and prints the package's path
#   released.sh --can    ends with 77 and the reason if there is nothing to build it from
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

# The last commit of the released version.
commit=d7c6f7ed5373a1b84dae2cedaa001d75943195e9

if [ -n "${QUORID_RELEASED:-}" ] && [ "${1:-}" != --deb ]; then
    realpath -e -- "$QUORID_RELEASED"
    exit
fi
if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
    echo "error: this copy has no history with the released version, commit ${commit:0:7}" \
        "(needed: a full clone, or QUORID_RELEASED=PROGRAM)" >&2
    exit 77
fi
[ "${1:-}" != --can ] || exit 0

target=$(realpath -m -- "${CARGO_TARGET_DIR:-target}")
released=$target/released/$commit
program=$released/debug/quorid
if [ ! -x "$program" ]; then
    mkdir -p "$released/source"
    git archive "$commit" | tar x -C "$released/source"
    # Dependencies are compiled once for both versions, in one build directory. Cargo tells the crates of two workspaces
    # apart by their paths below the workspace only, so these are one directory deeper.
    mv "$released/source/Cargo.lock" "$released"
    # Crates are shared only between equal profiles, so today's replace those of that version.
    profiles='/^\[profile\./,/^\[patch/'
    {
        sed -E -e 's:"(crates|vendor):"source/\1:g' -e "$profiles{/^\[patch/!d}" "$released/source/Cargo.toml"
        sed -n "$profiles{/^\[patch/!p}" Cargo.toml
    } >"$released/Cargo.toml"
    rm "$released/source/Cargo.toml"
    (cd "$released" && CARGO_BUILD_BUILD_DIR=$target CARGO_TARGET_DIR=$released \
        cargo build --locked --features quorid/as-tested >&2)
fi
if [ "${1:-}" != --deb ]; then
    echo "$program"
    exit
fi

# The script for packages needs the workspace as it was released.
workspace=$(mktemp -d)
trap 'rm -rf "$workspace"' EXIT
git archive "$commit" | tar x -C "$workspace"
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct "$commit") "$workspace/deploy/packages/build.sh" deb --profile dev \
    --program "$program" --out "$released" >&2
echo "$released"/quorid_*.deb
