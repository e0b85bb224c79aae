#!/usr/bin/env bash
# Builds packages of quorid in target/packages: a Debian package, an archive for any Linux, or a container image. All
# contain the static program from image.sh, and a list of all linked libraries (SBOM) with their licences. The first two
# also contain the manual, shell completions and the unit file. The same commit gives the same bytes wherever it is
# built, which reproducible.sh checks.
set -euo pipefail

usage() {
    cat <<'END'
Usage: build.sh deb|tarball|image... [--profile dev|release] [--program FILE] [--revision N] [--out DIR]

  --profile   dev (no optimisation, nothing is compressed) or release; release, or $QUORID_PROFILE, unless given
  --program   a static quorid that is there already, in place of a new build
  --revision  of the Debian package, for another one of the same version; 1 unless given
  --out       where the packages are put; target/packages unless given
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
kinds=()
profile=${QUORID_PROFILE:-release}
program=
revision=1
out=$target/packages
while (($#)); do
    case $1 in
        deb | tarball | image) kinds+=("$1") ;;
        --profile) profile=${2-} && shift ;;
        --program) program=${2-} && shift ;;
        --revision) revision=${2-} && shift ;;
        --out) out=${2-} && shift ;;
        -h | --help) usage && exit 0 ;;
        *) usage >&2 && exit 2 ;;
    esac
    shift || { usage >&2 && exit 2; }
done
((${#kinds[@]})) || { usage >&2 && exit 2; }
licences=/usr/share/common-licenses # Texts of licences that must be included.
command -v dpkg-deb >/dev/null && [[ -e $licences/MPL-2.0 ]] ||
    fail "packages are made on Debian, or a system derived from it: there is no dpkg-deb, or no $licences"
[[ ${kinds[*]} != *image* ]] || command -v buildah >/dev/null ||
    fail "the image is made by buildah, which is not installed" "apt-get install buildah"

# All times in the packages are the time of the commit, so that a build can be reproduced.
if [[ -z ${SOURCE_DATE_EPOCH-} ]]; then
    SOURCE_DATE_EPOCH=$(git -C "$top" log -1 --format=%ct 2>/dev/null) ||
        fail "$top is no clone, so the time of the commit is not known" "SOURCE_DATE_EPOCH=<seconds since 1970>"
fi
export SOURCE_DATE_EPOCH LC_ALL=C TZ=UTC
umask 022

if [[ -z $program ]]; then
    (
        # Crates with C code are compiled again whenever this variable changes, and a dev build shares them with `make build`.
        [[ $profile == release ]] || unset SOURCE_DATE_EPOCH
        "$top/deploy/docker/image.sh" --binary-only --profile "$profile"
    )
    program=$target/static/$profile/quorid
fi
read -r _ version _ < <("$program" --version)
work=$(mktemp -d)
# The image's files belong to other user ids, which only buildah can remove for a user who is not root.
trap 'rm -rf "$work" 2>/dev/null || buildah unshare rm -rf "$work"' EXIT

# Files that several kinds of packages contain.
common=$work/common
mkdir -p "$common/completions" "$out"
"$program" man-pages "$common/man1"
for shell in bash zsh fish; do
    "$program" completions "$shell" >"$common/completions/$shell"
done
python3 "$here/linked.py" "$version" "$common"

same_times() { # args: directory tree
    find "$1" -exec touch --no-dereference --date "@$SOURCE_DATE_EPOCH" {} +
}

# Compresses documentation as Debian requires, without file name and time.
compressed() { # args: file, destination
    gzip -9n <"$1" >"$2"
    chmod 0644 "$2"
}

make_deb() {
    local root=$work/deb architecture compress=(-Zxz) page size
    architecture=$(dpkg --print-architecture)
    [[ $profile == release ]] || compress=(-Znone)
    local name=quorid_${version/-/\~}-${revision}_$architecture.deb
    local documents=$root/usr/share/doc/quorid
    install -D -m 0755 "$program" "$root/usr/bin/quorid"
    install -D -m 0644 "$top/deploy/hosts/quorid.service" "$root/usr/lib/systemd/system/quorid.service"
    sed -i 's:/usr/local/bin/:/usr/bin/:' "$root/usr/lib/systemd/system/quorid.service"
    install -D -m 0644 "$common/completions/bash" "$root/usr/share/bash-completion/completions/quorid"
    install -D -m 0644 "$common/completions/zsh" "$root/usr/share/zsh/vendor-completions/_quorid"
    install -D -m 0644 "$common/completions/fish" "$root/usr/share/fish/vendor_completions.d/quorid.fish"
    mkdir -p "$root/usr/share/man/man1" "$documents"
    for page in "$common"/man1/*; do
        compressed "$page" "$root/usr/share/man/man1/${page##*/}.gz"
    done
    install -m 0644 "$here/debian/copyright" "$here/debian/README.Debian" "$documents"
    compressed "$common/licences.txt" "$documents/licences.txt.gz"
    compressed "$common/sbom.cdx.json" "$documents/sbom.cdx.json.gz"
    compressed "$top/CHANGELOG.md" "$documents/changelog.gz"
    cat >"$work/changelog" <<END
quorid (${version/-/\~}-$revision) stable; urgency=medium

  * Quorid $version: see changelog.gz.

 -- $(sed -n 's/^Maintainer: //p' "$here/debian/control")  $(date --rfc-email --date "@$SOURCE_DATE_EPOCH")
END
    compressed "$work/changelog" "$documents/changelog.Debian.gz"

    install -d "$root/DEBIAN"
    install -m 0755 "$here"/debian/{postinst,prerm,postrm} "$root/DEBIAN"
    (cd "$root" && find usr -type f -print0 | sort -z | xargs -0 md5sum) >"$root/DEBIAN/md5sums"
    # Count files only, because the size of a directory depends on the file system.
    size=$(find "$root/usr" -type f -printf '%s\n' | awk '{ sum += $1 } END { print int((sum + 1023) / 1024) }')
    sed -e "s/@version@/${version/-/\~}-$revision/" -e "s/@architecture@/$architecture/" \
        -e "s/@size@/$size/" "$here/debian/control" >"$root/DEBIAN/control"
    same_times "$root"
    dpkg-deb --root-owner-group "${compress[@]}" --build "$root" "$out/$name" >/dev/null
    echo "$out/$name: $(stat -c %s "$out/$name") bytes"
}

make_tarball() {
    local name=quorid-$version-linux-$(uname -m) level=-9n
    local root=$work/tarball/$name
    [[ $profile == release ]] || level=-1n
    mkdir -p "$root"
    install -m 0755 "$program" "$root/quorid"
    cp -r "$common/man1" "$common/completions" "$common/licences.txt" "$common/sbom.cdx.json" "$root"
    cp "$top"/{LICENSE-APACHE,LICENSE-MIT,CHANGELOG.md} "$top/deploy/hosts/quorid.service" "$root"
    same_times "$root"
    tar --create --directory "$work/tarball" --sort name --owner 0 --group 0 --numeric-owner --format gnu \
        --mode 'u=rwX,go=rX' "$name" | gzip "$level" >"$out/$name.tar.gz"
    echo "$out/$name.tar.gz: $(stat -c %s "$out/$name.tar.gz") bytes"
}

# Writes the image as a file for `docker load`. buildah builds it, because `docker build` records the current time.
make_image() {
    local name=quorid-$version-image-$(uname -m).tar.gz context=$work/image level=-9n
    local buildah=(buildah --root "$work/storage" --runroot "$work/run" --storage-driver vfs)
    [[ $profile == release ]] || level=-1n
    mkdir "$context"
    "$top/deploy/docker/context.sh" "$program" "$context"
    install -D -m 0644 -t "$context/directories/usr/share/doc/quorid" \
        "$common/licences.txt" "$common/sbom.cdx.json" "$top"/{LICENSE-APACHE,LICENSE-MIT}
    # Only Docker's format has a health check.
    "${buildah[@]}" build --quiet --format docker --isolation chroot --identity-label=false \
        --timestamp "$SOURCE_DATE_EPOCH" --tag quorid "$context" >/dev/null
    "${buildah[@]}" push --quiet quorid "docker-archive:$work/built.tar"
    python3 "$here/same_image.py" "$work/built.tar" "quorid:$version" | gzip "$level" >"$out/$name"
    echo "$out/$name: $(stat -c %s "$out/$name") bytes"
}

for kind in "${kinds[@]}"; do
    "make_$kind"
done
