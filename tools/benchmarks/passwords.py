#!/usr/bin/env -S PYTHONPATH=tests python3
"""Password checks of a server, beside the reference implementation of Argon2id with the same settings and threads.

    passwords.py PROGRAM [--rounds 5] [--checks 200] [--library libargon2.so.1]

Three servers with TLS run as `quorid demo` starts them. Four clients bind to one of them by LDAP, each time as another
person, so that no login is remembered. The reference only computes hashes. Needs Debian's package libargon2-1.
"""

from __future__ import annotations

import argparse
import ctypes
import os
import signal
import socket
import ssl
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from statistics import median

from testkit import Cluster, Processes

PASSWORD = b"a password of the benchmark"
CLIENTS = 4
# The defaults of a server.
MEMORY_KIB, ITERATIONS, THREADS = 19_456, 2, max((os.cpu_count() or 1) - 1, 1)
BASE = "dc=example,dc=org"
BIND_SUCCESS = b"\x0a\x01\x00"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, help="an optimised build of quorid")
    parser.add_argument("--rounds", type=int, default=5, help="how often each has its turn (5)")
    parser.add_argument("--checks", type=int, default=200, help="checks in a turn (200)")
    parser.add_argument("--library", default="libargon2.so.1", help="a build of the reference (Debian's)")
    arguments = parser.parse_args()
    # End the processes also if this one is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    library = ctypes.CDLL(arguments.library)
    stored = reference_hash(library)
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        Cluster(arguments.program.resolve(), processes) as cluster,
    ):
        people = [f"person{number}" for number in range(arguments.rounds * arguments.checks)]
        file = Path(folder) / "people.csv"
        rows = "".join(f'{name},Person,"{stored.decode()}"\n' for name in people)
        file.write_text(f"login_name,real_name,password_hash\n{rows}")
        cluster.run("import", str(file))

        def verify(names: list[str]) -> None:
            for _ in names:
                if library.argon2id_verify(stored, PASSWORD, ctypes.c_size_t(len(PASSWORD))):
                    raise RuntimeError("the reference refuses its own hash")

        rates = []
        for turn in range(arguments.rounds):
            names = people[turn :: arguments.rounds]
            rates.append((rate(lambda it: bind(cluster, it), names, CLIENTS), rate(verify, names, THREADS)))
    ours, theirs = (median(it) for it in zip(*rates, strict=True))
    ratios = [one / other for one, other in rates]
    print(f"checks a second by {THREADS} threads: Quorid {ours:.1f}, reference {theirs:.1f}")
    print(f"ratio: {median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})")


def reference_hash(library: ctypes.CDLL) -> bytes:
    size, salt, encoded = ctypes.c_size_t, os.urandom(16), ctypes.create_string_buffer(256)
    inputs = (PASSWORD, size(len(PASSWORD)), salt, size(len(salt)))
    if library.argon2id_hash_encoded(ITERATIONS, MEMORY_KIB, 1, *inputs, size(32), encoded, size(len(encoded))):
        raise RuntimeError("the reference makes no hash")
    return encoded.value


def rate(check: Callable[[list[str]], None], names: list[str], threads: int) -> float:
    """Divides the names among threads, and returns how many they check in a second."""
    began = time.monotonic()
    with ThreadPoolExecutor(threads) as pool:
        list(pool.map(check, [names[first::threads] for first in range(threads)]))
    return len(names) / (time.monotonic() - began)


def bind(cluster: Cluster, names: list[str]) -> None:
    host, port = cluster.ldap_addresses[0].rsplit(":", 1)
    tls = ssl.create_default_context(cafile=cluster.authority)
    with tls.wrap_socket(socket.create_connection((host, int(port))), server_hostname=host) as connection:
        for name in names:
            entry = f"uid={name},ou=people,{BASE}".encode()
            request = element(0x02, b"\x03") + element(0x04, entry) + element(0x80, PASSWORD)
            connection.sendall(element(0x30, element(0x02, b"\x01") + element(0x60, request)))
            response = connection.recv(4096)
            if BIND_SUCCESS not in response:
                raise RuntimeError(f"the bind of {name} failed: {response!r}")


def element(tag: int, content: bytes) -> bytes:
    """Encodes a BER element of fewer than 128 bytes."""
    return bytes([tag, len(content)]) + content


if __name__ == "__main__":
    main()
