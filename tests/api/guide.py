"""Follows docs/operations/protect-api.md as a reader would: saves its files, and runs its commands.

A comment before a code block names its step, and what to do with it:

    <!-- try STEP: run -->          runs the commands
    <!-- try STEP: file NAME -->    saves the block
    <!-- try STEP: start -->        starts the command in the background

Only addresses and the placeholders for client secrets are replaced.
"""

from __future__ import annotations

import os
import re
import subprocess
import sys
import textwrap
from pathlib import Path

from testkit import Cluster, Process, free_port

PAGE = Path(__file__).resolve().parents[2] / "docs/operations/protect-api.md"
BLOCK = re.compile(
    r"^<!-- try (?P<step>\w+): (?P<action>run|file|start)(?: (?P<name>\S+))? -->\n\n"
    r"(?:```\w+\n(?P<fenced>(?s:.*?))^```|(?P<indented>(?: {4}.*\n)+))",
    re.MULTILINE,
)
SECRET = re.compile(r"quorid_[0-9a-f]{16}_[\w-]{48}")


class Guide:
    """The page, and what a reader has copied from the output of its commands."""

    def __init__(self, cluster: Cluster, folder: Path) -> None:
        self.cluster, self.folder = cluster, folder
        self.api_port, self.mcp_port, self.document_port = free_port(), free_port(), free_port()
        self.document_url = f"https://localhost:{self.document_port}/client.json"
        self._values: dict[str, str] = {
            "https://id.example.org": cluster.issuer,
            "https://assistant.example.org/client.json": self.document_url,
            "5000": str(self.api_port),
            "8000": str(self.mcp_port),
        }
        self._unused = list(BLOCK.finditer(PAGE.read_text()))
        (folder / "bin").mkdir()
        (folder / "bin/quorid").symlink_to(cluster.program)
        path = os.pathsep.join([str(folder / "bin"), str(Path(sys.executable).parent), os.environ["PATH"]])
        self._environment = {**cluster.environment, "PATH": path}

    def follow(self, step: str) -> str:
        """Runs the commands of a step, and saves its files. Returns the output."""
        output = ""
        for block, code in self._take(step, "run", "file"):
            if block["action"] == "file":
                (self.folder / block["name"]).write_text(code)
            else:
                output += self._run(code)
        return output

    def start(self, step: str, port: int) -> Process:
        """Follows a step that ends with a server, and waits until that listens."""
        self.follow(step)
        [(_, code)] = self._take(step, "start")
        command: list[str | Path] = ["sh", "-c", f'cd "$0" && exec {code}', self.folder]
        process = self.cluster.processes.start(step, command, self._environment)
        process.wait_for_port(port)
        return process

    def secret(self, app: str) -> str:
        """Returns the client secret that `quorid app create` has printed."""
        return self._values[f"{app.upper()}_SECRET"]

    def unused_steps(self) -> set[str]:
        return {block["step"] for block in self._unused}

    def _take(self, step: str, *actions: str) -> list[tuple[re.Match[str], str]]:
        blocks = [block for block in self._unused if block["step"] == step and block["action"] in actions]
        if not blocks:
            raise RuntimeError(f"{PAGE} has no code block for the step `{step}`")
        self._unused = [block for block in self._unused if block not in blocks]
        # In one pass, because a port or a secret may contain another example.
        examples = re.compile("|".join(map(re.escape, self._values)))
        codes = [textwrap.dedent(block["fenced"] or block["indented"]) for block in blocks]
        return list(zip(blocks, (examples.sub(lambda it: self._values[it[0]], code) for code in codes), strict=True))

    def _run(self, code: str) -> str:
        done = subprocess.run(
            ["sh", "-euc", code],
            cwd=self.folder,
            env=self._environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
        if done.returncode:
            raise RuntimeError(f"{code}{done.stdout}{done.stderr}")
        if (app := re.search(r"quorid app create (\w+)", code)) and (secret := SECRET.search(done.stdout)):
            self._values[f"{app[1].upper()}_SECRET"] = secret[0]
        return done.stdout
