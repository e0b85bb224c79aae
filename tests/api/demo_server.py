"""Follows docs/operations/test-server.md, and tests what a test server rejects. Only the page's port is replaced."""

import json
import os
import re
import socket
import subprocess
import sys
import textwrap
from pathlib import Path

import requests

from testkit import TOP, Cluster
from testkit.checks import expect

PAGE = TOP / "docs/operations/test-server.md"
TIMEOUT_S = 120


def test(cluster: Cluster, parent: Path) -> None:
    denied = cluster.attempt("sso", "init", "http://localhost:8080", "--replace")
    expect("a real cluster rejects a plain HTTP issuer", "must begin with https://" in denied.stderr, True)

    folder = parent / "test-server"
    for name in ("bin", "tmp"):
        (folder / name).mkdir(parents=True)
    (folder / "bin/quorid").symlink_to(cluster.program)
    variables = {**os.environ, "PATH": f"{folder / 'bin'}:{os.environ['PATH']}", "TMPDIR": str(folder / "tmp")}

    def run(*command: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            command, cwd=folder, env=variables, capture_output=True, text=True, timeout=TIMEOUT_S, check=False
        )

    blocks = dict(re.findall(r"^```(\w+)\n(.*?)^```", PAGE.read_text(), re.MULTILINE | re.DOTALL))
    seed = blocks["toml"]
    (folder / "seed.toml").write_text(seed)
    (folder / "test_login.py").write_text(blocks["python"])
    done = run(sys.executable, "-m", "pytest", "test_login.py")
    assert done.returncode == 0, done.stdout + done.stderr
    expect("the page's test logs a user in", "1 passed" in done.stdout, True)

    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = str(taken.getsockname()[1])
        expect("a port in use is an error", "cannot listen" in run("quorid", "demo", "--port", port).stderr, True)
    done = run("bash", "-ec", textwrap.dedent(blocks["yaml"].split("run: |\n")[1]).replace("8080", port))
    assert done.returncode == 0, done.stdout + done.stderr
    expect("the page's CI job gets a token", '"access_token"' in done.stdout, True)

    for what, text, message in (
        ("invalid TOML", "[[user]\n", "line 1"),
        ("an unknown key of a user", '\n\n[[user]]\nusername = "bo"\nshoe = "9"\n', "line 3"),
        ("a weak password", '[[user]]\nusername = "bo"\npassword = "short"\n', "characters"),
        ("an unknown key of an app", '[[user]]\nusername = "bo"\n[[app]]\nname = "a"\nshoe = "9"\n', "shoe"),
    ):
        (folder / "bad.toml").write_text(text)
        done = run("quorid", "demo", "--seed", "bad.toml")
        assert message in done.stderr, done.stderr
        expect(f"a seed with {what} is rejected", (done.returncode, done.stdout), (2, ""))

    # A user can have a custom attribute of the same file.
    extra = '[[user]]\nusername = "bo"\nshoe = "9"\n[[attribute]]\nname = "shoe"\n'
    (folder / "seed.toml").write_text(seed + extra)
    command = ["quorid", "demo", "--seed", "seed.toml", "--output", "json"]
    with subprocess.Popen(command, cwd=folder, env=variables, stdout=subprocess.PIPE, text=True) as server:
        assert server.stdout
        try:
            started = json.loads(server.stdout.readline())
            expect("the data is in a temporary directory", Path(started["directory"]).parent, folder / "tmp")
            copies = [*Path(started["directory"]).glob("secret-*"), Path(started["directory"], "seed")]
            expect("only the owner reads the secrets", [copy.stat().st_mode & 0o777 for copy in copies], [0o600] * 3)
            check_guards(started["issuer"])
        finally:
            server.terminate()
        expect("SIGTERM ends the server", (server.wait(TIMEOUT_S), server.stdout.read()), (0, ""))
    expect("no run leaves a file behind", list((folder / "tmp").iterdir()), [])


def check_guards(issuer: str) -> None:
    port = issuer.rsplit(":", 1)[1]
    for host, status in ((f"127.0.0.1:{port}", 200), (f"other.example:{port}", 421), ("localhost", 421)):
        found = requests.get(f"{issuer}/readyz", headers={"Host": host}, timeout=TIMEOUT_S).status_code
        expect(f"the status for the host {host}", found, status)

    scim = f"{issuer}/scim/v2/ServiceProviderConfig"
    expect("SCIM locations are plain HTTP", requests.get(scim, timeout=TIMEOUT_S).json()["meta"]["location"], scim)

    query = {"client_id": "portal", "redirect_uri": "http://localhost:5000/callback", "response_type": "code"}
    query["scope"] = "openid"
    for origin, is_accepted in ((issuer, True), (f"{issuer}0", False), ("http://other.example", False)):
        browser = requests.Session()
        request = re.search(
            'name="request" value="(.*?)"', browser.get(f"{issuer}/oauth2/authorize", params=query).text
        )
        assert request
        form = {"request": request[1], "name": "ana", "password": "five small green apples"}
        browser.post(f"{issuer}/login", form, headers={"Origin": origin})
        reply = browser.get(f"{issuer}/oauth2/authorize", params=query, allow_redirects=False)
        expect(f"whether a form from {origin} logs in", "code=" in reply.headers["Location"], is_accepted)
