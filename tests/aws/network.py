"""What the instances find around them: S3, an ACME CA, and a load balancer that follows the Terraform state."""

from __future__ import annotations

import csv
import json
import os
import socket
import ssl
import urllib.request

from emulator import REGION, Terraform, run
from instance import BRIDGE

from testkit import Processes, free_port, object_store

GATEWAY, S3, BALANCER = "10.74.0.1", "10.74.0.2", "10.74.64.5"
HOST = "id.example.org"
S3_DOMAIN = f"s3.{REGION}.amazonaws.com"
ACME_DIRECTORY = "https://acme.example.org:14000/dir"


class Network:
    def __init__(self, processes: Processes, terraform: Terraform) -> None:
        self.processes, self.terraform = processes, terraform
        self.folder = folder = processes.folder
        run("ip", "link", "add", BRIDGE, "up", "type", "bridge")
        for address in (GATEWAY, S3, BALANCER):
            run("ip", "address", "add", f"{address}/16", "dev", BRIDGE)
        buckets = [bucket["id"] for bucket in terraform.resources("aws_s3_bucket")]
        hosts = ["127.0.0.1 localhost", f"{GATEWAY} acme.example.org", f"{BALANCER} {HOST}"]
        (folder / "hosts").write_text("\n".join([*hosts, *(f"{S3} {name}.{S3_DOMAIN}" for name in buckets), ""]))
        run("mount", "--bind", folder / "hosts", "/etc/hosts")

        issue = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes"]
        run(*issue, "-subj", "/CN=lab", "-keyout", "ca.key", "-out", "ca.crt", cwd=folder)
        names = f"subjectAltName=DNS:*.{S3_DOMAIN},DNS:acme.example.org,DNS:localhost,DNS:{HOST}"
        issue += ["-CA", "ca.crt", "-CAkey", "ca.key", "-addext", "basicConstraints=CA:FALSE", "-addext", names]
        run(*issue, "-subj", "/CN=services", "-keyout", "tls.pem.key", "-out", "tls.pem", cwd=folder)

        self.minio = object_store.Minio(processes, S3_DOMAIN)
        for name in buckets:
            self.minio.request("PUT", f"/{name}")
        for uploaded in terraform.resources("aws_s3_object"):
            url = f"s3://{uploaded['bucket']}/{uploaded['key']}"
            run("aws", "s3", "cp", url, folder / "object")
            self.aws("s3", "cp", str(folder / "object"), url)
        self.public_ca = folder / "pebble.crt"
        self._start_acme()
        self._start_balancer()

    def aws(self, *arguments: str) -> str:
        """Runs the AWS CLI, with the buckets that the instances use."""
        return run("aws", *arguments, cwd=self.folder, AWS_ENDPOINT_URL_S3=self.minio.url)

    def role(self, instance_id: str) -> dict[str, str]:
        """Returns credentials for which MinIO enforces the IAM policy of an instance."""
        find = self.terraform.resources
        (name,) = (
            instance["iam_instance_profile"] for instance in find("aws_instance") if instance["id"] == instance_id
        )
        (role,) = (profile["role"] for profile in find("aws_iam_instance_profile") if profile["name"] == name)
        (policy,) = (policy["policy"] for policy in find("aws_iam_role_policy") if policy["role"] == role)
        return self.minio.assume_role(policy)

    def targets(self) -> set[str]:
        """Returns the addresses to which the load balancer sends HTTPS."""
        with socket.socket(socket.AF_UNIX) as connection:
            connection.connect(f"{self.folder}/haproxy.sock")
            connection.sendall(b"show stat\n")
            rows = list(csv.DictReader(connection.makefile()))
        healthy = (row for row in rows if row["# pxname"] == "port443" and row["status"] == "UP")
        return {row["addr"].partition(":")[0] for row in healthy if row["addr"]}

    def _start_acme(self) -> None:
        port = free_port()
        settings = {"listenAddress": f"{GATEWAY}:14000", "managementListenAddress": f"127.0.0.1:{port}"}
        settings |= {"certificate": f"{self.folder}/tls.pem", "privateKey": f"{self.folder}/tls.pem.key"}
        (self.folder / "pebble.json").write_text(json.dumps({"pebble": {**settings, "httpPort": 80, "tlsPort": 443}}))
        variables = os.environ | {"PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0"}
        self.processes.start("pebble", ["pebble", "-config", self.folder / "pebble.json"], variables).wait_for_port(
            port
        )
        tls = ssl.create_default_context(cafile=self.folder / "ca.crt")
        with urllib.request.urlopen(f"https://localhost:{port}/roots/0", context=tls) as response:
            self.public_ca.write_bytes(response.read())

    def _start_balancer(self) -> None:
        """Starts HAProxy. Like a Network Load Balancer, it never tries a second server."""
        find = self.terraform.resources
        addresses = {instance["id"]: instance["private_ip"] for instance in find("aws_instance")}
        lines = ["global", f"stats socket {self.folder}/haproxy.sock level admin"]
        lines += [
            "defaults",
            "mode tcp",
            "retries 0",
            "timeout connect 3s",
            "timeout client 350s",
            "timeout server 350s",
        ]
        lines += [
            "listen s3",
            f"bind {S3}:443 ssl crt {self.folder}/tls.pem",
            f"server minio 127.0.0.1:{self.minio.port}",
        ]
        for listener in find("aws_lb_listener"):
            arn = listener["default_action"][0]["target_group_arn"]
            (group,) = (group for group in find("aws_lb_target_group") if group["arn"] == arn)
            (check,) = group["health_check"]
            assert (listener["protocol"], group["protocol"], check["protocol"]) == ("TCP", "TCP", "HTTPS")
            lines += [f"listen port{listener['port']}", f"bind {BALANCER}:{listener['port']}"]
            lines += [f"option httpchk GET {check['path']}", f"http-check expect status {check['matcher']}"]
            options = f"check port {check['port']} inter {check['interval']}s fall {check['unhealthy_threshold']}"
            # AWS requires TLS 1.2 of a target.
            options += f" rise {check['healthy_threshold']} check-ssl verify none force-tlsv12"
            # Its health checks send the header too.
            options += f" source {BALANCER}" + (" send-proxy-v2 check-send-proxy" if group["proxy_protocol_v2"] else "")
            targets = (target for target in find("aws_lb_target_group_attachment") if target["target_group_arn"] == arn)
            lines += [f"server {to['target_id']} {addresses[to['target_id']]}:{to['port']} {options}" for to in targets]
        (self.folder / "haproxy.cfg").write_text("\n".join([*lines, ""]))
        self.processes.start("haproxy", ["haproxy", "-f", self.folder / "haproxy.cfg"])
