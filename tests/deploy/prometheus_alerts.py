#!/usr/bin/env python3
"""Tests the alert rules and the dashboard with a real Prometheus. It watches three servers on this machine, whose leader is
killed. Needs `prometheus` (Debian package `prometheus`). Takes half a minute.

Usage: prometheus_alerts.py [PROGRAM]    program of the servers; target/debug/quorid unless given
       prometheus_alerts.py --can        only checks whether the test can run here; exit code 77 if not
"""

import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.parse
import urllib.request
from pathlib import Path

HERE = Path(__file__).resolve().parent
MONITORING = HERE.parent.parent / "deploy/prometheus"
QUORID = HERE.parent.parent / "target/debug/quorid"


def main():
    if not shutil.which("prometheus"):
        print("error: prometheus is not installed", file=sys.stderr)
        sys.exit(77)
    if sys.argv[1:] == ["--can"]:
        return
    program = Path(sys.argv[1]) if len(sys.argv) > 1 else QUORID
    if not shutil.which(program):
        sys.exit(f"error: there is no {program}; try: make build")
    with tempfile.TemporaryDirectory() as folder, Ended() as ended:
        demo = ended.later([program, "demo", "--timing", "busy", "--output", "json"], stdout=subprocess.PIPE)
        cluster = json.loads(demo.stdout.readline())
        prometheus = Prometheus(Path(folder), cluster, ended)
        prometheus.wait_for('sum(up{job="quorid"}) == 3', "three servers are scraped")

        environment = {**os.environ, **cluster["environment"]}
        samples = HERE.parent.parent / "samples/accounts.csv"
        subprocess.run([program, "import", samples], env=environment, check=True, capture_output=True)
        guess = [program, "check-password", "nobody", "--password-stdin"]
        subprocess.run(guess, env=environment, input=b"guess\n", capture_output=True)
        prometheus.wait_for("max(quorid_accounts) > 900", "the metrics show the imported accounts")
        prometheus.wait_for("quorid_log_applied_index == quorid_checkpoint_index", "the servers write checkpoints")
        check_dashboard(prometheus)
        check_rules(prometheus)

        leader = next(it for it in cluster["servers"] if it["name"] == cluster["leader"])
        os.kill(leader["process"], signal.SIGKILL)
        address = leader["client_address"]
        alert = f'ALERTS{{alertname="QuoridServerDown", instance="{address}"}}'
        prometheus.wait_for(alert, "an alert reports the killed leader")
        prometheus.wait_for("max(quorid_is_leader) == 1", "another server leads")
    print("ok")


class Ended:
    """Starts processes, and ends all of them when the `with` block ends."""

    def __enter__(self):
        self.processes = []
        return self

    def later(self, command, **more):
        self.processes.append(subprocess.Popen(command, **more))
        return self.processes[-1]

    def __exit__(self, *_):
        for process in reversed(self.processes):
            process.send_signal(signal.SIGINT)
            process.wait()


class Prometheus:
    def __init__(self, folder, cluster, ended):
        targets = [server["client_address"] for server in cluster["servers"]]
        # JSON is valid YAML, so the configuration can be written as JSON.
        config = {
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
            "rule_files": [str(MONITORING / "alerts.yml")],
            "scrape_configs": [
                {
                    "job_name": "quorid",
                    "scheme": "https",
                    "tls_config": {"ca_file": cluster["environment"]["QUORID_CA"]},
                    "static_configs": [{"targets": targets}],
                }
            ],
        }
        (folder / "prometheus.yml").write_text(json.dumps(config))
        with socket.socket() as free:
            free.bind(("127.0.0.1", 0))
            address = "%s:%d" % free.getsockname()
        self.url = f"http://{address}/api/v1/"
        command = [
            "prometheus",
            f"--config.file={folder}/prometheus.yml",
            f"--storage.tsdb.path={folder}/data",
            f"--web.listen-address={address}",
            "--log.level=error",
        ]
        self.process = ended.later(command)
        self.wait_until_ready(f"http://{address}/-/ready")

    def wait_until_ready(self, url):
        """Prometheus opens its port before its database, and answers all queries with 503 in between."""
        deadline = time.monotonic() + 60
        while time.monotonic() < deadline and self.process.poll() is None:
            try:
                urllib.request.urlopen(url, timeout=10).close()
                return
            except OSError:
                time.sleep(0.2)
        sys.exit("error: Prometheus did not become ready")

    def get(self, path, **parameters):
        url = self.url + path + "?" + urllib.parse.urlencode(parameters)
        try:
            with urllib.request.urlopen(url, timeout=10) as answer:
                return json.load(answer)["data"]
        except urllib.error.HTTPError as error:
            sys.exit(f"error: {parameters or path}: {error.read().decode()}")

    def query(self, expression):
        return self.get("query", query=expression)["result"]

    def wait_for(self, expression, what):
        deadline = time.monotonic() + 30
        while time.monotonic() < deadline and self.process.poll() is None:
            if self.query(expression):
                print(f"ok: {what}")
                return
            time.sleep(0.2)
        sys.exit(f"error: time-out while waiting for: {what}: {expression}")


def check_dashboard(prometheus):
    panels = json.loads((MONITORING / "dashboard.json").read_text())["panels"]
    for panel in panels:
        for target in panel["targets"]:
            expression = target["expr"].replace("$job", "quorid").replace("$__rate_interval", "10s")
            if not prometheus.query(expression) and "code!=" not in expression:
                sys.exit(f"error: the panel {panel['title']} shows nothing: {expression}")
    print(f"ok: {len(panels)} panels of the dashboard show data")


def check_rules(prometheus):
    rules = [rule for group in prometheus.get("rules")["groups"] for rule in group["rules"]]
    for rule in rules:
        if rule["health"] != "ok":
            sys.exit(f"error: {rule['name']} is {rule['health']}: {rule.get('lastError')}")
    active = sorted({alert["labels"]["alertname"] for alert in prometheus.get("alerts")["alerts"]})
    if active != ["QuoridBackupsInsufficient"]:
        sys.exit(f"error: a healthy cluster without backups has the alerts {active}")
    print(f"ok: {len(rules)} rules can be evaluated, and the only alert is that the demo has no backups")


if __name__ == "__main__":
    main()
