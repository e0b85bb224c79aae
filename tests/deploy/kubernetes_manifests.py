#!/usr/bin/env -S PYTHONPATH=tests python3
"""Tests the manifests in deploy/kubernetes without Kubernetes: checks them against the schemas, and starts the servers.

    sudo tests/deploy/kubernetes_manifests.py           runs all tests
    tests/deploy/kubernetes_manifests.py --can          only checks whether the test can run here; exit code 77 if not

The commands of docs/operations/kubernetes.md create the certificates. Then three servers run on a separate machine that is
made of namespaces, each with the environment, the user, the files and the probes of its pod. The program is $QUORID, or
target/debug/quorid.
"""

import os
import re
import shlex
import shutil
import sys
import time
from pathlib import Path

sys.dont_write_bytecode = True

HERE = Path(__file__).resolve().parent
TOP = HERE.parent.parent
MANIFESTS = TOP / "deploy/kubernetes"
PAGE = TOP / "docs/operations/kubernetes.md"
# Oldest and newest version of Kubernetes whose schemas are checked.
VERSIONS = ("1.25", "1.37")
# Time limit in seconds for the cluster to form.
PATIENCE_S = 60
# Replacement for kubectl. It stores secrets as files, and runs the operator's commands on this machine.
KUBECTL = r"""#!/bin/sh
case "$*" in
    "--namespace quorid exec deploy/quorid-operator -- /quorid "*) shift 6 && exec sh /srv/operator.sh "$@" ;;
    "create secret generic "*) ;;
    *) exit 0 ;;
esac
secret=/srv/secrets/$4
mkdir -p "$secret"
shift 4
while [ $# -gt 0 ]; do
    [ "$1" != --from-file ] || cp "$2" "$secret"
    shift
done
"""

from testkit import environment, machine  # noqa: E402


def objects():
    """Checks all objects against the schemas, and returns them by kind and name."""
    import kubernetes_validate  # noqa: PLC0415 (was installed just now)
    import yaml  # noqa: PLC0415

    resources = yaml.safe_load((MANIFESTS / "kustomization.yaml").read_text())["resources"]
    found = [it for name in resources for it in yaml.safe_load_all((MANIFESTS / name).read_text())]
    for version in VERSIONS:
        for it in found:
            kubernetes_validate.validate(it, version, strict=True)
    print(f"{len(found)} objects fit Kubernetes {' and '.join(VERSIONS)}", flush=True)
    return {(it["kind"], it["metadata"]["name"]): it for it in found}


def commands(heading):
    """Returns the commands below a heading of the documentation page."""
    part = PAGE.read_text().partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
    return "\n".join(line[4:] for line in part.splitlines() if line.startswith("    "))


class Pod:
    """Runs the container of a pod as a process on the test machine, with the pod's files and environment."""

    def __init__(self, there, workload, name, address):
        self.there, self.name, self.address = there, name, address
        self.spec = workload["spec"]["template"]["spec"]
        (self.container,) = self.spec["containers"]
        self.environment = {"PATH": "/usr/bin:/bin", "HOME": "/nonexistent"}
        self.set(self.container["env"])
        self.mounts = [self.mount(it) for it in self.container["volumeMounts"]]

    def set(self, variables):
        for variable in variables:
            value = variable.get("value", self.name)
            expanded = re.sub(r"\$\((\w+)\)", lambda it: self.environment[it[1]], value)
            self.environment[variable["name"]] = expanded

    def mount(self, mount):
        """Creates the files of a volume. Returns their path, and the path at which the container sees them."""
        source = f"/srv/pods/{self.name}/{mount['name']}"
        self.there.run(f"mkdir -p {source}")
        volume = next((it for it in self.spec["volumes"] if it["name"] == mount["name"]), None)
        group = self.spec["securityContext"]["fsGroup"]
        if volume:
            secret = f"/srv/secrets/{volume['secret']['secretName']}"
            items = volume["secret"].get("items") or []
            copies = [
                f"install -D -m {volume['secret']['defaultMode']:o} {secret}/{it['key']} {source}/{it['path']}"
                for it in items
            ] or [f"install -m {volume['secret']['defaultMode']:o} {secret}/* {source}"]
            self.there.run("\n".join(copies))
        else:
            # A new disk has a lost+found directory, and belongs to the group.
            self.there.run(f"mkdir {source}/lost+found; chmod 2775 {source}")
        self.there.run(f"chgrp -R {group} {source}; chmod -R g+X /srv/pods")
        inner = mount.get("subPathExpr", "").replace("$(QUORID_NAME)", self.name)
        return f"{source}/{inner}", mount["mountPath"]

    def script(self, arguments='"$@"'):
        user = self.spec["securityContext"]
        who = f"--reuid {user['runAsUser']} --regid {user['runAsGroup']} --groups {user['fsGroup']} --bounding-set=-all"
        mounts = [f"mkdir -p {path}; mount --bind {source} {path}" for source, path in self.mounts]
        variables = shlex.join(f"{name}={value}" for name, value in self.environment.items())
        script = "\n".join([*mounts, f"exec setpriv {who} --no-new-privs env -i {variables} quorid \"$@\""])
        return f"exec unshare --mount sh -ec {shlex.quote(script)} - {arguments}"

    def serve(self):
        # Each pod needs its own address, because here all of them share one network.
        listen = f"--client-listen {self.address}:7400 --peer-listen {self.address}:7401"
        # `exec` makes the shell become the server, so this is the server's process id.
        self.there.begin(f"echo $$ >/run/{self.name}.pid\n" + self.script(f"serve {listen}"))

    def lose_disk(self):
        self.there.run(f"kill -KILL $(cat /run/{self.name}.pid)\nrm -r /srv/pods/{self.name}/data/data")

    def is_ready(self):
        """Returns whether the liveness and the readiness probe succeed."""
        ports = {it["name"]: it["containerPort"] for it in self.container["ports"]}
        probes = [self.container[it]["httpGet"] for it in ("livenessProbe", "readinessProbe")]
        urls = (f"{it['scheme'].lower()}://{self.address}:{ports[it['port']]}{it['path']}" for it in probes)
        return all(self.there.ends_well(f"curl --silent --fail --insecure {url}") for url in urls)


def soon(what, condition):
    end = time.monotonic() + PATIENCE_S
    while not condition():
        if time.monotonic() > end:
            sys.exit(f"error: not within {PATIENCE_S} s: {what}")
        time.sleep(0.2)
    print(f"ok    {what}", flush=True)


def attempt(there, found):
    servers = found["StatefulSet", "quorid"]
    names = [f"quorid-{number}" for number in range(servers["spec"]["replicas"])]
    addresses = {name: f"10.0.0.{at}" for at, name in enumerate(names, 1)}
    hosts = "".join(f"{address} {name}.quorid.quorid.svc\n" for name, address in addresses.items())
    there.run(f"echo '{hosts}' >>/etc/hosts")
    there.run(f"cat >/usr/bin/kubectl <<'END'\n{KUBECTL}END\nchmod +x /usr/bin/kubectl")
    there.run(f"cd /srv\n{commands('Certificates')}")
    print("ok    certificates are made as the page says", flush=True)
    pods = [Pod(there, servers, name, address) for name, address in addresses.items()]
    for pod in pods:
        pod.serve()
    for pod in pods:
        soon(f"{pod.name} is alive and ready", pod.is_ready)
    operator = Pod(there, found["Deployment", "quorid-operator"], "operator", None)
    there.run(f"cat >/srv/operator.sh <<'END'\n{operator.script()}\nEND")
    print(there.run(commands("Start")), end="", flush=True)
    are_equal = "the operator reaches all servers, which have the same directory"
    soon(are_equal, lambda: there.ends_well(operator.script("cluster verify")))

    lost = pods[1]
    lost.lose_disk()
    lost.serve()
    soon(
        f"{lost.name} is replaced by one with an empty disk",
        lambda: there.ends_well(operator.script(f"cluster replace {lost.name}")),
    )
    soon(are_equal, lambda: there.ends_well(operator.script("cluster verify")))


def main():
    if sys.argv[1:] not in ([], ["--can"]):
        sys.exit(__doc__)
    why = machine.objection() or (None if shutil.which("curl") else "missing: curl; try: apt-get install curl")
    if why:
        environment.fail(why, code=77)
    environment.enter("kubernetes", "--can" in sys.argv)
    program = Path(os.environ.get("QUORID", environment.target() / "debug/quorid"))
    if not program.exists():
        environment.fail(f"there is no {program}", "make build")
    found = objects()
    with machine.Machine() as there:
        there.put(program, "/usr/bin/quorid")
        there.run("chmod 0755 /usr/bin/quorid")
        attempt(there, found)


if __name__ == "__main__":
    main()
