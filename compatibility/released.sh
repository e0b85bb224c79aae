#!/usr/bin/env bash
# Builds the program of a released version from this repository's history, and prints its path.
#
#   released.sh [VERSION]          builds it, unless it is there; the default is $QUORID_RELEASED, or the last release
#   released.sh --deb [VERSION]    also makes its Debian package, by that version's own script, and prints that path
#   released.sh --tests [VERSION]  builds its CLI tests instead, and prints the path of its source
#   released.sh --can [VERSION]    ends with 77 and the reason if there is nothing to build it from
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

last=0.4.0
declare -A commits=(
    [0.1.0]=d7c6f7ed5373a1b84dae2cedaa001d75943195e9
    [0.2.0]=385408f9131c2ee8405769f7934b179215f3e84f
    [0.3.0]=ac7736e06ea4a4cd200a6d07a209e48c3f5068cc
    [0.4.0]=c52e359bb47affe0cef126dc2f322734785dac8c
)
# Changes the messages that the last release's tests expect to today's wording.
reworded=$PWD/compatibility/reworded.patch
# Matches the names of openraft's crates in a lock file.
openraft_crates='^"(openraft|quorum-set)'

main() {
    local mode=''
    case ${1:-} in --deb | --tests | --can) mode=$1 && shift ;; esac
    if [ -n "${QUORID_RELEASED:-}" ] && [[ -z $mode || $mode == --can ]] && (($# == 0)); then
        realpath -e -- "$QUORID_RELEASED"
        return
    fi
    version=${1:-$last}
    commit=${commits[$version]:-}
    if [ -z "$commit" ] || (($# > 1)); then
        echo "Usage: compatibility/released.sh [--deb | --tests | --can] [VERSION], with one of: ${!commits[*]}" >&2
        exit 2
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
    if [ "$mode" = --tests ]; then
        work=$released/tests
        cmp -s "$reworded" "$work/applied.patch" || build_tests >&2
        echo "$work"
        return
    fi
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

# Builds in the released workspace, whose source stays because the tests read it.
build_tests() (
    rm -rf "$work"
    mkdir "$work"
    share_dependencies
    # New timestamps keep Cargo from reusing our own crates from before the release.
    git archive "$commit" | tar x --touch -C "$work"
    cd "$work"
    [ "$version" != "$last" ] || patch --quiet --no-backup-if-mismatch -p1 <"$reworded"
    QUORID_COMMIT=${commit:0:9} CARGO_TARGET_DIR=target CARGO_INCREMENTAL=0 \
        cargo test --locked --workspace --test commands --no-run
    find target/debug/deps -name 'commands-*' -executable -exec mv {} target/debug/commands \;
    rm -rf target/debug/{.fingerprint,build,deps,quorid}
    cp "$reworded" applied.patch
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
    [ -d "$target/debug/deps" ] || return 0
    mkdir -p "$work/target/debug/deps"
    cd "$target/debug"
    exec 7<.cargo-lock
    flock --shared 7
    cp -a .fingerprint build "$work/target/debug"
    # The compiler replaces a library and never writes into it, so a hard link is as safe as a copy.
    find deps -maxdepth 1 -name 'lib*' ! -name '*.d' -exec ln -t "$work/target/debug/deps" {} +
)

main "$@"
