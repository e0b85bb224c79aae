"""Service accounts of Kubernetes, whose tokens replace a client secret."""

from __future__ import annotations

import base64
import json
import os
import subprocess
from pathlib import Path
from typing import Any
from urllib.request import Request

from testkit import Cluster, free_port
from testkit.apps.kubernetes import prepare_server, send

PAGE = Path(__file__).resolve().parents[2] / "docs/reference/apis.md"


class ApiServer:
    """An API server with the service accounts reports and other. Everybody may read its keys."""

    def __init__(self, cluster: Cluster) -> None:
        folder, port = cluster.processes.folder, free_port()
        self.url, self.authority = f"https://127.0.0.1:{port}", cluster.authority
        (folder / "tokens.csv").write_text("admin,admin,1,system:masters\n")
        flags = f"""{prepare_server(cluster.processes, folder, port, self.url)} \\
            --token-auth-file={folder}/tokens.csv --service-account-jwks-uri={self.url}/openid/v1/jwks \\
            --tls-cert-file={cluster.certificate} --tls-private-key-file={cluster.key}"""
        server = cluster.processes.start("kube-apiserver", ["sh", "-euc", f"exec kube-apiserver {flags}"])
        server.wait_for(self.is_ready, "an API server that is ready")
        binding = {
            "metadata": {"name": "discovery"},
            "roleRef": {"kind": "ClusterRole", "name": "system:service-account-issuer-discovery"},
            "subjects": [{"kind": "Group", "name": "system:unauthenticated"}],
        }
        self.call("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", binding)
        self.call("/api/v1/namespaces", {"metadata": {"name": "shop"}})
        for name in ("reports", "other"):
            self.call("/api/v1/namespaces/shop/serviceaccounts", {"metadata": {"name": name}})
        server.wait_for(lambda: self.is_ready("/openid/v1/jwks"), "keys for everybody")

    def is_ready(self, path: str = "/readyz") -> bool:
        try:
            return bool(send(Request(f"{self.url}{path}"), self.authority))
        except OSError:
            return False

    def call(self, path: str, document: dict[str, Any] | None = None) -> str:
        headers = {"Authorization": "Bearer admin", "Content-Type": "application/json"}
        body = json.dumps(document).encode() if document else None
        return str(send(Request(f"{self.url}{path}", body, headers), self.authority))

    def token(self, account: str, *audiences: str, lifetime_s: int = 3600) -> str:
        request = {"spec": {"audiences": audiences, "expirationSeconds": lifetime_s}}
        answer = self.call(f"/api/v1/namespaces/shop/serviceaccounts/{account}/token", request)
        return str(json.loads(answer)["status"]["token"])


def test(cluster: Cluster) -> None:
    server, keys = ApiServer(cluster), cluster.processes.folder / "jwks.json"
    keys.write_text(server.call("/openid/v1/jwks"))
    values = {"https://kubernetes.default.svc": server.url, "jwks.json": str(keys)}
    cluster.run("app", "create", "billing", "--everybody", "--api", "https://billing.example.org")
    cluster.follow_page("quorid provider create k8s", values, PAGE)
    printed = cluster.follow_page("quorid app create reports --calls billing --workload", {}, PAGE)
    [curl] = [line for line in printed.replace("\\\n", "").splitlines() if line.strip().startswith("curl")]

    def request(token: str) -> dict[str, Any]:
        environment = {**os.environ, "ASSERTION": token}
        done = subprocess.run(["sh", "-euc", curl], env=environment, capture_output=True, text=True, check=True)
        return dict(json.loads(done.stdout))

    own = server.token("reports", cluster.issuer)
    with cluster.killed_leader():
        payload = request(own)["access_token"].split(".")[1]
    claims = json.loads(base64.urlsafe_b64decode(payload + "=="))
    assert (claims["client_id"], claims["aud"]) == ("reports", "https://billing.example.org"), claims
    for token, cause in (
        (server.token("other", cluster.issuer), "no workload with"),
        (server.token("reports"), "only aud"),
        (server.token("reports", cluster.issuer, "https://other.example"), "only aud"),
        (server.token("reports", cluster.issuer, lifetime_s=7 * 24 * 3600), "within a day"),
    ):
        answer = request(token)
        assert cause in answer.get("error_description", ""), answer
    for name in ("reports", "k8s"):
        cluster.run("disable", name)
        assert "access_token" not in request(own)
        cluster.run("enable", name)

    cluster.run("modify", "k8s", "--clear", "provider_keys")
    cluster.run("provider", "test", "k8s")
    assert "access_token" in request(own)
    print("ok: a token of Kubernetes replaces the secret of one machine, with stored and with fetched keys", flush=True)
