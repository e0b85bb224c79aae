"""Delivers webhooks over TLS through tinyproxy, which asks for a login."""

from __future__ import annotations

import http.server
import os
import ssl
import subprocess
import threading
from unittest.mock import patch

from testkit import Cluster, Processes, free_port, wait_for
from testkit.checks import expect

PASSWORD = "violet-ladder-orbit"


class Tinyproxy:
    def __init__(self, processes: Processes) -> None:
        self.port = free_port()
        config = processes.folder / "tinyproxy.conf"
        config.write_text(f"Listen 127.0.0.1\nPort {self.port}\nLogLevel Connect\nBasicAuth quorid {PASSWORD}\n")
        self.process = processes.start("tinyproxy", ["tinyproxy", "-d", "-c", config])
        self.process.wait_for_port(self.port)

    def variables(self, password: str = PASSWORD) -> dict[str, str]:
        """The environment of a server that sends everything through this proxy."""
        return {"HTTPS_PROXY": f"http://quorid:{password}@127.0.0.1:{self.port}", "QUORID_OUTGOING_PROXY_ALL": "true"}

    def tunnels(self, port: int) -> int:
        """The number of tunnels that were asked for to a port."""
        return self.process.log.read_text().count(f"CONNECT localhost:{port} ")


class Receiver(http.server.ThreadingHTTPServer):
    """Takes webhooks over TLS."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(("127.0.0.1", 0), _Webhook)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(cluster.certificate, cluster.key)
        self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.requests: list[str] = []
        threading.Thread(target=self.serve_forever, daemon=True).start()


class _Webhook(http.server.BaseHTTPRequestHandler):
    server: Receiver

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.server.requests.append(f"{self.headers}{body.decode()}")
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


def restart(cluster: Cluster, variables: dict[str, str]) -> None:
    with patch.dict(os.environ, variables):
        cluster.restart()


def test(cluster: Cluster, proxy: Tinyproxy) -> None:
    receiver = Receiver(cluster)
    port = receiver.server_port
    cluster.run("provisioning", "create", "audit", "--webhook", f"https://localhost:{port}/hook")

    for what, variables in [
        ("HTTPS_PROXY alone leaves loopback direct", {"HTTPS_PROXY": proxy.variables()["HTTPS_PROXY"]}),
        ("NO_PROXY makes an exception", {**proxy.variables(), "NO_PROXY": "example.org,localhost"}),
        ("the setting switches the proxy off", {**proxy.variables(), "QUORID_OUTGOING_PROXY": "none"}),
    ]:
        restart(cluster, variables)
        cluster.run("provisioning", "test", "audit")
        expect(what, proxy.tunnels(port), 0)

    restart(cluster, proxy.variables(f"wrong-{PASSWORD}"))
    cluster.run("create", "zoe", "Zoe")
    refusal = f"proxy 127.0.0.1:{proxy.port}: it answered 40"
    wait_for(lambda: refusal in cluster.run("provisioning", "show", "audit"), "the proxy's refusal")
    printed = cluster.run("provisioning", "show", "audit")
    expect("with a wrong password, nothing arrives", any("zoe" in request for request in receiver.requests), False)

    refused = proxy.tunnels(port)
    restart(cluster, proxy.variables())
    wait_for(lambda: any("zoe" in request for request in receiver.requests), "the webhook")
    expect("tinyproxy carries the webhook over TLS", proxy.tunnels(port) > refused, True)
    expect("the receiver gets no login", any("proxy-auth" in request.lower() for request in receiver.requests), False)

    variables = {**os.environ, "QUORID_OUTGOING_PROXY": proxy.variables()["HTTPS_PROXY"]}
    for options in (["--help"], ["--config", str(cluster.directory / "s1.toml"), "--check-config"]):
        printed += subprocess.check_output([cluster.program, "serve", *options], env=variables, text=True)
    printed += (cluster.processes.folder / "s1.log").read_text()
    expect("the log names the proxy", f"through the proxy http://...@127.0.0.1:{proxy.port}" in printed, True)
    expect("no log or message has its password", PASSWORD in printed, False)
    cluster.run("provisioning", "delete", "audit")
