"""Hosts on this machine, between which packets are delayed and lost. It needs root, but no `netem` in the kernel.

Each host is a network namespace with a TUN device. A process, this file run as a program, carries the IP packets from
one device to another. The namespaces have no names, so they end with the last process that uses them.
"""

from __future__ import annotations

import contextlib
import ctypes
import fcntl
import heapq
import itertools
import json
import os
import random
import select
import socket
import struct
import subprocess
import sys
import time
from collections.abc import Iterator
from dataclasses import dataclass
from statistics import median
from types import TracebackType

# From sched.h and linux/if_tun.h.
CLONE_NEWNET, TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x40000000, 0x400454CA, 0x0001, 0x1000
LIBC = ctypes.CDLL(None, use_errno=True)
OWN_NAMESPACE = "/proc/thread-self/ns/net"
DEVICE = "far0"
PROBES = 21


@dataclass
class Counts:
    """What the line has done since it was last asked."""

    packets: int = 0
    # Packets that were dropped by chance, not by a cut.
    lost: int = 0
    # Longest time by which a packet was overdue, because this machine stalled.
    late_max_ms: float = 0


class Network:
    """Hosts, numbered from 0. `round_trips_ms[a][b]` is the round trip between two of them, and `loss` the probability
    that a packet is lost, in each direction."""

    def __init__(self, round_trips_ms: list[list[float]], loss: float, seed: int) -> None:
        self._namespaces: list[int] = []
        devices = []
        for host in range(len(round_trips_ms)):
            with _namespace_restored():
                _check(LIBC.unshare(CLONE_NEWNET))
                self._namespaces.append(os.open(OWN_NAMESPACE, os.O_RDONLY))
                devices.append(_add_device(address(host)))
        command = [sys.executable, __file__, json.dumps([devices, round_trips_ms, loss, seed])]
        self._line = subprocess.Popen(
            command, pass_fds=devices, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )
        for device in devices:
            os.close(device)
        # The answer shows that the line runs.
        self.counts()

    def __enter__(self) -> Network:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        self._line.communicate()
        for namespace in self._namespaces:
            os.close(namespace)

    @contextlib.contextmanager
    def on(self, host: int) -> Iterator[None]:
        """Sockets and processes that this thread creates in the `with` block are on this host."""
        with _namespace_restored():
            _check(LIBC.setns(self._namespaces[host], CLONE_NEWNET))
            yield

    @contextlib.contextmanager
    def cut(self, host: int) -> Iterator[None]:
        """Drops all packets from and to a host during the `with` block."""
        self._ask(f"cut {host}")
        try:
            yield
        finally:
            self._ask("mend")

    def counts(self) -> Counts:
        return Counts(**json.loads(self._ask("counts")))

    def measure_round_trip_ms(self, first: int, second: int) -> float:
        """Returns the median round trip of UDP packets between two hosts."""
        times_ms: list[float] = []
        with self._udp_socket(first) as near, self._udp_socket(second) as far:
            for _ in range(PROBES):
                began = time.perf_counter()
                with contextlib.suppress(TimeoutError):
                    near.sendto(b"probe", far.getsockname())
                    far.sendto(*far.recvfrom(16))
                    near.recv(16)
                    times_ms.append((time.perf_counter() - began) * 1000)
        return median(times_ms)

    def _udp_socket(self, host: int) -> socket.socket:
        with self.on(host):
            opened = socket.socket(type=socket.SOCK_DGRAM)
        opened.bind((address(host), 0))
        opened.settimeout(1)
        return opened

    def _ask(self, command: str) -> str:
        assert self._line.stdin
        assert self._line.stdout
        print(command, file=self._line.stdin, flush=True)
        answer: str = self._line.stdout.readline()
        if not answer:
            raise RuntimeError("the delay line has ended (see above)")
        return answer


def address(host: int) -> str:
    return f"10.78.0.{host + 1}"


@contextlib.contextmanager
def _namespace_restored() -> Iterator[None]:
    before = os.open(OWN_NAMESPACE, os.O_RDONLY)
    try:
        yield
    finally:
        _check(LIBC.setns(before, CLONE_NEWNET))
        os.close(before)


def _check(result: int) -> None:
    if result:
        raise OSError(ctypes.get_errno(), f"network namespace: {os.strerror(ctypes.get_errno())}")


def _add_device(own_address: str) -> int:
    """Adds a TUN device to this thread's namespace, and returns the file descriptor for its packets."""
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", DEVICE.encode(), IFF_TUN | IFF_NO_PI))
    commands = [
        "link set lo up",
        f"address add {own_address}/32 dev {DEVICE}",
        f"link set {DEVICE} up",
        # The usual congestion control of Linux, whichever this machine has as its default.
        f"route add 10.78.0.0/24 dev {DEVICE} congctl cubic",
    ]
    subprocess.run(["ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)
    return device


def carry(devices: list[int], round_trips_ms: list[list[float]], loss: float, seed: int) -> None:
    """Carries packets, and answers each command on standard input with a line, until that input ends."""
    hosts = {socket.inet_aton(address(host)): host for host in range(len(devices))}
    chance, order = random.Random(seed), itertools.count()
    # Heap of due time, order of arrival, target and packet.
    travelling: list[tuple[float, int, int, bytes]] = []
    counts, cut_host = Counts(), None
    while True:
        wait_s = max(0, travelling[0][0] - time.monotonic()) if travelling else None
        for ready in select.select([0, *devices], [], [], wait_s)[0]:
            if ready == 0:
                match sys.stdin.readline().split():
                    case ["cut", host]:
                        cut_host = int(host)
                        print(flush=True)
                    case ["mend"]:
                        cut_host = None
                        print(flush=True)
                    case ["counts"]:
                        print(json.dumps(vars(counts)), flush=True)
                        counts = Counts()
                    case _:
                        return
                continue
            packet = os.read(ready, 65536)
            source, target = devices.index(ready), hosts.get(packet[16:20])
            is_ipv4 = packet[0] >> 4 == 4
            if not is_ipv4 or target is None or cut_host in (source, target):
                continue
            counts.packets += 1
            if chance.random() < loss:
                counts.lost += 1
                continue
            due = time.monotonic() + round_trips_ms[source][target] / 2000
            heapq.heappush(travelling, (due, next(order), target, packet))
        while travelling and travelling[0][0] <= time.monotonic():
            due, _, target, packet = heapq.heappop(travelling)
            counts.late_max_ms = max(counts.late_max_ms, (time.monotonic() - due) * 1000)
            os.write(devices[target], packet)


if __name__ == "__main__":
    with contextlib.suppress(KeyboardInterrupt):
        carry(*json.loads(sys.argv[1]))
