#!/usr/bin/env bash
# Builds the program of the last release from this repository's history, and prints its path.
#
#   released.sh          builds it, unless it is there or $QUORID_RELEASED names it
#   released.sh --deb    also makes its Debian package, by that version's own script, and prints that path
#   released.sh --can    ends with 77 and the reason if there is nothing to build it from
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

version=0.5.0
commit=b7ef95c594007aeaf9c3f3c1347dc7aacefd6d02
# Matches the names of openraft's crates in a lock file.
openraft_crates='^"(openraft|quorum-set)'

main() {
    local mode=$*
    if [[ -n $mode && $mode != --deb && $mode != --can ]]; then
        echo "Usage: compatibility/released.sh [--deb | --can]" >&2
        exit 2
    fi
    if [[ -n ${QUORID_RELEASED:-} && $mode != --deb ]]; then
        realpath -e -- "$QUORID_RELEASED"
        return
    fi
    if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
        echo "error: this copy has no history with version $version, commit ${commit:0:7}" \
            "(needed: a full clone, or QUORID_RELEASED=PROGRAM)" >&2
        exit 77
    fi
    [ "$mode" != --can ] || return 0

    target=$(realpath -m -- "${CARGO_TARGET_DIR:-target}")
    released=$target/released/$commit
    mkdir -p "$released"
    # A second caller waits for the first one's build.
    exec 8>"$released/lock"
    flock 8
    work=$released/work
    rm -rf "$work"
    trap 'rm -rf "$work"' EXIT
    mkdir -p "$work/source"
    git archive "$commit" | tar x -C "$work/source"
    [ -x "$released/quorid" ] || build >&2
    if [ "$mode" = --deb ]; then
        SOURCE_DATE_EPOCH=$(git log -1 --format=%ct "$commit") "$work/source/deploy/packages/build.sh" deb \
            --profile dev --program "$released/quorid" --out "$released" >&2
        echo "$released"/quorid_*.deb
    else
        echo "$released/quorid"
    fi
}

build() (
    make_workspace
    share_dependencies
    cd "$work"
    QUORID_COMMIT=${commit:0:9} CARGO_TARGET_DIR=target cargo build --workspace --example released
    if ! diff <(openraft_versions source/Cargo.lock) <(openraft_versions Cargo.lock); then
        echo "error: Cargo did not keep the openraft versions that $version was released with"
        exit 1
    fi
    mv target/debug/examples/released "$released/quorid"
)

openraft_versions() { # args: lock file
    awk -v RS= -v own="$openraft_crates" '$4 ~ own { print $4, $7 }' "$1"
}

# Cargo reuses a compiled dependency only with the same version, features and profile. So this is today's workspace,
# with one more member whose example is the released program. As in `make build`, an example brings in the features
# of all dev-dependencies. Today's own crates are not compiled.
#
# The exception is openraft: a mixed cluster must run each version's own consensus code. Cargo allows only one 0.10.x in
# a workspace, so the released version replaces today's.
make_workspace() {
    ln -s "$PWD"/{crates,sim,tests,tools,vendor} "$work"
    # Only one version of the allocator can be linked.
    sed -i "s|^mimalloc = .*version.*|$(grep '^mimalloc = .*version' Cargo.toml)|" "$work/source/Cargo.toml"
    # A lock file cannot have two local packages of one name and version.
    sed -e 's/^members = \[/&"program", /' -e 's/^exclude = \[/&"source", /' -e 's/^version = .*/version = "0.0.0"/' \
        -e "s|^openraft = .*version.*|$(grep '^openraft = .*version' "$work/source/Cargo.toml")|" \
        Cargo.toml >"$work/Cargo.toml"
    # Dependencies that only the released version has keep the versions of its lock file.
    awk -v RS= -v ORS='\n\n' -v own="$openraft_crates" '
        NR == FNR { if ($4 !~ own) { today[$4]; print }; next }
        $1 == "[[package]]" && !($4 in today)' \
        Cargo.lock "$work/source/Cargo.lock" >"$work/Cargo.lock"
    mkdir "$work/program"
    cat >"$work/program/Cargo.toml" <<'TOML'
[package]
name = "released"
edition.workspace = true

[[example]]
name = "released"
path = "../source/crates/cli/src/main.rs"

[dependencies]
mimalloc.workspace = true
quorid = { path = "../source/crates/cli" }
zeroizing-alloc.workspace = true
TOML
}

# Starts the build directory with what `make build` has compiled. In a directory of its own, this build neither changes
# today's files nor holds their lock.
share_dependencies() (
    [ -d "$target/debug/build" ] || return 0
    local copy=$work/target/debug
    mkdir -p "$copy"
    cd "$target/debug"
    exec 7<.cargo-build-lock
    flock --shared 7
    # The compiler replaces a library and never writes into it, so a hard link is as safe as a copy.
    local library=(\( -name '*.rlib' -o -name '*.rmeta' -o -name '*.so' \))
    local files=(find build -path 'build/quorid*' -prune -o -type f)
    "${files[@]}" "${library[@]}" -exec cp -al --parents -t "$copy" {} +
    "${files[@]}" ! "${library[@]}" -exec cp -a --parents -t "$copy" {} +
)

main "$@"
