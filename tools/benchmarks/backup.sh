#!/usr/bin/env bash
# What a backup costs while accounts are created: their rate and longest gap, seconds, size and memory. Then the time to
# restore it, and to recover the survivor of three servers.
#     backup.sh PROGRAM [ACCOUNTS]
# PROGRAM is a release build. Three servers with TLS run as `quorid demo` starts them, and are filled with ACCOUNTS (1000000)
# accounts. Sixteen clients create more, alone and then beside the backup. Needs python3.
set -euo pipefail

[[ $# -ge 1 ]] || { echo 'usage: backup.sh PROGRAM [ACCOUNTS]' >&2 && exit 2; }
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
# shellcheck source=quorid.sh
source "$root/tools/benchmarks/quorid.sh"
need_program "$1"
program=$(realpath "$1") accounts=${2:-1000000}

dir=$(mktemp -d "${TMPDIR:-/tmp}/quorid-backup.XXXXXX")
server=
end() {
    end_quorid
    [[ -z $server ]] || { kill "$server" && wait "$server"; } 2>/dev/null || true
    rm -rf "$dir"
}
trap end EXIT
cd "$dir"

# Runs a command and says how long it took, and the most memory that it had. Its output is in `told`.
timed() { # what it is called; a command line
    python3 - "$@" <<'END'
import os, subprocess, sys, time
began = time.monotonic()
with open("told", "wb") as told:
    command = subprocess.Popen(sys.argv[2:], stdout=told)
    _, status, used = os.wait4(command.pid, 0)
took = time.monotonic() - began
if status:
    sys.exit(f"error: {sys.argv[1]} failed")
print(f"{sys.argv[1]}: {took:.1f} s, {used.ru_maxrss / 1024:.0f} MiB of memory at most", flush=True)
END
}

told() { # a field
    python3 -c 'import json, sys; print(json.load(open("told"))[sys.argv[1]])' "$1"
}

creates() { # for how many seconds; what is beside them
    with_quorid "$program" cluster bench create --clients 16 --connections 1 --seconds "$1" --output json |
        python3 -c '
import json, sys
found = json.load(sys.stdin)
latency = found["latency_us"]
print("creates, %s: %.0f/s, p50 %.1f ms, p99 %.1f ms, longest gap %.0f ms, failed %d" % (
    sys.argv[1], found["per_second"], latency["p50"] / 1000, latency["p99"] / 1000, found["longest_gap_ms"], found["failed"]))' "$2"
}

# The most that each server ever had, MiB.
peaks() {
    local process
    for process in $(servers_of_quorid cluster); do
        awk '/^VmHWM/ { printf "%d ", $2 / 1024 }' "/proc/$process/status"
    done
    echo
}

start_quorid "$program" cluster
fill_quorid "$program" cluster "$accounts"
creates 10 'alone'
echo "memory of the servers at most before the backup, MiB: $(peaks)"
# Longer than the backup takes, so that it is never alone.
creates 30 'beside the backup' &
busy=$!
(
    while read -r line; do export "${line?}"; done <cluster/environment
    timed 'backup, written and checked' "$program" backup a.backup --unencrypted --output json
)
kill -0 "$busy" || echo 'the backup took longer than the creates beside it'
wait "$busy"
echo "memory of the servers at most, MiB: $(peaks)"
digest=$(told digest)
echo "size of the file: $(told file_bytes) bytes, of its rows: $(told bytes) bytes, $(told accounts) accounts"
timed 'verified' "$program" backup verify a.backup --output json

# Nobody is left of the three, and then one is.
end_quorid
timed 'restored' "$program" restore a.backup --data-dir restored --name s1 \
    --client-address 127.0.0.1:7400 --peer-address 127.0.0.1:7401 --output json
timed 'the restored directory checked' "$program" check restored --output json
restored=$(python3 -c 'import json; print(json.load(open("told"))["state"]["digest"])')
[[ $restored == "$digest" ]] || { echo "error: restored $restored, not $digest" >&2 && exit 1; }
echo "digest of the backup and of what was restored: $digest"

began=$(date +%s%N)
timed 'survivor recovered' "$program" recover cluster/demo/s3 --yes --output json
touch ready
"$program" serve --config cluster/demo/s3.toml >ready 2>serve.log &
server=$!
until grep -q '^ready: ' ready; do
    kill -0 "$server" || { tail -5 serve.log >&2 && exit 1; }
    sleep 0.05
done
echo "from the command to recover until the server is ready: $((($(date +%s%N) - began) / 1000000)) ms"
