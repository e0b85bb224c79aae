#!/usr/bin/env -S PYTHONPATH=tests python3
"""Follows docs/operations/identity-providers.md with Vault, a second Quorid and Glewlwyd, and the workloads of
docs/reference/apis.md with kube-apiserver.

Quorid is the program $QUORID, or target/debug/quorid. The first run downloads Vault and Kubernetes to target/, by
micromamba. A program that is not installed is skipped.
"""

from __future__ import annotations

import os
import shutil
import signal
import sys
import tempfile
from pathlib import Path

import people
import workloads
from upstreams import Glewlwyd, Quorid, Vault

from testkit import Cluster, Processes, find_program, glewlwyd, programs


def main() -> None:
    if sys.argv[1:]:
        sys.exit(__doc__)
    program = find_program()
    programs.install()
    # End the processes also if this one is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        Cluster(program, processes, "--timing", "busy") as partner,
    ):
        os.environ["SSL_CERT_FILE"] = str(partner.authority)
        with Cluster(program, processes, "--timing", "busy") as cluster:
            cluster.run("sso", "init", cluster.issuer)
            people.test(cluster, Quorid(cluster, partner))
            if is_installed("Vault", bool(shutil.which("vault"))):
                people.test(cluster, Vault(cluster))
            if is_installed("Glewlwyd", glewlwyd.is_installed()):
                people.test(cluster, Glewlwyd(cluster))
            if is_installed("Kubernetes", bool(shutil.which("kube-apiserver") and shutil.which("etcd"))):
                workloads.test(cluster)


def is_installed(name: str, is_found: bool) -> bool:
    if not is_found:
        print(f"Skipped: {name} (it is not installed)")
    return is_found


if __name__ == "__main__":
    main()
