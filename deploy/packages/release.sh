#!/usr/bin/env bash
# Creates and signs the files of a release: docs/releasing.md.
set -euo pipefail

usage() {
    cat <<'END'
Usage: release.sh --key FILE     target/release-VERSION, of the tagged commit
       release.sh --rehearse     the same of an unoptimised build, with a key that is thrown away, and checks the result
END
}

fail() {
    printf 'error: %s\n' "$1" >&2
    [[ -z ${2-} ]] || printf '  try: %s\n' "$2" >&2
    exit 1
}

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
top=$(cd "$here/../.." && pwd)
target=$(realpath -m "${CARGO_TARGET_DIR:-$top/target}")
version=$(sed -n '/^\[workspace.package\]/,/^\[/s/^version = "\(.*\)"/\1/p' "$top/Cargo.toml")
signers=$here/signers
profile=release
out=$target/release-$version
case ${1-} in
    --key)
        key=${2-}
        [[ -r $key && -r $key.pub ]] || fail "there is no key $key with its public part, $key.pub"
        [[ -z $(git -C "$top" status --porcelain) ]] || fail "not all files are committed" "git status"
        [[ $(git -C "$top" tag --points-at HEAD) == *"v$version"* ]] ||
            fail "the last commit has not the tag v$version" "git tag --sign v$version"
        grep -q "^## $version " "$top/CHANGELOG.md" || fail "CHANGELOG.md has no heading for $version"
        grep -qF "$(cut -d' ' -f1,2 "$key.pub")" "$signers" || fail "$key.pub is not in $signers, so nobody could check"
        ! grep -q '^Maintainer: .*\.invalid>' "$here/debian/control" ||
            fail "nobody maintains the Debian package" "write a name and an address into $here/debian/control"
        ;;
    --rehearse)
        work=$(mktemp -d)
        trap 'rm -rf "$work"' EXIT
        key=$work/key signers=$work/signers profile=dev out=$target/release-rehearsed
        ssh-keygen -q -t ed25519 -N '' -f "$key"
        echo "releases namespaces=\"quorid-release\" $(<"$key.pub")" >"$signers"
        ;;
    -h | --help) usage && exit 0 ;;
    *) usage >&2 && exit 2 ;;
esac

rm -rf "$out"
"$here/build.sh" deb tarball image --profile "$profile" --out "$out"
name=quorid-$version
archive=$out/$name-linux-$(uname -m).tar.gz
tar --extract --gzip --file "$archive" --to-stdout --wildcards '*/sbom.cdx.json' >"$out/$name.cdx.json"
git -C "$top" archive --format tar --prefix "$name/" HEAD | gzip -9n >"$out/$name-source.tar.gz"
cd "$out"
sha256sum -- * >SHA256SUMS
ssh-keygen -q -Y sign -f "$key" -n quorid-release SHA256SUMS

check() { # Check the files in the same way as a user who downloads them.
    ssh-keygen -Y verify -f "$signers" -I releases -n quorid-release -s SHA256SUMS.sig <SHA256SUMS &&
        sha256sum --check --ignore-missing SHA256SUMS
}
check || fail "the files in $out are not as they were signed"
if [[ $profile == dev ]]; then
    echo >>"$name.cdx.json"
    ! check >/dev/null 2>&1 || fail "a file that was changed is not noticed"
    sha256sum -- *.deb *.gz *.json >SHA256SUMS
    ! check >/dev/null 2>&1 || fail "checksums that were changed are not noticed"
    rm -r "$out"
    echo "rehearsed: the files of $name can be checked, and changed ones are noticed"
fi
