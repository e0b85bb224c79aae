#!/usr/bin/env -S PYTHONPATH=tests python3
"""Follows "In containers" of docs/operations/one-server.md: the first start, a restart, and a restore on another host.

    containers.py           runs all of it
    containers.py --can     only checks whether the test can run: exit code 77 if not

It needs dockerd, Docker Compose 2 and what lose_a_host.py needs. Each host has a Docker daemon of its own. The image
is that of deploy/docker/Dockerfile, with the binary under test and its shared libraries instead of a static build.
"""

import re
import shutil
import subprocess

import first_day
from first_day import NAME, expect, report
from lose_a_host import log_in

from testkit import TOP, environment, wait_for

MAIL = "--site-name 'Example Ltd' --mail-server localhost:25 --mail-tls none --mail-from id@example.org"
ADMIN = "docker compose run --rm -T admin"
BUILD = """\
mkdir context
{top}/deploy/docker/context.sh ./quorid context
cp --parents --dereference $(ldd quorid | grep -o '/[^ ]*') context/directories
docker build --quiet --tag quorid:latest context
cp -r {top}/deploy/docker/https .
"""


def main():
    compose = find_compose()
    with first_day.enter_lab(__doc__, {**first_day.LAB_PACKAGES, "dockerd": "docker.io"}) as reader:
        first = DockerHost(reader, "s1", compose)
        start = re.search(r"QUORID_URL=.* up -d", reader.sections["In containers"])[0]
        first.run(f"! {start.replace('QUORID_AGREE_TOS=yes', '')}")
        expect("--agree-tos" in first.run("docker compose logs init"), "the log does not say what is missing")
        first.run(f'QUORID_INIT_OPTIONS="{MAIL}" {start}')
        first.wait_for_https()
        log = first.run("docker compose logs")
        browser = first_day.create_admin(reader, log)

        key = re.search(r"AGE-SECRET-KEY-\w+", first.run(f"{ADMIN} admin take-backup-key"))[0]
        expect(key not in log, "the backup key is in the log")
        first.run(f"! {ADMIN} admin take-backup-key")
        first.run(f"{ADMIN} email test you@example.org")
        report("the backup key is shown once, and is not in the log")

        for restart in ["docker compose up -d", "docker compose down && docker compose up -d"]:
            first.run(restart)
            first.wait_for_https()
            log_in(browser)
        health = "docker inspect --format '{{.State.Health.Status}}' $(docker compose ps -q quorid)"
        wait_for(lambda: first.run(health) == "healthy\n", "Docker's health check")
        report("later starts need no variable")

        first.run(f"{ADMIN} backup now && docker compose cp quorid:/var/lib/quorid/backups .")
        backup = first.run("base64 $(ls backups/*.backup | tail -1)")
        first.run("docker compose down")
        second = DockerHost(reader, "s2", compose)
        second.run(f"base64 -d >last.backup; echo {key} >key.txt", backup)
        restore = re.search(r"`(admin init --from-backup .*?)`", reader.sections["In containers"])[1]
        mounts = "-v $PWD/last.backup:/last.backup -v $PWD/key.txt:/key.txt"
        second.run(f"docker compose run --rm -T {mounts} {restore} && docker compose up -d")
        second.wait_for_https()
        laptop = reader.browser("laptop")
        laptop.take_passkeys(browser)
        log_in(laptop)
        second.run("docker compose down")
        report("a backup brings the site back on another Docker host")
    print("the Compose file works")


def find_compose():
    """Returns the path of Docker Compose 2 or newer, which is installed as a plugin or as a program."""
    for folder in [None, "/usr/libexec/docker/cli-plugins", "/usr/lib/docker/cli-plugins"]:
        if program := shutil.which("docker-compose", path=folder):
            version = subprocess.run(
                [program, "version", "--short"], capture_output=True, text=True, check=False
            ).stdout
            if not version.startswith("1."):
                return program
    return environment.fail("Docker Compose 2 is not installed", "docker-compose of Debian 13 or conda-forge", code=77)


class DockerHost:
    """A host with a Docker daemon and the image, to which DNS points."""

    def __init__(self, reader, host, compose):
        self.reader, self.host = reader, host
        reader.internet.point(NAME, reader.lab.addresses[host])
        reader.arrange(host, f"mkdir -p .docker/cli-plugins; ln -s {compose} .docker/cli-plugins/")
        reader.arrange(host, "dockerd --iptables=false --ip6tables=false --bridge=none >/var/log/dockerd.log 2>&1 &")
        wait_for(lambda: reader.arrange(host, "docker info >&2 && echo up || true"), f"dockerd on {host}")
        reader.arrange(host, BUILD.format(top=TOP))

    def run(self, script, given=""):
        # `set -e` ignores a command that begins with `!`.
        return self.reader.arrange(self.host, f"cd https; {{ {script}; }} || exit", given)

    def wait_for_https(self):
        wait_for(lambda: self.reader.status("/readyz") == 200, f"HTTPS on {self.host}")


if __name__ == "__main__":
    main()
