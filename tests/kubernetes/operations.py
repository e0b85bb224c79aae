#!/usr/bin/env -S PYTHONPATH=tests python3
"""Operates the Helm chart on a real Kubernetes cluster, while clients write and log in.

    sudo tests/kubernetes/operations.py
    sudo tests/kubernetes/operations.py --ipv6    only installs and upgrades, in a cluster without IPv4
    tests/kubernetes/operations.py --can          exit code 77 if it cannot run here

lab.sh creates five nodes without a route out. Traefik is the ingress controller, and MinIO the bucket.
"""

from __future__ import annotations

import json
import os
import re
import socket
import ssl
import subprocess
import sys
import tempfile
import urllib.error
import urllib.request
from pathlib import Path

from release import REPOSITORY, Release, lab, run, until

from testkit import Processes, environment, find_program, load, object_store, oidc_client, programs
from testkit.checks import expect

HERE = Path(__file__).resolve().parent
HOST = "id.example.org"
URL = f"https://{HOST}"
BUCKET = "https://s3.example.org/backups/quorid"
APPLIED = """managed_by = "git"

[[group]]
name = "engineers"
members = ["ana"]

[[app]]
name = "wiki"
redirect_uris = ["https://wiki.example.org/callback"]
groups = ["engineers"]
secret_file = "secrets/wiki"

[[app]]
name = "notes"
redirect_uris = ["https://notes.example.org/callback"]
groups = ["engineers"]
"""


def main() -> None:
    if "LAB" in os.environ:
        return run_inside()
    if os.geteuid() != 0 or not Path("/sys/fs/cgroup/memory").is_dir():
        environment.fail("this needs root, and cgroup v1", code=77)
    programs.install()
    programs.install(HERE / "programs.txt", environment.target() / "programs-kubernetes")
    programs.require("helm", "kubelet", "kube-apiserver", "coredns", "traefik", "minio", "containerd", "runc")
    programs.require("iptables", "busybox", "/usr/lib/cni/ptp", "ldapwhoami")
    if sys.argv[1:] == ["--can"]:
        return None
    if sys.argv[1:] == ["--ipv6"]:
        os.environ["LAB_IPV6"] = "1"
    elif sys.argv[1:]:
        sys.exit(__doc__)
    program = find_program()
    with tempfile.TemporaryDirectory() as folder:
        os.environ |= {"LAB": f"{folder}/lab", "HOME": folder, "AWS_EC2_METADATA_DISABLED": "true"}
        try:
            run(HERE / "lab.sh", "up")
            run(HERE / "lab.sh", "image", program, f"{REPOSITORY}:0.6.0")
            code = subprocess.call([HERE / "lab.sh", "in", sys.executable, "-B", __file__])
        finally:
            run(HERE / "lab.sh", "down")
    sys.exit(code)


def run_inside() -> None:
    with Processes(lab()) as processes:
        start_ingress(processes, object_store.Minio(processes))
        try:
            chart()
        except BaseException:
            print_diagnosis()
            raise


def start_ingress(processes: Processes, minio: object_store.Minio) -> None:
    """Starts Traefik, which also gives MinIO a name and a certificate."""
    dynamic = {
        "http": {
            "routers": {"s3": {"rule": "Host(`s3.example.org`)", "service": "s3", "tls": {}}},
            "services": {"s3": {"loadBalancer": {"servers": [{"url": minio.url}]}}},
        },
        "tls": {
            "stores": {
                "default": {"defaultCertificate": {"certFile": f"{lab()}/api.crt", "keyFile": f"{lab()}/api.key"}}
            }
        },
    }
    (lab() / "traefik.yaml").write_text(json.dumps(dynamic))
    options = ["--entrypoints.https.address=:443", "--entrypoints.https.http.tls=true", "--providers.kubernetesingress"]
    options += [f"--providers.file.filename={lab()}/traefik.yaml", "--global.checknewversion=false"]
    processes.start("traefik", ["traefik", *options]).wait_for_port(443)


def print_diagnosis() -> None:
    print(run("kubectl", "get", "pods,pvc", "--all-namespaces", "--output=wide"))
    for pod in json.loads(run("kubectl", "get", "pods", "--all-namespaces", "--output=json"))["items"]:
        name, namespace = pod["metadata"]["name"], pod["metadata"]["namespace"]
        log = run("kubectl", "logs", name, f"--namespace={namespace}", "--all-containers", "--tail=12", check=False)
        print(f"--- {namespace}/{name}\n{log}", flush=True)


def trust() -> ssl.SSLContext:
    return ssl.create_default_context(cafile=lab() / "ca.crt")


def status_of(path: str) -> int:
    try:
        with urllib.request.urlopen(f"{URL}{path}", context=trust(), timeout=10) as response:
            return int(response.status)
    except urllib.error.HTTPError as error:
        return error.code


def add_bucket(release: Release) -> None:
    release.kubectl("create", "configmap", "cas", f"--from-file=ca.crt={lab()}/ca.crt")
    release.create_secret("bucket", {"secret-key": object_store.SECRET})
    backup = {"bucket": BUCKET, "accessKey": object_store.KEY, "existingSecret": "bucket"}
    release.values |= {"backup": backup, "trustedCAs": "cas"}


def chart() -> None:
    release = Release("identity")
    backup_key = install(release)
    target = load.Target((HOST, 443), trust(), HOST, *load.prepare(release.quorid))
    with load.Load(target) as clients:
        configure(release, clients)
        if "LAB_IPV6" in os.environ:
            addresses = [ip["ip"] for pod in release.servers().values() for ip in pod["status"]["podIPs"]]
            expect("the servers have only IPv6 addresses", [":" in address for address in addresses], [True] * 3)
            return
        for operation in (delete_leader, kill_leader, drain, lose_volume, rotate, scale):
            operation(release, clients)
    clients.check_kept(release.quorid)
    release.check_doctor()
    restore(release, backup_key, clients)


def install(release: Release) -> str:
    """Installs the chart with only a URL, and runs the commands of its notes. Returns the backup key."""
    release.values["url"] = URL
    notes = release.helm("install")
    link, key, _ = (
        run("sh", "-c", line, check=False) for line in re.findall(r"^    (kubectl .*)", notes, re.MULTILINE)
    )
    expect("the notes print the backup key", key.startswith("AGE-SECRET-KEY-"), True)
    until(lambda: status_of("/readyz") == 200, "the ingress")
    load.create_first_admin(link.strip(), lab() / "ca.crt")
    expect("the ingress does not expose the metrics", status_of("/metrics"), 404)
    release.settle()
    run("helm", "test", "quorid", "--namespace", release.namespace)
    expect("`helm test` passes, and only email is missing", set(release.findings()) - {"backups"}, {"email"})
    return key


def configure(release: Release, clients: load.Load) -> None:
    add_bucket(release)
    release.create_secret("email", {"password": "of the mail server"})
    release.create_secret("public", {f"tls.{kind}": (lab() / f"api.{kind}").read_text() for kind in ("crt", "key")})
    release.create_secret("apps", {"wiki": os.urandom(24).hex()})
    release.values |= {
        "email": {
            "host": "mail.example.org:587",
            "from": "id@example.org",
            "username": "id",
            "existingSecret": "email",
            "tokenUrl": "https://login.example.org/token",
            "clientId": "mailer",
            "scope": "smtp",
        },
        "ldap": {"base": "dc=example,dc=org", "tlsSecret": "public"},
        "service": {"annotations": {"example.org/backend": "quorid"}},
        "apply": {"file": APPLIED, "existingSecret": "apps"},
    }
    before = release.processes()
    with clients.during("upgrade with a bucket, email, LDAP and a file to apply"):
        release.helm("upgrade", "--timeout=10m")
        release.settle()
    expect("it restarted every server", set(before.values()) & set(release.processes().values()), set())
    expect("the file was applied", "wiki" in release.quorid("app", "list"), True)
    generated = release.secret("quorid-client-secrets")
    expect("the Secret has the generated client secret", list(generated), ["notes"])
    log = release.kubectl("logs", "--selector=app.kubernetes.io/name=quorid-configure", "--all-containers", "--tail=-1")
    expect("the job's log has only the app's name", ["notes" in log, generated["notes"] in log], [True, False])
    authority = lab() / "identity.crt"
    authority.write_text(release.secret("quorid-certificates")["ca.crt"])
    bind = ["env", f"LDAPTLS_CACERT={authority}", "ldapwhoami", "-x", "-H", "ldaps://quorid-ldap.identity.svc"]
    bind += ["-D", "uid=ana,ou=people,dc=example,dc=org", "-w"]
    expect("LDAP accepts the password", "uid=ana" in run(*bind, oidc_client.PASSWORD), True)
    expect("and no other", run(*bind, "another password", check=False), "")
    with (
        socket.create_connection(("quorid-ldap.identity.svc", 636), timeout=10) as plain,
        trust().wrap_socket(plain, server_hostname=HOST) as secure,
    ):
        expect("LDAP has the public certificate", ("DNS", HOST) in (secure.getpeercert() or {})["subjectAltName"], True)
    expect("email logs in with OAuth", "login.example.org" in release.quorid("email", "show"), True)
    annotations = release.get("service", "quorid-clients")["metadata"]["annotations"]
    expect("the Service has its annotation", annotations["example.org/backend"], "quorid")
    release.check_doctor()


def delete_leader(release: Release, clients: load.Load) -> None:
    with clients.during("the leader's pod is deleted"):
        release.kubectl("delete", "pod", release.leader())
        release.settle()


def kill_leader(release: Release, clients: load.Load) -> None:
    leader, members, before = release.leader(), release.members(), release.processes()
    with clients.during("the leader is killed", is_planned=False):
        variable = f"QUORID_NAME={leader}".encode()
        pids = run("pgrep", "--exact", "quorid").split()
        (pid,) = (pid for pid in pids if variable in run_environment(pid))
        os.kill(int(pid), 9)
        until(lambda: release.processes()[leader] != before[leader], "a new container")
        release.settle()
    expect("a server that has its data is not replaced", release.members(), members)


def run_environment(pid: str) -> list[bytes]:
    try:
        return Path(f"/proc/{pid}/environ").read_bytes().split(b"\0")
    except OSError:
        return []


def drain(release: Release, clients: load.Load) -> None:
    leader = release.leader()
    node = release.servers()[leader]["spec"]["nodeName"]
    with clients.during("the leader's node is drained"):
        run("kubectl", "drain", node, "--delete-emptydir-data", "--force", "--timeout=5m")
        release.settle()
    expect("the server moved", release.servers()[leader]["spec"]["nodeName"] != node, True)
    run("kubectl", "uncordon", node)


def lose_volume(release: Release, clients: load.Load) -> None:
    members, before = release.members(), release.processes()
    with clients.during("the first server loses its volume"):
        release.kubectl("delete", "pvc/data-quorid-0", "pod/quorid-0")
        until(lambda: release.members()["quorid-0"] != members["quorid-0"], "a new member")
        release.settle()
    restarted = [name for name, process in release.processes().items() if process != before[name]]
    expect("no other server restarted", restarted, ["quorid-0"])


def rotate(release: Release, clients: load.Load) -> None:
    before, old = release.processes(), release.secret("quorid-certificates")

    def is_served(name: str) -> bool:
        pem = release.secret("quorid-certificates")[f"{name}.crt"]
        served = ssl.get_server_certificate((f"{name}.quorid.{release.namespace}.svc", 7400), timeout=10)
        return pem != old[f"{name}.crt"] and ssl.PEM_cert_to_DER_cert(served) == ssl.PEM_cert_to_DER_cert(pem)

    with clients.during("the certificates are rotated"):
        release.kubectl("delete", "secret", "quorid-certificates")
        until(lambda: all(is_served(name) for name in before), "new certificates")
        for name in before:
            certificate = release.secret("quorid-certificates")[f"{name}.crt"]
            release.quorid("cluster", "revoke", "server", name, "--except=/dev/stdin", typed=certificate)
        release.settle()
    expect("no server restarted", release.processes(), before)


def scale(release: Release, clients: load.Load) -> None:
    before = release.processes()
    with clients.during("scaling to 5"):
        release.values["replicas"] = 5
        release.helm("upgrade")
        release.settle(5)
    release.values["replicas"] = 3
    certificate = release.secret("quorid-certificates")["quorid-4.crt"]
    refused = ""
    try:
        release.helm("upgrade", "--set=settings.language=de")
    except RuntimeError as error:
        refused = str(error)
    expect("scaling down together with a restart is refused", "changes nothing else" in refused, True)
    with clients.during("scaling to 3"):
        release.helm("upgrade")
        release.settle()
    expect("the first three servers kept running", release.processes(), before)
    until(lambda: len(release.get("pvc")["items"]) == 3, "the volumes of removed servers are deleted")
    until(lambda: release.secret("quorid-certificates")["quorid-4.crt"] != certificate, "a valid certificate")


def await_archive(release: Release) -> str:
    """Waits until the bucket has every change. Returns the cluster's id."""
    last = json.loads(release.quorid("create", f"last-{release.namespace}", "Last User", "--output=json"))["revision"]

    def is_archived() -> bool:
        places = json.loads(release.quorid("backup", "show", "--output=json"))["locations"]
        archives = [place["archive"] for place in places if place["location"] == BUCKET and place.get("archive")]
        return any(int(archive["revision"]) >= last for archive in archives)

    until(is_archived, "the archive has the last change")
    return str(release.view()["cluster_id"])


def restore(lost: Release, backup_key: str, clients: load.Load) -> None:
    """Restores the bucket into a new namespace, from rendered manifests as a GitOps tool applies them."""
    await_archive(lost)
    run("kubectl", "delete", "namespace", lost.namespace)

    release = Release("restored")
    add_bucket(release)
    release.create_secret("quorid-backup-key", {"backup-key.txt": backup_key})
    release.values |= {"url": URL, "restore": {"from": BUCKET}}
    manifests = release.helm("template", "--skip-tests")
    expect("rendering gives the same manifests each time", release.helm("template", "--skip-tests"), manifests)
    release.kubectl("apply", "--filename=-", typed=manifests)
    release.settle()
    release.kubectl("wait", "job", "--all", "--for=condition=Complete", "--timeout=3m")
    release.kubectl("apply", "--filename=-", typed=manifests)
    clients.check_kept(release.quorid)
    with load.Load(clients.target) as later:
        # The restore is still configured, and must not run again.
        lose_volume(release, later)
    later.check_kept(release.quorid)
    release.check_doctor()

    # Now the bucket has two clusters, and the operator keeps running.
    cluster = await_archive(release)
    release.kubectl("scale", "statefulset/quorid", "--replicas=0")
    release.kubectl("delete", "pvc", "--all")
    release.values["restore"]["cluster"] = cluster
    release.kubectl("apply", "--filename=-", typed=release.helm("template", "--skip-tests"))
    release.settle()
    expect("a restore in place creates another cluster", release.view()["cluster_id"] != cluster, True)
    later.check_kept(release.quorid)
    release.quorid("backup", "set", "--new-key")
    until(lambda: "backup key is outdated" in release.kubectl("logs", "deploy/quorid-operator"), "a note about the key")
    run("kubectl", "delete", "namespace", release.namespace)


if __name__ == "__main__":
    main()
