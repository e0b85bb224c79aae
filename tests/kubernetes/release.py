"""One installation of Quorid in the lab, with the commands that an admin runs against it."""

from __future__ import annotations

import base64
import json
import os
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from testkit import TOP, wait_for
from testkit.checks import expect

CHART = TOP / "deploy/helm/quorid"
REPOSITORY = "registry.example/quorid"
PATIENCE_S = 400


def run(*command: str | Path, typed: str = "", check: bool = True) -> str:
    result = subprocess.run(command, input=typed, capture_output=True, text=True, check=False)
    if check and result.returncode:
        words = " ".join(map(str, command))
        raise RuntimeError(f"{words}: exit code {result.returncode}\n{result.stdout}{result.stderr}")
    return result.stdout


def lab() -> Path:
    return Path(os.environ["LAB"])


def until(condition: Callable[[], object], what: str) -> None:
    """Like `wait_for`, for conditions that run kubectl and can fail meanwhile."""

    def holds() -> object:
        time.sleep(1)
        try:
            return condition()
        except RuntimeError:
            return False

    wait_for(holds, what, PATIENCE_S)


class Release:
    """The release `quorid` in a new namespace with the Pod Security level `restricted`."""

    def __init__(self, namespace: str) -> None:
        self.namespace = namespace
        # Five nodes share the cores of one host.
        self.values: dict[str, Any] = {"image": {"repository": REPOSITORY}, "settings": {"timing": "busy"}}
        # Only the ingress controller: the nodes' probes must work without being trusted.
        self.values["trustedProxies"] = ["10.200.0.1", "fd00:200::1"]
        run("kubectl", "create", "namespace", namespace)
        run("kubectl", "label", "namespace", namespace, "pod-security.kubernetes.io/enforce=restricted")

    def kubectl(self, *arguments: str | Path, typed: str = "", check: bool = True) -> str:
        return run("kubectl", "--namespace", self.namespace, *arguments, typed=typed, check=check)

    def get(self, *arguments: str) -> Any:
        return json.loads(self.kubectl("get", *arguments, "--output=json"))

    def helm(self, verb: str, *options: str) -> str:
        command = ["helm", verb, "quorid", str(CHART), "--namespace", self.namespace, "--values=-", *options]
        return run(*command, typed=json.dumps(self.values))

    def quorid(self, *arguments: str, typed: str = "", check: bool = True) -> str:
        command = ("exec", "--stdin", "deploy/quorid-operator", "--", "/quorid", *arguments)
        return self.kubectl(*command, typed=typed, check=check)

    def secret(self, name: str) -> dict[str, str]:
        return {key: base64.b64decode(value).decode() for key, value in self.get("secret", name)["data"].items()}

    def create_secret(self, name: str, files: dict[str, str]) -> None:
        secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": files}
        self.kubectl("create", "--filename=-", typed=json.dumps(secret))

    def view(self) -> dict[str, Any]:
        status: dict[str, Any] = json.loads(self.quorid("cluster", "status", "--output=json"))
        return status

    def members(self) -> dict[str, int]:
        """Returns the id of each member by its name."""
        return {server["name"]: server["id"] for server in self.view()["servers"]}

    def leader(self) -> str:
        return str(json.loads(self.quorid("cluster", "leader", "--output=json"))["leader"])

    def servers(self) -> dict[str, Any]:
        pods = self.get("pods", "--selector=app.kubernetes.io/name=quorid")["items"]
        return {pod["metadata"]["name"]: pod for pod in pods}

    def processes(self) -> dict[str, str]:
        """Returns the container of each server, which changes with every restart."""
        return {name: pod["status"]["containerStatuses"][0]["containerID"] for name, pod in self.servers().items()}

    def settle(self, replicas: int = 3) -> None:
        """Waits until all pods are current and ready, are the only members, and have the same data."""

        def is_settled() -> bool:
            statefulset = self.get("statefulset", "quorid")
            status = statefulset["status"]
            counts = {status.get(key) for key in ("replicas", "availableReplicas", "updatedReplicas")}
            if counts != {replicas} or status["observedGeneration"] != statefulset["metadata"]["generation"]:
                return False
            if any("deletionTimestamp" in pod["metadata"] for pod in self.servers().values()):
                return False
            return len(self.view()["servers"]) == replicas and bool(self.quorid("cluster", "verify"))

        until(is_settled, f"{replicas} healthy servers in {self.namespace}")

    def findings(self) -> dict[str, str]:
        checks = json.loads(self.quorid("doctor", "--output=json", check=False))["checks"]
        return {check["id"]: check["summary"] for check in checks if check["status"] in ("warning", "failed")}

    def check_doctor(self) -> None:
        # A new server makes its first backup moments after it has joined.
        try:
            wait_for(lambda: not self.findings(), "a clean `quorid doctor`", 60)
        finally:
            expect("`quorid doctor` is clean", self.findings(), {})
