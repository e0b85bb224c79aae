#!/usr/bin/env bash
# Makes the data that check.py starts later versions on: three stopped servers with something of everything.
#
#   make_directory.sh QUORID VERSION     QUORID is the released program; the archive is data/directory-VERSION.tar.xz
#
# s1 is stopped in order. So is s2, whose log is cut behind a snapshot. s3 is killed, and most of its changes are in its
# log only. Then run `check.py QUORID --record directory-VERSION`. Needs curl, jq and xz, and the
# ports 27964 and 27965 of 127.67.9.1 to .3.
set -euo pipefail
Q=$(realpath -e -- "${1:?usage: make_directory.sh QUORID VERSION}")
archive=$(realpath -m -- "$(dirname "${BASH_SOURCE[0]}")/../data/directory-${2:?VERSION is missing}.tar.xz")
[ ! -e "$archive" ] || { echo "error: $archive exists already" >&2 && exit 2; }
directory=$(mktemp -d)
cd "$directory"
unset "${!QUORID_@}"
export XDG_CONFIG_HOME=$PWD/xdg XDG_CACHE_HOME=$PWD/xdg
# Certificates, deleted accounts and reserved names last as long as the archive is of use.
days=36500
port=27964 peer_port=27965
host() { echo "127.67.9.$1"; }
wait_for() { # COMMAND...
    local end=$((SECONDS + 60))
    until "$@" >/dev/null 2>&1; do
        ((SECONDS < end)) || { echo "error: waited 60 s for: $*" >&2 && exit 1; }
        sleep 0.1
    done
}

"$Q" cert ca --out certs --days $days >/dev/null
for n in 1 2 3; do
    "$Q" cert server s$n --host "$(host $n)" --host 127.0.0.1 --host localhost --ca certs --days $days >/dev/null
done
"$Q" cert operator admin --ca certs --days $days >/dev/null
"$Q" cert operator gone --ca certs --days $days >/dev/null       # to be revoked

list=
for n in 1 2 3; do list+="\"s$n=$(host $n):$peer_port,$(host $n):$port\", "; done
for n in 1 2 3; do
    cat >s$n.toml <<END
name = "s$n"
data_dir = "s$n"
client_listen = "$(host $n):$port"
peer_listen = "$(host $n):$peer_port"
initial_servers = [$list]
access = "closed"
timing = "wan"
disk_reserve_bytes = 0
log_cache_bytes = 1048576

[tls]
ca = "certs/ca.crt"
cert = "certs/s$n.crt"
key = "certs/s$n.key"
END
done
cat >client.toml <<END
servers = ["$(host 1):$port", "$(host 2):$port", "$(host 3):$port"]
ca = "certs/ca.crt"
cert = "certs/admin.crt"
key = "certs/admin.key"
END
export QUORID_CONFIG=$PWD/client.toml

declare -A pid
serve() { # <number> <option>...
    "$Q" serve --config "s$1.toml" "${@:2}" >"s$1.log" 2>&1 &
    pid[$1]=$!
}
end() { # <number> <signal>
    kill "-$2" "${pid[$1]}"
    wait "${pid[$1]}" || true
    unset "pid[$1]"
}
trap 'kill -9 "${pid[@]}" 2>/dev/null || true; wait; rm -r -- "$directory"' EXIT
serve 1
serve 2 --log-keep-entries 20 --snapshot-after-entries 20
serve 3 --checkpoint-interval-ms 60000
wait_for "$Q" cluster leader --timeout 2s
wait_for "$Q" cluster transfer s1

# Settings of the directory.
"$Q" cluster settings --set history=${days}d --set tombstones=${days}d --set reserved_names=${days}d \
    --set lockout=20m --set lockout_failures=9
# Attributes of the site, one of each syntax and option.
"$Q" schema add badge_number --unique --changed-by manager --read-by staff >/dev/null
"$Q" schema add skill --multi 20 --index >/dev/null
"$Q" schema add cost_center --of accounts,groups --changed-by operator >/dev/null
for syntax in text mail phone language zone flag time path gecos ssh_key reference; do
    "$Q" schema add "site_$syntax" --syntax $syntax --changed-by owner >/dev/null
done

# People, with every built-in attribute, in several scripts; hashes of other programs.
cat >people.jsonl <<'END'
{"login_name":"ana","real_name":"Ana Lima","password":"quiet harbour 41","attributes":{"given_name":["Ana"],"family_name":["Lima"],"mail":["ana@example.org","a.lima@example.org"],"phone":["+351 21 000 0001"],"title":["Head of \"Sales\", Lisbon"],"department":["Sales"],"employee_number":["0042"],"locale":["pt-PT"],"zone":["Europe/Lisbon"],"ssh_public_key":["ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJ7OqWw7gmCnYvJq8oYJt5Pp0mJ0sAqS0pQbq0xH1Q8S ana@laptop"],"description":["Two\nlines"],"posix_number":["1001"],"home":["/home/ana"],"shell":["/bin/bash"],"gecos":["Ana Lima"],"external_id":["okta:00u1a2b3"],"badge_number":["B-1"],"skill":["Rust","Fado"],"cost_center":["4711"],"site_text":["one\ntwo"],"site_mail":["x@example.org"],"site_phone":["112"],"site_language":["de-CH"],"site_zone":["Asia/Tokyo"],"site_flag":["true"],"site_time":["2030-01-02T03:04:05Z"],"site_path":["/srv/ana"],"site_gecos":["A"]}}
{"login_name":"josé","real_name":"José Núñez","password":"grüner Baum 17","attributes":{"mail":["jose@example.org"],"manager":["ana"],"site_reference":["ana"],"posix_number":[],"valid_from":["2026-01-01T00:00:00Z"],"expires":["2120-01-01T00:00:00Z"]}}
{"login_name":"ольга","real_name":"Ольга Петрова","attributes":{"department":["Склад"],"disabled":["true"]}}
{"login_name":"李小龍","real_name":"李小龍"}
{"login_name":"مريم","real_name":"مريم"}
{"login_name":"eva","real_name":"Eva to be renamed"}
{"login_name":"tom","real_name":"Tom to be deleted","password":"copper lantern 9","attributes":{"mail":["tom@example.org"],"posix_number":["1002"]}}
{"login_name":"ida","real_name":"Ida to be purged","attributes":{"mail":["ida@example.org"]}}
{"login_name":"max","real_name":"Max to be restored","attributes":{"mail":["max@example.org"]}}
{"login_name":"h.bcrypt","real_name":"Bcrypt","password_hash":"$2b$04$abcdefghijklmnopqrstuue/RyPRbxicKsH.5AQBxpX5z1pjASeMu"}
{"login_name":"h.crypt","real_name":"Sha512-crypt","password_hash":"$6$saltsaltsaltsalt$CO0X3UCgIh.856CFK.aBzFZRIQx1HUqMKio6aCWVS2GpoaTN.VXQ.9JMPduWzIxATgu5KULn37hjxHgqAolsz0"}
{"login_name":"h.pbkdf2","real_name":"PBKDF2","password_hash":"$pbkdf2-sha256$i=1000,l=32$8PHy8/T19vf4+fr7/P3+/w$SJ645rPlqSWRsNcYL+0pcVBCdPTXXsV4/D8tWJf6udM"}
{"login_name":"h.scrypt","real_name":"Scrypt","password_hash":"$scrypt$ln=10,r=8,p=2$8PHy8/T19vf4+fr7/P3+/w$rRUq5mmLA6w7omNeXWEQ9Lv3KdBGH5eGrvG2m9ni1Tw"}
{"login_name":"h.ssha","real_name":"SSHA","password_hash":"{SSHA}yNaOGW68ARIlHlGbjhB1nr3Q4ubw8fLz9PX29w=="}
END
"$Q" import people.jsonl --in-flight 1
rm people.jsonl

# Groups: nested three deep, with roles, a number, and attributes.
"$Q" group create staff --set description="Everybody" --set cost_center=1 --posix >/dev/null
"$Q" group create developers --set external_id=gh:42 >/dev/null
"$Q" group create "Übersee" >/dev/null
"$Q" group create "User management" --set role=user_manager >/dev/null
"$Q" group create old-team >/dev/null
"$Q" group add "Übersee" josé ольга >/dev/null
"$Q" group add developers ana --group "Übersee" >/dev/null
"$Q" group add staff tom max ida --group developers >/dev/null
"$Q" group add "User management" ana >/dev/null
"$Q" group add old-team ana tom >/dev/null

# Programs and their tokens.
"$Q" service create gitea --set description="Code hosting" --posix >/dev/null
"$Q" token create gitea --label web1 >gitea.token
"$Q" token create gitea --label web2 --scope write --expires ${days}d >gitea-write.token
"$Q" token create gitea --label revoked >revoked.token
"$Q" token revoke "$("$Q" token list gitea --output json | jq -r 'select(.label=="revoked").id')" >/dev/null
"$Q" lookup ana --user gitea --user-password-file gitea.token >/dev/null     # notes the day of its use

# Sessions of the console, and a link for a new password.
log_in() { # <login name> <password>
    curl --fail --silent --show-error --output /dev/null --cacert certs/ca.crt -H 'Sec-Fetch-Site: same-origin' \
        --data-urlencode "name=$1" --data-urlencode "password=$2" "https://$(host 1):$port/console/login"
}
log_in ana 'quiet harbour 41'
log_in josé 'grüner Baum 17'
"$Q" password-link max >/dev/null

# Renamed, deleted, restored, purged, freed, reverted.
"$Q" modify eva eva.braga >/dev/null
"$Q" modify eva.braga eva.costa >/dev/null
"$Q" free-name eva.braga >/dev/null
"$Q" modify ana --set title=Director --add skill=Kayaking >/dev/null
"$Q" modify ana --set department=Board >/dev/null
revision=$("$Q" history ana --limit 1 --output json | jq .revision)
"$Q" revert "$revision" >/dev/null
"$Q" delete tom >/dev/null
"$Q" delete max >/dev/null
"$Q" restore max >/dev/null
"$Q" delete ida >/dev/null
"$Q" purge ida --yes >/dev/null
"$Q" group delete old-team >/dev/null
# The lock is over when the data is used; its records stay.
for n in 1 2 3; do echo "wrong $n" | "$Q" check-password max --password-stdin >/dev/null 2>&1 || true; done

# Older versions ask for no confirmation, and have no --yes.
yes=()
[[ $("$Q" cluster revoke --help) != *--yes* ]] || yes=(--yes)
"$Q" cluster revoke operator gone "${yes[@]}" >/dev/null
wait_for "$Q" cluster verify
"$Q" backup golden.backup --unencrypted >/dev/null
log_is_cut() { "$Q" cluster status --output json | jq -e '.servers[] | select(.name == "s2").purged > 0'; }
wait_for log_is_cut

end 3 KILL
"$Q" modify ana --set title="President" >/dev/null                 # s3 lacks this one
end 2 TERM
end 1 TERM
for n in 1 2 3; do "$Q" check s$n; done
rm ./*.log
tar c -- * | xz -9e >"$archive"
echo "$archive"
