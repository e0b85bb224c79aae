#!/usr/bin/env bash
# Checks the unit file, the alert rules and the scripts of this repository. It does not run any of them.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"

exposure_max=2.0
has() { command -v "$1" >/dev/null; }

scripts=(*.sh ../docker/*.sh ../cloud/aws/*.sh ../packages/*.sh ../../tools/benchmarks/*.sh ../../fuzz/*.sh
    ../../compatibility/*.sh
    ../../tests/deploy/*.sh ../../tests/pages/stand-ins/* ../../.ci/run)
for script in "${scripts[@]}"; do
    bash -n "$script"
done
sh -n host.sh
for script in ../packages/debian/{postinst,prerm,postrm}; do
    sh -n "$script"
done
echo 'ok: bash -n'

if has shellcheck; then
    # SC2155 is about `local name=$(command)`, which hides the command's failure. Older scripts use it.
    shellcheck --severity=warning --exclude=SC2155 -x -P SCRIPTDIR -- "${scripts[@]}"
    echo 'ok: shellcheck'
else
    echo 'Skipped: shellcheck (not installed)'
fi

rules=../prometheus/alerts
if has promtool; then
    promtool check rules "$rules.yml" >/dev/null
    promtool test rules "${rules}_test.yml" >/dev/null
    echo 'ok: promtool, each alert fires'
else
    echo 'Skipped: tests of the alert rules (promtool, of the package prometheus, is not installed)'
fi

if has systemd-analyze; then
    # Replace the program in a copy of the unit file by one that exists here, because the check fails without it.
    copy=$(mktemp -d)
    trap 'rm -r -- "$copy"' EXIT
    sed "s:^ExecStart=[^ ]*:ExecStart=$(type -P true):" quorid.service >"$copy/quorid.service"
    said=$(systemd-analyze verify "$copy/quorid.service" 2>&1) ||
        { echo "error: quorid.service: $said; try: systemd-analyze verify" >&2 && exit 1; }
    # Ignore messages about other unit files of this machine.
    said=$(grep -vE '^/(usr/)?lib/systemd/system/' <<<"$said") || true
    [[ ! $said ]] ||
        { echo "error: quorid.service: $said; try: man systemd.exec" >&2 && exit 1; }
    echo 'ok: systemd-analyze verify'
    help=$(systemd-analyze --help)
    if [[ $help == *--offline* ]]; then
        said=$(systemd-analyze security --offline=true --no-pager quorid.service 2>&1) || true
        line=$(grep 'Overall exposure level' <<<"$said") ||
            { echo "error: quorid.service: $said; try: systemd-analyze security" >&2 && exit 1; }
        exposure=$(grep -oE '[0-9]+\.[0-9]+' <<<"$line")
        awk "BEGIN { exit !($exposure < $exposure_max) }" ||
            { echo "error: quorid.service: exposure $exposure is not below $exposure_max;" \
                "try: systemd-analyze security --offline=true quorid.service" >&2 && exit 1; }
        echo "ok: systemd-analyze security, exposure $exposure, below $exposure_max"
    else
        echo 'Skipped: systemd-analyze security (this one has no --offline)'
    fi
else
    echo 'Skipped: systemd-analyze verify and security (systemd-analyze is not installed)'
fi
