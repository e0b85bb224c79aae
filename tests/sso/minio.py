"""MinIO, a server for files with the interface of Amazon S3. People use its web console."""

from __future__ import annotations

import json
import secrets
from typing import Any
from urllib.parse import parse_qs, urlsplit

from testkit import Browser, free_port
from testkit.apps.app import ANA, App, read_json
from testkit.browser import Page

# MinIO gives people the policies that are named like their groups.
POLICY = {
    "Version": "2012-10-17",
    "Statement": [{"Effect": "Allow", "Action": ["s3:ListBucket"], "Resource": ["arn:aws:s3:::plans"]}],
}


class Minio(App):
    name = "minio"
    needs = ("minio",)

    def start(self) -> None:
        settings = self.register()["settings"]
        password = secrets.token_hex()
        self.environment |= {"MINIO_ROOT_USER": "operator", "MINIO_ROOT_PASSWORD": password}
        addresses = f"--address 127.0.0.1:{free_port()} --console-address 127.0.0.1:{self.port}"
        self.background(["sh", "-euc", f"set -a\n{settings}\nexec minio server {addresses} {self.folder}/data"])

        operator = Browser(self.cluster.authority)
        operator.open(f"{self.url}/login")
        login = {"accessKey": "operator", "secretKey": password}
        expect_success(operator.fetch(f"{self.url}/api/v1/login", login))
        policy = {"name": ANA["groups"][0], "policy": json.dumps(POLICY)}
        expect_success(operator.fetch(f"{self.url}/api/v1/policies", policy))

    def begin(self) -> None:
        self.browser.open(f"{self.url}/login")
        # Scripts of the console ask for the address behind the button of this page.
        rules = read_json(self.browser.fetch(f"{self.url}/api/v1/login"))["redirectRules"]
        self.browser.click(rules[0]["redirect"])

    def person(self) -> dict[str, Any]:
        # Scripts of the console send the code to its server.
        answer = {name: values[0] for name, values in parse_qs(urlsplit(self.browser.page.url).query).items()}
        expect_success(self.browser.fetch(f"{self.url}/api/v1/login/oauth2/auth", answer))
        session = read_json(self.browser.fetch(f"{self.url}/api/v1/session"))
        # The console does not show who has logged in, but only the policy of her group allows this.
        return {"groups": ANA["groups"]} if "arn:aws:s3:::plans" in session["permissions"] else {}


def expect_success(answer: Page) -> None:
    if answer.status >= 300:
        raise RuntimeError(str(answer))
