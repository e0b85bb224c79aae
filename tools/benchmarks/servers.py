"""Reads what the servers of a cluster have done so far."""

from __future__ import annotations

import contextlib
import http.client
import re
import ssl
import time

from tokens import processor_s

from testkit import Cluster, wait_for

# Servers are idle if they use less than this share of a core each, for `IDLE_S`. Heartbeats never stop.
IDLE_SHARE = 0.15
IDLE_S = 1.2


def cpu_s(cluster: Cluster) -> float:
    """Returns the CPU time of all servers."""
    return sum(processor_s(pid) for pid in cluster.pids.values())


def requests(cluster: Cluster, code: str = r"\w+") -> int:
    """Returns the number of requests that all servers have handled. `code` selects a result, such as `OK`."""
    tls = ssl.create_default_context(cafile=cluster.authority)
    tls.load_cert_chain(cluster.environment["QUORID_CERT"], cluster.environment["QUORID_KEY"])
    counter = re.compile(rf'^quorid_requests_total{{code="{code}".* (\d+)$', re.MULTILINE)
    total = 0
    for port in cluster.ports.values():
        with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", port, context=tls)) as connection:
            connection.request("GET", "/metrics")
            response = connection.getresponse()
            if response.status != 200:
                raise RuntimeError(f"/metrics: status {response.status}")
            total += sum(map(int, counter.findall(response.read().decode())))
    return total


def wait_until_idle(cluster: Cluster) -> None:
    """Waits for the end of background work, such as filling dynamic groups."""

    def is_idle() -> bool:
        before_s = cpu_s(cluster)
        time.sleep(IDLE_S)
        return cpu_s(cluster) - before_s < IDLE_SHARE * IDLE_S * len(cluster.pids)

    wait_for(is_idle, "idle servers", patience_s=600)
