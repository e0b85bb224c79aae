#!/usr/bin/env bash
# Builds the packages of the last commit in two different directories, and checks that they are identical.
# This takes as long as two releases. With CARGO_PROFILE_RELEASE_LTO=off it is faster, and still shows whether paths
# matter.
set -euo pipefail
top=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
work=$(realpath -m "${CARGO_TARGET_DIR:-$top/target}/reproducible")
commit=$(git -C "$top" rev-parse HEAD)
unset CARGO_TARGET_DIR SOURCE_DATE_EPOCH

rm -rf "$work"
for clone in one another/directory; do
    git clone --quiet --shared --no-checkout "$top" "$work/$clone"
    git -C "$work/$clone" checkout --quiet --detach "$commit"
    "$work/$clone/deploy/packages/build.sh" deb tarball image
done
cd "$work"
sums() { (cd "$1/target/packages" && sha256sum ./*); }
if ! diff <(sums one) <(sums another/directory); then
    echo "error: the packages differ; try: diffoscope $work/{one,another/directory}/target/packages/*.tar.gz" >&2
    exit 1
fi
sums one
echo 'both builds gave these packages'
