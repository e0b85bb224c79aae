#!/usr/bin/env -S PYTHONPATH=tests python3
"""Applies deploy/cloud/aws to an emulator, and boots three test hosts from the user data that it has stored.

    sudo tests/aws/deployment.py [boot] [upgrade]     default: both
    tests/aws/deployment.py --can                     exit code 77 if it cannot run here

It runs in namespaces without a route out, with dummy credentials. The metadata service is a mock in that network.
"""

from __future__ import annotations

import base64
import json
import os
import re
import socket
import ssl
import sys
import tempfile
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path

import emulator
import instance
from emulator import Terraform, run
from instance import Instance, Volume
from network import ACME_DIRECTORY, GATEWAY, HOST, Network

from testkit import TOP, Processes, environment, find_program, load, machine, object_store, programs, wait_for
from testkit.checks import expect, report

HERE = Path(__file__).resolve().parent
URL = f"https://{HOST}"
RELEASED = "b7ef95c5"
USER_DATA_BYTES_MAX = 16_384
UNSHARE = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]


def main() -> None:
    scenarios = sys.argv[1:] or list(SCENARIOS)
    if "ISOLATED" not in os.environ:
        if why := machine.objection():
            environment.fail(why, code=77)
        programs.install()
        programs.install(HERE / "programs.txt", emulator.PROGRAMS)
        programs.require("tofu", "minio", "haproxy", "pebble", "losetup", "mkfs.ext4", "jq", "curl", "apt-get")
        instance.download_cloud_init()
        environment.enter("aws", scenarios == ["--can"])
        if not set(scenarios) <= set(SCENARIOS):
            sys.exit(__doc__)
        variables = os.environ | {"ISOLATED": "1", "PATH": f"{sys.prefix}/bin:{os.environ['PATH']}"}
        os.execvpe("unshare", [*UNSHARE, sys.executable, "-B", __file__, *scenarios], variables)
    run("ip", "link", "set", "lo", "up")
    with tempfile.TemporaryDirectory() as folder, Processes(Path(folder)) as processes:
        emulator.start(processes)
        for name in scenarios:
            SCENARIOS[name](processes)


class Deployment(ExitStack):
    """The applied configuration, with a test host for each instance."""

    def __init__(self, processes: Processes, terraform: Terraform) -> None:
        super().__init__()
        self.folder, self.terraform = processes.folder, terraform
        self.network = Network(processes, terraform)
        self.volumes: dict[str, Volume] = {}
        self.hosts: dict[str, Instance] = {}

    def launch(self, name: str, change: tuple[str, str] = ("", "")) -> Instance:
        """Boots a host as the emulator describes it. An earlier one of that name loses power."""
        if name in self.hosts:
            self.hosts[name].__exit__()
        server = self.terraform.outputs()["servers"][name]
        if server["volume_id"] not in self.volumes:
            self.volumes[server["volume_id"]] = volume = Volume(self.folder / server["volume_id"])
            self.callback(volume.close)
        metadata = object_store.Aws(self.network.minio, self.network.role(server["instance_id"]), GATEWAY)
        self.hosts[name] = host = Instance(name, server["private_address"])
        self.enter_context(host)
        text = user_data(server["instance_id"]).replace(*change)
        host.boot(text, self.volumes[server["volume_id"]], metadata.url, self.folder)
        return host

    def quorid(self, *arguments: str, typed: str = "") -> str:
        return run(find_program(), *arguments, f"--config={self.folder}/admin/client.toml", typed=typed)

    def leader(self) -> Instance:
        """Waits until there is a leader."""

        def find() -> Instance | None:
            with suppress(RuntimeError):
                return self.hosts[json.loads(self.quorid("cluster", "leader", "--output=json"))["leader"]]
            return None

        return wait_for(find, "a leader")

    def members(self) -> dict[str, int]:
        servers = json.loads(self.quorid("cluster", "status", "--output=json"))["servers"]
        return {server["name"]: server["id"] for server in servers}

    def settle(self) -> None:
        wait_for(lambda: all(host.is_ready() for host in self.hosts.values()), "three ready servers")
        self.quorid("cluster", "verify")
        self.await_balancer()

    def await_balancer(self) -> None:
        """Waits until the load balancer uses exactly the servers that are ready."""
        wait_for(
            lambda: self.network.targets() == {host.address for host in self.hosts.values() if host.is_ready()},
            "health checks",
        )

    def print_logs(self) -> None:
        for host in self.hosts.values():
            log = host.run("journalctl --unit quorid --lines 15 --no-pager")
            print(f"--- {host.name}\n{host.output()[-2500:]}\n{log}", flush=True)


def user_data(instance_id: str) -> str:
    command = ["aws", "ec2", "describe-instance-attribute", "--attribute=userData", f"--instance-id={instance_id}"]
    return base64.b64decode(json.loads(run(*command))["UserData"]["Value"]).decode()


def boot(processes: Processes) -> None:
    terraform = Terraform(processes.folder / "new", TOP / "deploy", binary_file=str(find_program()), url=URL)
    terraform.tofu("fmt", "-check")
    # The servers share the cores of one host.
    terraform.variables |= {"public_addresses": True, "timing": "busy"}
    terraform.variables |= {"acme_agree_tos": True, "acme_directory": ACME_DIRECTORY}
    terraform.apply()
    expect("a second plan is empty", terraform.differences(), {})
    for server in terraform.outputs()["servers"].values():
        text = user_data(server["instance_id"])
        assert len(text) < USER_DATA_BYTES_MAX, len(text)
        assert not re.search("PRIVATE KEY|AGE-SECRET|Signature=", text)
    with Deployment(processes, terraform) as deployment:
        try:
            target = form(deployment)
            with load.Load(target) as clients:
                for scenario in (restart, kill_leader, cut_leader, lose_follower, replace_instance, replace_volume):
                    scenario(deployment, clients)
            clients.check_kept(deployment.quorid)
            finish(deployment)
            restore(deployment)
            clients.check_kept(deployment.quorid)
        except BaseException:
            deployment.print_logs()
            raise


def form(deployment: Deployment) -> load.Target:
    failed = deployment.launch("s2", ("binary_sha256='", "binary_sha256='0"))
    visible = (failed.await_boot(), "quorid-boot: FAILED to install the binary" in failed.output())
    expect("a failed boot is visible", visible, ("status: error", True))

    hosts = [deployment.launch(name) for name in ("s3", "s2", "s1")]
    expect("T1: three instances form a cluster", {host.await_boot() for host in hosts}, {"status: done"})
    network, setup = deployment.network, deployment.terraform.outputs()["setup_bucket"]
    network.aws("s3", "cp", "--recursive", f"s3://{setup}/admin", "admin")
    deployment.settle()
    places = "/root/quorid-setup /etc/quorid /var/lib/quorid /var/log/boot.log"
    search = f"grep -rlsE 'AGE-SECRET|PRIVATE KEY' {places} || true"
    expect("the first server keeps only its own key", hosts[-1].run(search).split(), ["/etc/quorid/tls/server.key"])
    check_roles(deployment, setup)

    tls = ssl.create_default_context(cafile=network.public_ca)
    wait_for(lambda: all(serves_https(host.address, tls) for host in hosts), "the ACME certificate", 200)
    load.create_first_admin((deployment.folder / "admin/first-login.txt").read_text().strip(), network.public_ca)
    return load.Target((HOST, 443), tls, HOST, *load.prepare(deployment.quorid))


def serves_https(address: str, tls: ssl.SSLContext) -> bool:
    try:
        with socket.create_connection((address, 443), 5) as tcp, tls.wrap_socket(tcp, server_hostname=HOST):
            return True
    except OSError:
        return False


def check_roles(deployment: Deployment, setup: str) -> None:
    servers = deployment.terraform.outputs()["servers"]

    def is_allowed(name: str, *paths: str) -> bool:
        role = deployment.network.role(servers[name]["instance_id"])
        variables = {"AWS_ACCESS_KEY_ID": role["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": role["SecretAccessKey"]}
        variables |= {"AWS_SESSION_TOKEN": role["SessionToken"], "AWS_ENDPOINT_URL_S3": deployment.network.minio.url}
        try:
            run("aws", "s3", "cp", *paths, cwd=None, typed="text", **variables)
        except RuntimeError as error:
            if not re.search("403|AccessDenied", str(error)):
                raise
            return False
        return True

    keys = ("servers/s1/server.key", "servers/s2/server.key", "admin/ca.key", "admin/backup-key.txt")
    readable = [(name, key) for name in ("s1", "s2") for key in keys if is_allowed(name, f"s3://{setup}/{key}", "-")]
    expect("each server can read only its own key", readable, [("s1", keys[0]), ("s2", keys[1])])
    expect("other servers cannot write there", is_allowed("s2", "-", f"s3://{setup}/servers/s3/ca.crt"), False)


def restart(deployment: Deployment, clients: load.Load) -> None:
    with clients.during("the leader's service is restarted"):
        deployment.leader().run("systemctl restart quorid")
        deployment.settle()


def crash(host: Instance) -> None:
    """Kills the server, and keeps systemd from restarting it."""
    host.run("systemctl kill --signal KILL quorid; systemctl stop quorid")


def kill_leader(deployment: Deployment, clients: load.Load) -> None:
    old = deployment.leader()
    with clients.during("T2: the leader is killed", is_planned=False):
        crash(old)
        wait_for(lambda: deployment.leader() is not old, "another leader")
        deployment.await_balancer()
    with clients.during("T4: it restarts, and catches up as a follower"):
        old.run("systemctl start quorid")
        deployment.settle()
    assert deployment.leader() is not old


def cut_leader(deployment: Deployment, clients: load.Load) -> None:
    old = deployment.leader()
    with clients.during("T3: the leader's network is cut", is_planned=False):
        old.set_link("down")
        wait_for(lambda: not old.is_ready(), "the old leader stops serving")
        wait_for(lambda: deployment.leader() is not old, "another leader")
        deployment.await_balancer()
    with clients.during("T3: it returns as a follower"):
        old.set_link("up")
        deployment.settle()
    assert deployment.leader() is not old


def lose_follower(deployment: Deployment, clients: load.Load) -> None:
    leader = deployment.leader()
    follower = next(host for host in deployment.hosts.values() if host is not leader)
    with clients.during("T5: a follower crashes", is_planned=False):
        crash(follower)
        deployment.await_balancer()
    with clients.during("T5: it catches up"):
        follower.run("systemctl start quorid")
        deployment.settle()
    expect("the leader stayed", deployment.leader().name, leader.name)


def replace_instance(deployment: Deployment, clients: load.Load) -> None:
    members = deployment.members()
    with clients.during("the first instance loses power, and is replaced", is_planned=False):
        deployment.terraform.apply('-replace=aws_instance.server["s1"]')
        expect("its boot", deployment.launch("s1").await_boot(), "status: done")
        deployment.settle()
    expect("it has rejoined from its volume", deployment.members(), members)


def replace_volume(deployment: Deployment, clients: load.Load) -> None:
    members, terraform = deployment.members(), deployment.terraform
    with clients.during("the first instance is replaced without its volume", is_planned=False):
        terraform.tofu("state", "rm", 'aws_volume_attachment.data["s1"]', 'aws_ebs_volume.data["s1"]')
        terraform.apply('-replace=aws_instance.server["s1"]')
        host = deployment.launch("s1")
        wait_for(lambda: host.has_logged("quorid cluster replace s1"), "an empty server")
        deployment.quorid("cluster", "replace", "s1", "--timeout=120s")
        expect("its boot", host.await_boot(), "status: done")
        deployment.settle()
    expect("it is a new member of the same cluster", deployment.members(), members | {"s1": 4})


def finish(deployment: Deployment) -> None:
    network = deployment.network
    deployment.quorid("email", "set", "--no-test", "--host=mail.example.org:587", "--from=id@example.org")
    report(f"`quorid doctor` is clean:\n{deployment.quorid('doctor')}")

    variables = {"AWS_ENDPOINT_URL_S3": network.minio.url, "CURL_CA_BUNDLE": str(network.public_ca), "PATIENCE_S": "30"}
    report(
        "the smoke test passes:\n"
        + run("./smoke-test.sh", "--failover", cwd=deployment.terraform.directory, **variables)
    )


def restore(deployment: Deployment) -> None:
    """Follows the manual's steps for the loss of all data."""
    first, *others = (deployment.hosts[name] for name in ("s1", "s2", "s3"))
    old = json.loads(deployment.quorid("cluster", "status", "--output=json"))["cluster_id"]
    deployment.quorid("backup", "now")
    stops = [host.begin("systemctl stop quorid") for host in deployment.hosts.values()]
    assert [stop.wait() for stop in stops] == [0, 0, 0]
    for host in deployment.hosts.values():
        host.run('mv /var/lib/quorid/* "$(mktemp -d /var/tmp/quorid-XXXXXX)"')
    first.put(deployment.folder / "admin/backup-key.txt", "backup-key.txt")
    source = f"{deployment.terraform.outputs()['backup_url']} --region {emulator.REGION} --role instance"
    options = "--identity backup-key.txt --server-config /etc/quorid/quorid.toml"
    first.run(f"{first.metadata} /usr/local/bin/quorid restore {source} {options}")
    for host in deployment.hosts.values():
        host.run("systemctl start quorid")
    for host in others:
        wait_for(partial(host.has_logged, "run: quorid cluster add"), "an empty server that has found the cluster")
        addresses = (f"--client-address={host.address}:7400", f"--peer-address={host.address}:7401")
        deployment.quorid("cluster", "add", host.name, *addresses)
    deployment.settle()
    new = json.loads(deployment.quorid("cluster", "status", "--output=json"))["cluster_id"]
    expect("the bucket is restored as a new cluster of three", (new != old, len(deployment.members())), (True, 3))


def upgrade(processes: Processes) -> None:
    """Applies the configuration of the last release, and then the current one with its variables, ACM and Route 53."""
    old = processes.folder / "released"
    old.mkdir()
    run("sh", "-c", f"git -C {TOP} archive {RELEASED} deploy | tar -x -C {old}")
    variables = {"binary_url": "https://example.org/quorid", "binary_sha256": "0" * 64, "nat_gateway": True}
    terraform = Terraform(processes.folder / "upgraded", old / "deploy", cluster="older", **variables)
    terraform.apply()
    servers = terraform.outputs()["servers"]

    terraform.use(TOP / "deploy")
    deleted = [address for address, change in terraform.plan().items() if "delete" in change["actions"]]
    expect("the released variables still work, and nothing is deleted or replaced", deleted, [])

    zone = json.loads(run("aws", "route53", "create-hosted-zone", "--name=example.org", "--caller-reference=test"))
    certificate = json.loads(run("aws", "acm", "request-certificate", f"--domain-name={HOST}"))
    terraform.variables |= {"url": URL, "route53_zone_id": zone["HostedZone"]["Id"].rpartition("/")[2]}
    try:
        terraform.plan()
        raise AssertionError("a URL without a certificate was accepted")
    except RuntimeError as error:
        expect("a URL needs a certificate", "set either certificate_arn or acme_agree_tos" in str(error), True)
    terraform.variables["certificate_arn"] = certificate["CertificateArn"]
    terraform.apply()
    expect("instances and volumes are the same", terraform.outputs()["servers"], servers)
    expect("a second plan is empty", terraform.differences(), {})

    terraform.variables["zones"] = [f"{emulator.REGION}{letter}" for letter in "cab"]
    expect("`zones` moves no existing server", terraform.differences(), {})


SCENARIOS = {"boot": boot, "upgrade": upgrade}

if __name__ == "__main__":
    main()
