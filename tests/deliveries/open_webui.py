#!/usr/bin/env -S PYTHONPATH=tests python3
"""Provisions users and a group via SCIM in Open WebUI, as docs/operations/provisioning.md describes.

    open_webui.py           runs the test
    open_webui.py --can     only installs Open WebUI; exit code 77 if this host cannot run it
    open_webui.py --lock    rewrites tests/locks/open-webui.txt after a change of REQUIREMENTS or EXCLUDED; needs uv

Quorid is the binary $QUORID, or target/debug/quorid. The first run installs Open WebUI from PyPI to
target/venvs/open-webui. It runs offline, without its machine learning libraries.
"""

from __future__ import annotations

import argparse
import http.client
import json
import secrets
import shlex
import signal
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from scim_client import TIMEOUT_S, Json, Scim
from sender import expect_in

from testkit import TOP, Cluster, Processes, environment, find_program, free_port, wait_for
from testkit.checks import expect

DEPENDENCY_GROUP = "open-webui"
# Open WebUI imports the last three, but gets them only through excluded packages.
REQUIREMENTS = ["open-webui==0.12.4", "numpy", "python-dateutil", "typer"]
# Dependencies for models, documents, cloud storage and other databases. Its slim mode starts without them.
EXCLUDED = """
    accelerate anthropic azure-ai-documentintelligence azure-identity azure-storage-blob chromadb ddgs docx2txt
    einops fake-useragent faster-whisper google-cloud-storage googleapis-common-protos hiredis msoffcrypto-tool
    onnxruntime openai opencv-python-headless openpyxl opensearch-py pandas psycopg pyarrow pydub pymysql pypandoc pypdf
    python-docx python-pptx pyxlsb rank-bm25 rapidocr sentence-transformers sentencepiece soundfile transformers xlrd
    youtube-transcript-api
"""
OFFLINE_SETTINGS = {
    "ENABLE_OLLAMA_API": "false",
    "ENABLE_OPENAI_API": "false",
    "ENABLE_PIP_INSTALL_FRONTMATTER_REQUIREMENTS": "false",
    "ENABLE_VERSION_UPDATE_CHECK": "false",
    "OFFLINE_MODE": "true",
    "USE_SLIM_DOCKER": "true",
}

DELIVERIES = TOP / "docs/operations/provisioning.md"
OFFBOARDING = TOP / "docs/operations/offboarding.md"
# The name of the app in the manual's commands.
APP = "wiki"
GROUP = "writers"
CONFIRMED = f"{APP} (scim): has confirmed"
NOT_CONFIRMED = f"{APP} (scim): has NOT confirmed"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--can", action="store_true", help="only check whether the test can run")
    parser.add_argument("--lock", action="store_true", help="only rewrite the lock file")
    arguments = parser.parse_args()
    if arguments.lock:
        write_lock()
        return
    if sys.version_info >= (3, 13):
        environment.fail(f"Open WebUI does not support Python {sys.version.split()[0]}", "Python 3.11 or 3.12", code=77)
    environment.enter(DEPENDENCY_GROUP, install_only=arguments.can)
    program = find_program()
    # Stop the child processes on SIGTERM, too.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with tempfile.TemporaryDirectory() as folder, Processes(Path(folder)) as processes:
        webui = OpenWebUi(processes)
        with Cluster(program, processes, "--timing", "busy", "--servers", "1") as cluster:
            try:
                test(Quorid(cluster), webui)
            except Exception:
                print(f"--- Output of Open WebUI:\n{webui.process.tail()}", file=sys.stderr)
                raise


def test(quorid: Quorid, webui: OpenWebUi) -> None:
    users_and_their_group_are_created(quorid, webui)
    other_changes_keep_email_addresses(quorid, webui)
    an_email_change_arrives(quorid, webui)
    a_group_removal_arrives(quorid, webui)
    only_a_deactivated_account_is_confirmed(quorid, webui)
    a_local_account_is_never_confirmed(quorid, webui)
    the_advice_for_usernames_works(quorid, webui)


def users_and_their_group_are_created(quorid: Quorid, webui: OpenWebUi) -> None:
    quorid.run("sso", "init", quorid.cluster.issuer)
    quorid.run("group", "create", GROUP)
    quorid.run("app", "create", APP, "--redirect-uri", f"{webui.url}/oauth/oidc/callback", "--group", GROUP)
    names = ["ana", "ben", "cleo", "dev"]
    for name in names:
        quorid.add_member(name)
    token_file = quorid.cluster.processes.folder / "token"
    token_file.write_text(webui.scim.token)
    values = {"https://wiki.example.org/scim/v2": webui.scim.url, "file token": f"file {token_file}"}
    for command in ("create", "plan", "resume"):
        quorid.cluster.follow_page(f"quorid provisioning {command}", values, DELIVERIES)
    quorid.settle()
    expect("the users are created", webui.roles(), {email(name): "user" for name in names})
    expect("their group has them as members", webui.members(), {email(name) for name in names})


def other_changes_keep_email_addresses(quorid: Quorid, webui: OpenWebUi) -> None:
    before = webui.emails()
    members = webui.members()

    def expect_intact(change: str, role: str = "user") -> None:
        quorid.settle()
        expect(f"{change} keeps all email addresses", webui.emails(), before)
        expect(f"the user's role is then `{role}`", webui.roles()[email("ana")], role)

    output = quorid.cluster.follow_page("quorid user disable", {}, OFFBOARDING)
    expect_in("disabling is confirmed", output, CONFIRMED)
    expect("the user is deactivated by then", webui.roles()[email("ana")], "pending")
    expect("the user has left the group by then", webui.members(), members - {email("ana")})
    expect_intact("disabling", role="pending")
    quorid.run("enable", "ana")
    expect_intact("enabling")
    expect("the user is back in the group", webui.members(), members)
    quorid.run("modify", "ana", "--set", "login_name=anna")
    expect_intact("a new username")
    quorid.run("modify", "anna", "--set", "title=Editor")
    expect_intact("a new title")
    quorid.run("modify", "anna", "--set", "real_name=Anna Costa")
    expect_intact("a new full name")
    expect("the full name arrives", webui.user(email("ana"))["name"], "Anna Costa")
    quorid.run("provisioning", "compare", APP)
    expect_intact("a comparison")


def an_email_change_arrives(quorid: Quorid, webui: OpenWebUi) -> None:
    expected = webui.emails() | {webui.user(email("ana"))["id"]: email("anna")}
    quorid.run("modify", "anna", "--set", f"mail={email('anna')}")
    quorid.settle()
    expect("a new email address arrives at the same account", webui.emails(), expected)


def a_group_removal_arrives(quorid: Quorid, webui: OpenWebUi) -> None:
    quorid.run("group", "remove", GROUP, "ben")
    quorid.settle()
    expect("a removal from the group arrives", webui.members(), {email(name) for name in ("anna", "cleo", "dev")})
    expect("the user who lost access is deactivated", webui.roles()[email("ben")], "pending")


def only_a_deactivated_account_is_confirmed(quorid: Quorid, webui: OpenWebUi) -> None:
    # Open WebUI answers the deactivation of an admin with 200, and ignores it.
    webui.set_role(email("cleo"), "admin")
    code, output = quorid.attempt("disable", "cleo", "--wait", "--timeout", "5s")
    expect("an ignored deactivation exits with 7", (code, NOT_CONFIRMED in output), (7, True))
    # A timeout alone also exits with 7.
    quorid.wait_for_failure("it accepts the deactivation, but shows the user as active")
    _, output = quorid.attempt("provisioning", "status", "cleo")
    expect_in("the receipt stays open", output, NOT_CONFIRMED)
    expect("the admin is still active", webui.roles()[email("cleo")], "admin")
    webui.set_role(email("cleo"), "user")
    expect_in("after a demotion, it is confirmed", quorid.run("provisioning", "status", "cleo", "--wait"), CONFIRMED)
    expect("the former admin is deactivated by then", webui.roles()[email("cleo")], "pending")


def a_local_account_is_never_confirmed(quorid: Quorid, webui: OpenWebUi) -> None:
    password = secrets.token_urlsafe()
    webui.request("/auths/add", {"name": "Lou", "email": email("lou"), "password": password, "role": "user"})
    expect("SCIM hides a local account", email("lou") in str(webui.scim.resources("User")), False)
    quorid.add_member("lou")
    quorid.wait_for_failure("409 Conflict")

    def expect_open(what: str, *command: str) -> None:
        code, output = quorid.attempt(*command, "--wait")
        expect(f"{what} exits with 7", code, 7)
        expect_in("the reason is the hidden account", output, f"{NOT_CONFIRMED}: it has reported an existing account")

    expect_open("disabling its owner", "disable", "lou")
    expect_open("the receipt", "provisioning", "status", "lou")
    quorid.run("modify", "lou", "--set", "login_name=louise")
    expect_open("the receipt after a rename", "provisioning", "status", "louise")
    quorid.run("modify", "louise", "--set", f"mail={email('louise')}")
    expect_open("the receipt after an email change", "provisioning", "status", "louise")
    expect("the local account can still log in", webui.log_in(email("lou"), password)["role"], "user")

    webui.set_role(email("lou"), "pending")
    quorid.cluster.follow_page("quorid provisioning mark-done", {"ana gitea": f"louise {APP}"}, OFFBOARDING)
    receipt = quorid.run("provisioning", "status", "louise", "--wait", "--strict")
    expect_in("`provisioning mark-done` closes the line", receipt, "marked as done")
    expect("it does not count as a confirmation", CONFIRMED in receipt, False)


def the_advice_for_usernames_works(quorid: Quorid, webui: OpenWebUi) -> None:
    before = webui.emails()
    advice = "its usernames are email addresses; run: "
    _, output = quorid.attempt("provisioning", "test", APP)
    expect_in("`provisioning test` has advice on usernames", output, advice)
    program, *arguments = shlex.split(output.split(advice)[1].splitlines()[0])
    expect("the advice is to send email addresses", (program, arguments[-1]), ("quorid", "scim_user_name=mail"))
    quorid.run(*arguments)
    quorid.settle()
    expect("the printed command keeps all accounts and addresses", webui.emails(), before)
    expect("the advice is then gone", advice in quorid.run("provisioning", "test", APP), False)

    expected = before | {webui.user(email("dev"))["id"]: email("devon")}
    quorid.run("modify", "dev", "--set", f"mail={email('devon')}")
    quorid.settle()
    expect("an email change still arrives", webui.emails(), expected)
    expect_in("disabling is still confirmed", quorid.run("disable", "dev", "--wait"), CONFIRMED)
    expect("the user is deactivated by then", webui.roles()[email("devon")], "pending")


def email(name: str) -> str:
    return f"{name}@example.org"


class Quorid:
    """The commands of an admin who provisions one app."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.run = cluster.run

    def attempt(self, *arguments: str) -> tuple[int, str]:
        """Runs a command that may fail. Returns its exit code and all of its output."""
        command: list[str | Path] = [self.cluster.program, *arguments]
        result = subprocess.run(command, env=self.cluster.environment, text=True, capture_output=True, check=False)
        return result.returncode, result.stdout + result.stderr

    def add_member(self, name: str) -> None:
        self.run("create", name, f"{name.title()} Lima", "--set", f"mail={email(name)}")
        self.run("group", "add", GROUP, name)

    def status(self) -> Json:
        return self.cluster.run_json("provisioning", "show", APP)

    def wait_for_failure(self, reason: str) -> None:
        wait_for(lambda: reason in str(self.status()["failures"]), f"a failed object: {reason}")

    def settle(self) -> None:
        """Waits until the app has all changes so far, and no object has failed."""

        def is_current() -> bool:
            status = self.status()
            return (status["state"], status["lag"], status["failed"]) == ("current", None, 0)

        try:
            wait_for(is_current, "the delivery of all changes")
        except TimeoutError as error:
            raise TimeoutError(f"{error}: {self.status()}") from None


class OpenWebUi:
    """A running Open WebUI. The test reads it via the admin API, because SCIM hides local accounts."""

    def __init__(self, processes: Processes) -> None:
        self._port = free_port()
        self.url = f"http://127.0.0.1:{self._port}"
        self.scim = Scim(f"{self.url}/api/v1/scim/v2", secrets.token_urlsafe())
        home = processes.folder / "open-webui"
        password = secrets.token_urlsafe()
        # It inherits no variables, because they could configure proxies, databases or model providers.
        settings = OFFLINE_SETTINGS | {
            "DATA_DIR": str(home / "data"),
            "ENABLE_SCIM": "true",
            "HOME": str(home),
            # Without a URL, it probes Ollama's default ports at startup, even with Ollama disabled.
            "OLLAMA_BASE_URL": f"{self.url}/unused",
            "SCIM_AUTH_PROVIDER": "oidc",
            "SCIM_TOKEN": self.scim.token,
            "STATIC_DIR": str(home / "static"),
            "WEBUI_ADMIN_EMAIL": email("admin"),
            "WEBUI_ADMIN_PASSWORD": password,
            "WEBUI_SECRET_KEY": secrets.token_urlsafe(32),
        }
        program = Path(sys.executable).with_name("open-webui")
        options = ["--host", "127.0.0.1", "--port", str(self._port)]
        self.process = processes.start("open-webui", [program, "serve", *options], settings)
        self.process.wait_for_port(self._port)
        self._headers = {"Content-Type": "application/json"}
        self._headers["Authorization"] = f"Bearer {self.log_in(email('admin'), password)['token']}"

    def request(self, path: str, body: Json | None = None) -> Any:
        """Sends a GET to the admin API, or a POST if there is a body."""
        method = "GET" if body is None else "POST"
        connection = http.client.HTTPConnection("127.0.0.1", self._port, timeout=TIMEOUT_S)
        try:
            connection.request(method, f"/api/v1{path}", None if body is None else json.dumps(body), self._headers)
            response = connection.getresponse()
            text = response.read().decode()
        finally:
            connection.close()
        if response.status != 200:
            raise RuntimeError(f"{method} {path}: {response.status} {text}")
        return json.loads(text)

    def log_in(self, address: str, password: str) -> Json:
        session: Json = self.request("/auths/signin", {"email": address, "password": password})
        return session

    def users(self) -> list[Json]:
        """Returns all users except the first admin."""
        return [user for user in self.request("/users/")["users"] if user["email"] != email("admin")]

    def user(self, address: str) -> Json:
        [user] = [user for user in self.users() if user["email"] == address]
        return user

    def emails(self) -> dict[str, str]:
        """Returns the email addresses by user id."""
        return {user["id"]: user["email"] for user in self.users()}

    def roles(self) -> dict[str, str]:
        """Returns the roles by email address. A deactivated user has the role `pending`."""
        return {user["email"]: user["role"] for user in self.users()}

    def members(self) -> set[str]:
        """Returns the email addresses of the group's members."""
        [group] = [group for group in self.request("/groups/") if group["name"] == GROUP]
        return {user["email"] for user in self.users() if group["id"] in user["group_ids"]}

    def set_role(self, address: str, role: str) -> None:
        self.request(f"/users/{self.user(address)['id']}/update", {"role": role})


def write_lock() -> None:
    """Writes the lock file in the format of tests/locks/update.py, which cannot exclude dependencies."""
    project = f"""
        project = {{ name = "quorid-tests", version = "0" }}
        dependency-groups.{DEPENDENCY_GROUP} = {json.dumps(REQUIREMENTS)}
        tool.uv.exclude-dependencies = {json.dumps(EXCLUDED.split())}
    """
    command = ["uv", "pip", "compile", "--quiet", "--universal", "--python-version=3.11", "--generate-hashes"]
    command += ["--annotation-style=line", "--custom-compile-command=tests/deliveries/open_webui.py --lock"]
    command += [f"--group={DEPENDENCY_GROUP}", f"--output-file={environment.LOCKS / DEPENDENCY_GROUP}.txt"]
    with tempfile.TemporaryDirectory() as folder:
        (Path(folder) / "pyproject.toml").write_text(project)
        subprocess.run(command, cwd=folder, check=True)


if __name__ == "__main__":
    main()
