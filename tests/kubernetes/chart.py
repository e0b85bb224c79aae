#!/usr/bin/env -S PYTHONPATH=tests python3
"""Lints and renders the Helm chart, without Kubernetes.

tests/kubernetes/chart.py          runs the checks
tests/kubernetes/chart.py --can    exit code 77 if they cannot run here
"""

from __future__ import annotations

import json
import re
import subprocess
import sys
import tomllib
from typing import Any

from release import CHART, run

from testkit import TOP, environment, find_program, programs
from testkit.checks import expect, report

# Oldest and newest version of Kubernetes whose schemas are checked.
VERSIONS = ("1.27", "1.37")
URL: dict[str, Any] = {"url": "https://id.example.org", "trustedProxies": ["10.244.0.0/16"]}
BUCKET = {"bucket": "https://s3.example.org/backups/quorid", "accessKey": "ID", "existingSecret": "bucket"}
FILE = 'managed_by = "git"\r\n  # {{ "Größe" }}: $(HOME)\n'
EVERYTHING = {
    **URL,
    "siteName": 'Müller & Söhne: "$(HOME)"',
    "replicas": 5,
    "image": {"repository": "registry.example/quorid", "pullSecrets": ["registry"]},
    "settings": {
        "timing": "wan",
        "cache_bytes": 134217728,
        "password": {"length_min": 20},
        "metrics_from": ["10.0.0.1", "::1"],
    },
    "extraEnv": [{"name": "HTTPS_PROXY", "value": "http://proxy:3128"}],
    "ingress": {
        "className": "nginx",
        "tlsSecret": "public",
        "annotations": {"cert-manager.io/cluster-issuer": "public"},
    },
    "ldap": {"base": "dc=example,dc=org", "tlsSecret": "ldap", "service": {"type": "LoadBalancer"}},
    "backup": BUCKET | {"region": "eu-west-1"},
    "restore": {"from": BUCKET["bucket"], "until": 10_000_000_042},
    "email": {"host": "mail.example.org:587", "from": "id@example.org", "username": "id", "existingSecret": "email"}
    | {"tokenUrl": "https://login.example.org/token", "clientId": "mailer", "scope": "smtp"},
    "service": {"annotations": {"cloud.google.com/backend-config": '{"default": "quorid"}'}},
    "apply": {"file": FILE, "existingSecret": "apps", "prune": True},
    "secrets": {"admin": "own-admin", "certificates": "own-certificates", "backupKey": "own-key"},
    "extraHosts": ["ldap.example.org"],
    "trustedCAs": "cas",
    "serviceMonitor": {"enabled": True, "labels": {"release": "prometheus"}},
    "prometheusRule": {"enabled": True},
    "networkPolicy": {"proxies": [{"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "ingress"}}}]},
    "storage": {"className": "fast"},
    "podAntiAffinity": "preferred",
    "nodeSelector": {"pool": "identity"},
    "tolerations": [{"operator": "Exists"}],
}
GATEWAY = {
    **URL,
    "httpRoute": {"enabled": True, "parentRefs": [{"name": "public"}]},
    "backup": {"bucket": BUCKET["bucket"], "role": "web-identity"},
    "restore": {"from": BUCKET["bucket"], "until": "2027-01-04T09:30:00Z"},
}
DRILL = {**GATEWAY, "restore": {"from": BUCKET["bucket"], "drill": True}}
INVALID: list[tuple[dict[str, Any], str]] = [
    ({"url": "http://id.example.org"}, "/url"),
    ({"url": "https://example.org/id"}, "/url"),
    ({"url": URL["url"]}, "needs trustedProxies"),
    ({"replicas": 2}, "/replicas"),
    ({"replica": 5}, "replica"),
    ({"backup": BUCKET}, "need url"),
    ({**URL, "backup": {"bucket": BUCKET["bucket"]}}, "needs backup.role"),
    ({**URL, "email": {"host": "mail.example.org:587"}}, "needs email.from"),
    ({**URL, "httpRoute": {"enabled": True}}, "parentRefs"),
]


def render(values: dict[str, Any]) -> list[dict[str, Any]]:
    import yaml

    text = run("helm", "template", "id", CHART, "--namespace=identity", "--values=-", typed=json.dumps(values))
    return [document for document in yaml.safe_load_all(text) if document]


def only(objects: list[dict[str, Any]], kind: str) -> dict[str, Any]:
    (found,) = (item for item in objects if item["kind"] == kind)
    return found


def pods(objects: list[dict[str, Any]]) -> list[dict[str, Any]]:
    templates = [item["spec"]["template"] for item in objects if item["kind"] in ("StatefulSet", "Deployment", "Job")]
    return [pod["spec"] for pod in [*templates, only(objects, "Pod")]]


def check_commands(objects: list[dict[str, Any]]) -> None:
    """Checks that the binary knows every flag and variable, and that every mount has its volume."""
    settings = set(
        re.findall(r"QUORID_\w+", run(find_program(), "serve", "--help") + run(find_program(), "doctor", "--help"))
    )
    for pod in pods(objects):
        volumes = {volume["name"] for volume in pod["volumes"]} | {"data"}
        for container in pod.get("initContainers", []) + pod["containers"]:
            # The parser rejects an invalid flag before it reaches --help.
            run(find_program(), *container.get("args", ["serve"]), "--help")
            names = {variable["name"] for variable in container.get("env", [])}
            assert {name for name in names if name.startswith("QUORID_")} <= settings, names - settings
            assert {mount["name"] for mount in container["volumeMounts"]} <= volumes, container


def main() -> None:
    programs.install()
    programs.require("helm")
    environment.enter("kubernetes", "--can" in sys.argv)
    import kubernetes_validate

    run("helm", "lint", "--strict", CHART)
    run(TOP / "deploy/helm/generate.sh", "--check")
    report("the chart passes the linter, and the plain manifests are current")
    version = tomllib.loads((TOP / "Cargo.toml").read_text())["workspace"]["package"]["version"]
    expect(
        "the chart has Quorid's version",
        re.findall(r"(?im)^(?:app)?version: (.*)", (CHART / "Chart.yaml").read_text()),
        [version] * 2,
    )

    cases: dict[str, Any] = {"no values": {}, "a URL": URL, "a gateway": GATEWAY, "every option": EVERYTHING}
    for name, values in cases.items():
        objects = render(values)
        for item in objects:
            if item["kind"] not in ("HTTPRoute", "ServiceMonitor", "PrometheusRule"):
                for kubernetes in VERSIONS:
                    kubernetes_validate.validate(item, kubernetes, strict=True)
        check_commands(objects)
        report(f"with {name}, {len(objects)} objects fit Kubernetes {' and '.join(VERSIONS)}")

    objects = render(EVERYTHING)
    server = only(objects, "StatefulSet")["spec"]["template"]
    variables = {variable["name"]: variable.get("value") for variable in server["spec"]["containers"][0]["env"]}
    wanted = {
        "QUORID_CACHE_BYTES": "134217728",
        "QUORID_PASSWORD_LENGTH_MIN": "20",
        "QUORID_METRICS_FROM": "10.0.0.1,::1",
    }
    expect("numbers, tables and lists become variables", {name: variables[name] for name in wanted}, wanted)
    expect("only the given proxies are trusted", variables["QUORID_HTTP_PROXIES"], "10.244.0.0/16")
    expect("and none by default", "QUORID_HTTP_PROXIES" in str(render({})), False)
    job = only(objects, "Job")["spec"]["template"]["spec"]["containers"][0]
    expect("client secrets go to a Secret", "--secret=id-quorid-client-secrets" in job["args"], True)
    expect("the file to apply is unchanged", only(objects, "ConfigMap")["data"]["quorid.toml"], FILE)
    expect(
        "scaling restarts no pod",
        only(render({**EVERYTHING, "replicas": 3}), "StatefulSet")["spec"]["template"],
        server,
    )
    changed = only(render({**EVERYTHING, "apply": {"file": "other"}}), "Job")["metadata"]["name"]
    expect("a changed job gets a new name", changed != only(objects, "Job")["metadata"]["name"], True)
    expect(
        "a route replaces the ingress",
        [item["kind"] for item in render(GATEWAY) if item["kind"] in ("Ingress", "HTTPRoute")],
        ["HTTPRoute"],
    )
    expect("a drill sets no bucket", "backup" in str(only(render(DRILL), "Job")["spec"]), False)
    expect("and gets no traffic", {item["kind"] for item in render(DRILL)} & {"Ingress", "HTTPRoute"}, set())

    for invalid, message in INVALID:
        command = ["helm", "template", "id", str(CHART), "--values=-"]
        result = subprocess.run(command, input=json.dumps(invalid), capture_output=True, text=True, check=False)
        assert result.returncode, invalid
        assert message in result.stderr, (invalid, result.stderr)
    report(f"{len(INVALID)} invalid sets of values are rejected")


if __name__ == "__main__":
    main()
