#!/usr/bin/env bash
# Creates and lookups a second of two versions of Quorid on this machine, in turns, and the memory of
# their servers: what does a change cost? Prints a table with medians and ratios.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
# shellcheck source=turns.sh
source "$root/tools/benchmarks/turns.sh"
# shellcheck source=quorid.sh
source "$root/tools/benchmarks/quorid.sh"

usage() {
    cat <<END
usage: versions.sh OLD NEW [options]
$TURNS_OPTIONS
    --searched      the servers of NEW have built their search index
OLD and NEW are programs (release builds); each has three servers with TLS as \`quorid demo\` starts them. Needs
python3.
END
}

programs=() searched=false
while (($#)); do
    case $1 in
        --help) usage && exit ;;
        --searched) searched=true && shift ;;
        -*) turns_option "$1" "${2-}" && shift 2 ;;
        *) programs+=("$1") && shift ;;
    esac
done
[[ ${#programs[@]} -eq 2 ]] || { usage >&2 && exit 2; }
for program in "${programs[@]}"; do need_program "$program"; done
declare -A program_of=([old]=$(realpath "${programs[0]}") [new]=$(realpath "${programs[1]}"))

dir=$(mktemp -d "${TMPDIR:-/tmp}/quorid-versions.XXXXXX")
end() {
    end_quorid
    rm -rf "$dir"
}
trap end EXIT
cd "$dir"

systems=(new old)
titles=([new]=new [old]=old)
for system in "${systems[@]}"; do start_quorid "${program_of[$system]}" "$system"; done
if $searched; then
    for server in $(sed -n 's/^QUORID_SERVERS=//p' new/environment | tr , ' '); do
        with_quorid "${program_of[new]}" new get all --where 'real_name=nobody*' --servers "$server" --consistency stale >/dev/null
    done
fi
# Both get their requests from NEW, because the accounts of `quorid bench` may differ between versions.
fill() { fill_quorid "${program_of[new]}" "$1" "${2:-$left}"; }
load() { load_quorid "${program_of[new]}" "$1" "$2" "$3" "$seconds" "$accounts"; }
memory() {
    # shellcheck disable=SC2046 # process ids
    mib_of $(servers_of_quorid "$1")
}
count() { count_quorid "${program_of[$1]}" "$1"; }
# Both are filled in turns. A cluster that rests for long merges its deferred rows, and would begin with less to do.
slice=20000
for ((left = accounts; left > slice; left -= slice)); do
    for system in "${systems[@]}"; do fill "$system" "$slice"; done
done
measure_in_turns
