#!/usr/bin/env bash
# Searches and logins a second by LDAP, Quorid beside OpenLDAP, on this machine, in turns: prints a table with medians
# and ratios.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
# shellcheck source=turns.sh
source "$root/tools/benchmarks/turns.sh"
# shellcheck source=quorid.sh
source "$root/tools/benchmarks/quorid.sh"

usage() {
    cat <<END
usage: ldap.sh [options]
$TURNS_OPTIONS
    --tls-only      measure only with TLS
Both have the same accounts and passwords, and get the same requests of the same clients, each with a connection, with TLS and
without. Quorid has three servers, and its leader is asked; each search sees all that was acknowledged before. OpenLDAP has one
server. A search is by \`uid\`, for all attributes. 100 people log in, again and again.
Needs the release build (\$QUORID is the program), python3, slapd and ldap-utils, and the load generator that
\`cargo build --release -p quorid-lab --example peers\` makes (\$PEERS).
END
}

cells=(lookup:1 lookup:16 lookup:64 lookup:256 bind:64)
tls_only=''
while (($#)); do
    case $1 in
        --help) usage && exit ;;
        --tls-only) tls_only=yes && shift ;;
        *) turns_option "$1" "${2-}" && shift 2 ;;
    esac
done

quorid=${QUORID:-$root/target/release/quorid}
peers=${PEERS:-$root/target/release/examples/peers}
PATH=$PATH:/usr/sbin # slapd
need_program "$quorid"
quorid=$(realpath "$quorid")
[[ -x $peers ]] || { echo "error: no program $peers; try: cargo build --release -p quorid-lab --example peers" >&2 && exit 2; }
type -P slapadd >/dev/null || { echo "error: slapd is not installed; try: apt-get install slapd ldap-utils" >&2 && exit 2; }

dir=$(mktemp -d)
servers=() slapd=''
end() {
    kill "${servers[@]}" $slapd 2>/dev/null || true
    wait
    rm -rf "$dir"
}
trap end EXIT
cd "$dir"
export HOME=$dir

systems=(quorid openldap quorid_plain openldap_plain)
titles=([quorid]='Quorid with TLS' [openldap]='OpenLDAP with TLS' [quorid_plain]=Quorid [openldap_plain]=OpenLDAP)
declare -A address
for system in "${systems[@]}"; do address[$system]=127.0.0.1:$(free_port); done
[[ ! $tls_only ]] || systems=(quorid openldap)
# The password of all: bench.
hash='{SSHA}Ozgqy3YmIygzI69TVTZNa5tJXKdzYWx0'

start_quorid_servers() {
    local name initial=() port=()
    "$quorid" cert ca --out certs >/dev/null
    "$quorid" cert admin admin --ca certs >/dev/null
    for name in s1 s2 s3; do
        "$quorid" cert server "$name" --host 127.0.0.1 --ca certs >/dev/null
        port+=("$(free_port)" "$(free_port)")
        initial+=("\"$name=127.0.0.1:${port[-1]},127.0.0.1:${port[-2]}\"")
    done
    for name in s1 s2 s3; do
        local at=$(((${name#s} - 1) * 2))
        cat >"$name.toml" <<END
name = "$name"
data_dir = "$name"
client_listen = "127.0.0.1:${port[at]}"
peer_listen = "127.0.0.1:${port[at + 1]}"
initial_servers = [$(IFS=, && echo "${initial[*]}")]
[tls]
ca = "certs/ca.crt"
cert = "certs/$name.crt"
key = "certs/$name.key"
END
        [[ $name != s1 ]] || cat >>"$name.toml" <<END
[ldap]
listen = ["${address[quorid]}", "${address[quorid_plain]}"]
base = "dc=bench"
without_tls = true
END
        "$quorid" serve --config "$name.toml" >"$name.log" 2>&1 &
        servers+=($!)
    done
    export QUORID_SERVERS=127.0.0.1:${port[0]} QUORID_CA=certs/ca.crt QUORID_CERT=certs/admin.crt QUORID_KEY=certs/admin.key
    until "$quorid" cluster leader >/dev/null 2>&1; do kill -0 "${servers[@]}" && sleep 0.1; done
    [[ $("$quorid" cluster leader --output json) == *'"s1"'* ]] || "$quorid" cluster transfer s1 >/dev/null
    printf 'login_name,real_name,kind,password_hash\nbench,,service,%s\n' "$hash" >bench.csv
    "$quorid" import bench.csv >/dev/null
}

start_slapd() {
    mkdir slapd
    cat >slapd.conf <<END
include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
modulepath /usr/lib/ldap
moduleload back_mdb
TLSCACertificateFile $dir/certs/ca.crt
TLSCertificateFile $dir/certs/s1.crt
TLSCertificateKeyFile $dir/certs/s1.key
sizelimit unlimited
database mdb
suffix dc=bench
rootdn cn=admin,dc=bench
rootpw bench
directory $dir/slapd
maxsize 4294967296
index objectClass,entryUUID,uid,mail,departmentNumber eq
END
    {
        printf 'dn: dc=bench\nobjectClass: domain\ndc: bench\n\n'
        printf 'dn: ou=people,dc=bench\nobjectClass: organizationalUnit\nou: people\n\n'
        people ldif
    } | slapadd -q -w -f slapd.conf
    slapd -f slapd.conf -h "ldaps://${address[openldap]} ldap://${address[openldap_plain]}" -d 0 >slapd.log 2>&1 &
    slapd=$!
}

people() { # csv or ldif
    python3 "$root/tools/benchmarks/accounts.py" "$1" "$accounts" --password-hash "$hash"
}

fill() {
    case $1 in
        quorid)
            start_quorid_servers
            people csv >people.csv
            "$quorid" import people.csv >/dev/null
            ;;
        openldap) start_slapd ;;
    esac
    until seconds=1 load "$1" lookup 1 >/dev/null 2>&1; do sleep 0.1; done
}

load() { # system; kind; clients
    local names=$accounts more=(--bind 'cn=admin,dc=bench')
    [[ $2 != bind ]] || names=100
    [[ $1 != quorid* ]] || more[1]=uid=bench,ou=services,dc=bench
    [[ $1 == *_plain ]] || more+=(--ca certs/ca.crt)
    "$peers" openldap "$2" --servers "${address[$1]}" --clients "$3" --seconds "$seconds" --names "$names" "${more[@]}" >bench.json
    rate_of bench.json
}

memory() {
    case $1 in
        quorid*) mib_of "${servers[0]}" ;;
        *) mib_of "$slapd" ;;
    esac
}

count() {
    local bind=cn=admin,dc=bench password=bench
    [[ $1 != quorid* ]] || bind=uid=bench,ou=services,dc=bench
    LDAPTLS_CACERT=certs/ca.crt ldapsearch -LLL -x -E pr=1000/noprompt -H "ldap://${address[${1%_plain}_plain]}" -D "$bind" \
        -w "$password" -b ou=people,dc=bench '(objectClass=inetOrgPerson)' 1.1 | grep -c '^dn:'
}
measure_in_turns
