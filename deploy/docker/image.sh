#!/usr/bin/env bash
# Builds quorid as one static file, and a container image that contains only this program.
set -euo pipefail

usage() {
    cat <<'END'
Usage: image.sh [--profile dev|release] [--tag NAME:TAG] [--binary-only]

  --profile      dev (no optimisation) or release; release, or $QUORID_PROFILE, unless given
  --tag          of the image; quorid:latest unless given
  --binary-only  leave the image out: only target/static/<profile>/quorid
END
}

fail() {
    printf 'error: %s\n' "$1" >&2
    [[ -z ${2-} ]] || printf '  try: %s\n' "$2" >&2
    exit 1
}

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
top=$(cd "$here/../.." && pwd)
profile=${QUORID_PROFILE:-release}
tag=quorid:latest
image=yes
while (($#)); do
    case $1 in
        --profile) profile=${2-}; shift ;;
        --tag) tag=${2-}; shift ;;
        --binary-only) image=no ;;
        -h | --help) usage; exit 0 ;;
        *) usage >&2; exit 2 ;;
    esac
    shift || { usage >&2; exit 2; }
done
case $profile in
    dev) built=debug ;;
    release) built=release ;;
    *) usage >&2; exit 2 ;;
esac
[[ -n $tag ]] || { usage >&2; exit 2; }

# Since version 2.34, glibc contains its name services. With an older one, a static program loads them from files that
# the image lacks, and cannot resolve host names.
libc=$(getconf GNU_LIBC_VERSION 2>/dev/null || true)
oldest=$(printf '%s\n' "glibc 2.34" "${libc:-none}" | sort -V | head -n 1)
[[ $libc == glibc* && $oldest == "glibc 2.34" ]] ||
    fail "the C library here is \`${libc:-unknown}\`; a static quorid needs glibc 2.34 or newer" \
        "building on Debian 12, Ubuntu 22.04, or newer"

# Only the last step differs from an ordinary build: all other crates are shared with `cargo build`. Cargo writes the
# static program over the ordinary one, so that one is moved aside and restored.
target=${CARGO_TARGET_DIR:-$top/target}
[[ $target == /* ]] || target=$PWD/$target
ordinary=$target/$built/quorid
aside=$ordinary.ordinary
static=$target/static/$profile/quorid
mkdir -p "$(dirname "$static")"
context=
leave() {
    # `mv` does nothing if both names refer to the same file, so remove one of them.
    if [[ $aside -ef $ordinary ]]; then rm -f "$aside"; fi
    [[ ! -e $aside ]] || mv -f "$aside" "$ordinary"
    [[ -z $context ]] || rm -rf "$context"
}
trap leave EXIT
[[ ! -e $ordinary ]] || ln -f "$ordinary" "$aside"

# A release has the same bytes wherever it is built, because all local paths are replaced. So its crates are not
# shared with `cargo build --release`.
if [[ $profile == release ]]; then
    cargo_home=${CARGO_HOME:-$HOME/.cargo}
    "${CARGO:-cargo}" fetch --locked --quiet --manifest-path "$top/Cargo.toml"
    sources=("$cargo_home"/registry/src/*)
    flags=${RUSTFLAGS-}
    flags=${flags// /$'\x1f'}
    # If several prefixes match a path, the last one counts.
    for path in "$top=/quorid" "$target=/quorid/target" "$cargo_home=/cargo" "${sources[@]/%/=/cargo}"; do
        flags+=${flags:+$'\x1f'}--remap-path-prefix=$path
    done
    export CARGO_ENCODED_RUSTFLAGS=$flags
    # A package is built once and runs everywhere, so it gets the slow link step that makes the server faster.
    export CARGO_PROFILE_RELEASE_LTO=${CARGO_PROFILE_RELEASE_LTO:-fat}
fi
"${CARGO:-cargo}" rustc --locked --profile "$profile" --target-dir "$target" \
    --manifest-path "$top/Cargo.toml" --package quorid --bin quorid \
    -- -C target-feature=+crt-static -C strip=debuginfo ||
    fail "cargo could not build the static quorid; its reason stands above" \
        "installing the C library's static files (Debian: libc6-dev, Fedora: glibc-static)"
cp -f "$ordinary" "$static.new"
mv -f "$static.new" "$static"
headers=$(LC_ALL=C readelf -lW "$static") ||
    fail "readelf could not read $static" "installing binutils"
if [[ $headers == *INTERP* ]]; then
    fail "$static is not static: it asks for a dynamic loader"
fi
[[ $image == yes ]] || exit 0

context=$(mktemp -d)
"$here/context.sh" "$static" "$context"
# Print docker's output only on failure, because the older builder always prints a warning.
said=$(docker build --quiet --tag "$tag" "$context" 2>&1) || {
    printf '%s\n' "$said" >&2
    fail "docker could not build the image $tag; its reason stands above"
}
docker image inspect --format "image $tag: {{.Size}} bytes" "$tag"
