#!/usr/bin/env python3
"""Time from the start of a test server until it is seeded and ready.

    test_server.py PROGRAM [--rounds 30] [--users 100]

PROGRAM is a release build; `taskset -c 0,1` limits the run to two cores. The seed is that of
docs/operations/test-server.md, with more users who have passwords. The time to generate an RSA key varies widely, so
the result has the slowest round too. The exit code is 1 if the 90th percentile exceeds 1 s.
"""

import argparse
import json
import subprocess
import sys
import tempfile
import time
from http.client import HTTPConnection
from pathlib import Path
from statistics import median, quantiles

PAGE = Path(__file__).resolve().parents[2] / "docs/operations/test-server.md"
LIMIT_S = 1.0


def seconds_until_ready(program: Path, seed: Path) -> float:
    began = time.perf_counter()
    with subprocess.Popen([program, "demo", "--seed", seed, "--output", "json"], stdout=subprocess.PIPE) as server:
        assert server.stdout
        try:
            connection = HTTPConnection(json.loads(server.stdout.readline())["issuer"].removeprefix("http://"))
            connection.request("GET", "/readyz")
            assert connection.getresponse().status == 200
            return time.perf_counter() - began
        finally:
            server.terminate()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path)
    parser.add_argument("--rounds", type=int, default=30, help="number of starts, at least 2 (30)")
    parser.add_argument("--users", type=int, default=100, help="number of additional users (100)")
    arguments = parser.parse_args()
    text = PAGE.read_text().split("```toml\n")[1].split("```")[0]
    for number in range(arguments.users):
        text += f'[[user]]\nusername = "user{number}"\npassword = "five small green apples"\n'
    with tempfile.TemporaryDirectory() as folder:
        seed = Path(folder) / "seed.toml"
        seed.write_text(text)
        times = [seconds_until_ready(arguments.program.resolve(), seed) for _ in range(arguments.rounds)]
    p90 = quantiles(times, n=10, method="inclusive")[-1]
    print(f"ready after {median(times):.2f} s (median), {p90:.2f} s (90th percentile), {max(times):.2f} s (slowest)")
    sys.exit(1 if p90 > LIMIT_S else 0)


if __name__ == "__main__":
    main()
