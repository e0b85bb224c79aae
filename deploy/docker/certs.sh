#!/usr/bin/env bash
# Creates the certificates for a cluster of containers, each in its own volume, so that a server sees no key except
# its own.
set -euo pipefail

usage() {
    cat <<'END'
Usage: certs.sh [--image NAME:TAG] [--volumes PREFIX] [--label KEY=VALUE]

Makes these volumes, or leaves those alone that are there:
  PREFIX-ca                          the authority; mounted by no server: keep a copy, and its key
                                     away from others
  PREFIX-s1, PREFIX-s2, PREFIX-s3    ca.crt and a server's own certificate and key
  PREFIX-operator                    ca.crt and an operator's

  --image    the image of quorid; quorid:latest, or $QUORID_IMAGE, unless given
  --volumes  quorid-certs, or $QUORID_CERTS, unless given
  --label    for the volumes
END
}

fail() {
    printf 'error: %s\n' "$1" >&2
    [[ -z ${2-} ]] || printf '  try: %s\n' "$2" >&2
    exit 1
}

image=${QUORID_IMAGE:-quorid:latest}
prefix=${QUORID_CERTS:-quorid-certs}
label=
while (($#)); do
    case $1 in
        --image) image=${2-}; shift ;;
        --volumes) prefix=${2-}; shift ;;
        --label) label=${2-}; shift ;;
        -h | --help) usage; exit 0 ;;
        *) usage >&2; exit 2 ;;
    esac
    shift || { usage >&2; exit 2; }
done
docker image inspect "$image" >/dev/null 2>&1 ||
    fail "there is no image $image here" "deploy/docker/image.sh --tag $image"

# Temporary containers for copying files, which are never started, and volumes that are not complete yet.
containers=()
unfinished=()
leave() {
    ((${#containers[@]} == 0)) || docker rm --force --volumes "${containers[@]}" >/dev/null || true
    ((${#unfinished[@]} == 0)) || docker volume rm "${unfinished[@]}" >/dev/null || true
}
trap leave EXIT

there() {
    docker volume inspect "$1" >/dev/null 2>&1
}

# Runs quorid in a container with a volume at /etc/quorid. args: volume, arguments of quorid
quorid_in() {
    local volume=$1
    shift
    docker run --rm --network none ${label:+--label "$label"} \
        --volume "$volume:/etc/quorid" "$image" "$@" >/dev/null
}

authority=$prefix-ca
if ! there "$authority"; then
    docker volume create ${label:+--label "$label"} "$authority" >/dev/null
    unfinished=("$authority")
    quorid_in "$authority" cert ca --out /etc/quorid ||
        fail "no authority was made in the volume $authority; the reason stands above"
    unfinished=()
    echo "made $authority"
fi
source=$(docker create ${label:+--label "$label"} --volume "$authority:/etc/quorid" "$image")
containers+=("$source")

# Creates a volume with a certificate. args: suffix of the volume's name, name in the certificate, arguments of
# `quorid cert`
make() {
    local volume=$prefix-$1 name=$2 file container
    shift 2
    if there "$volume"; then
        echo "left $volume as it was"
        return
    fi
    # Create the certificate in the authority's volume, because its key is there. A file from an earlier run is
    # replaced.
    quorid_in "$authority" cert "$@" --ca /etc/quorid --force ||
        fail "no certificate was made for $name; the reason stands above"
    docker volume create ${label:+--label "$label"} "$volume" >/dev/null
    unfinished=("$volume")
    container=$(docker create ${label:+--label "$label"} \
        --volume "$volume:/etc/quorid" "$image")
    containers+=("$container")
    # Copy as an archive, which keeps owner and mode, so that only the image's user can read the key.
    for file in ca.crt "$name.crt" "$name.key"; do
        docker cp "$source:/etc/quorid/$file" - | docker cp - "$container:/etc/quorid" ||
            fail "$file could not be copied to the volume $volume; the reason stands above"
    done
    unfinished=()
    echo "made $volume"
}

# The certificates are valid for the servers' names, which containers use, and for published ports of this machine.
for server in s1 s2 s3; do
    make "$server" "$server" server "$server" \
        --host "$server" --host localhost --host 127.0.0.1
done
make operator operator admin operator
