"""A test machine made of namespaces. Its network, its processes and its files end with it."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from pathlib import Path

# The addresses of the three servers, as in docs/operations/first-cluster.md.
ADDRESSES = {"s1": "10.0.0.1", "s2": "10.0.0.2", "s3": "10.0.0.3"}
# A tmpfs that only this machine sees. It holds everything that is written.
MEMORY = Path("/mnt")
# Folders that the tested programs and their configurations write to.
WRITTEN = ["/etc", "/run", "/var/lib", "/var/log"]

# The machine ends with its parent process, however that ends.
UNSHARE = [
    *("setpriv", "--pdeathsig", "KILL", "unshare", "--mount", "--net", "--pid", "--fork", "--kill-child"),
    *("--mount-proc", "--"),
]


def objection() -> str | None:
    """Returns why a test machine is not possible here, or None if it is."""
    if os.geteuid() != 0:
        return "it needs root, for namespaces"
    missing = [tool for tool in ("setpriv", "unshare", "mount", "ip") if not shutil.which(tool)]
    if missing:
        return f"missing: {', '.join(missing)}; try: apt-get install iproute2 util-linux"
    script = "mount -t tmpfs trial /mnt && mkdir /mnt/new /mnt/work && "
    script += "mount -t overlay -o lowerdir=/etc,upperdir=/mnt/new,workdir=/mnt/work trial /etc"
    tried = subprocess.run([*UNSHARE, "sh", "-c", script], capture_output=True, text=True)
    return f"the kernel refuses: {tried.stderr.strip()}" if tried.returncode else None


def enter() -> None:
    """Returns inside of a test machine. Outside, it runs this script again in one, and exits with its code."""
    if "QUORID_TRIAL" not in os.environ:
        sys.stdout.flush()
        # Debian's packages are for Debian's Python.
        python = next(path for path in ("/usr/bin/python3", sys.executable) if os.path.exists(path))
        inside = subprocess.run([*UNSHARE, python, *sys.argv], env={**os.environ, "QUORID_TRIAL": "1"})
        sys.exit(inside.returncode)
    run("mount -t tmpfs trial /mnt")
    run("ip link set lo up")
    for address in ADDRESSES.values():
        run(f"ip address add {address}/32 dev lo")


def run(command: str) -> None:
    subprocess.run(command.split(), check=True)


def said(*command: str, **environment: str) -> str:
    """Runs a command with further environment variables, and returns its output, whatever its exit code."""
    ended = subprocess.run(command, capture_output=True, text=True, env={**os.environ, "LC_ALL": "C", **environment})
    return ended.stdout.strip()


class Files:
    """Overlays for the folders in `WRITTEN`. Changes to them end with the `with` block."""

    def __enter__(self) -> None:
        for path in WRITTEN:
            own = MEMORY / "files" / path.replace("/", "-")
            (own / "new").mkdir(parents=True)
            (own / "work").mkdir()
            run(f"mount -t overlay -o lowerdir={path},upperdir={own}/new,workdir={own}/work trial {path}")
        # There is no DNS server.
        names = (f"{address} {name}\n" for name, address in ADDRESSES.items())
        Path("/etc/hosts").write_text(f"127.0.0.1 localhost {os.uname().nodename}\n" + "".join(names))
        Path("/etc/resolv.conf").write_text("")

    def __exit__(self, *_: object) -> None:
        for path in WRITTEN:
            run(f"umount --lazy {path}")
        shutil.rmtree(MEMORY / "files", ignore_errors=True)
