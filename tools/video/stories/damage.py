#!/usr/bin/env -S PYTHONPATH=tests python3
"""A disk that gives back other bytes, and an old copy that takes a server's place: damage.py FILE

The servers run on a machine of their own (tests/testkit/ldap): nothing else is changed, and all of it ends with this
program. Figures go to the file, JSON. Needs root; `damage.py --can` says whether it can run here: exit code 77 if not.
"""

import json
import sys
from pathlib import Path

sys.dont_write_bytecode = True

TOP = Path(__file__).resolve().parents[3]
from testkit.ldap import stage  # noqa: E402

if why := stage.objection():
    print(f"error: {why}", file=sys.stderr)
    sys.exit(77)
if "--can" in sys.argv:
    sys.exit()
stage.enter()

import show  # noqa: E402 (where the servers are is known only here)
from testkit.ldap.cluster import HOME, LdapCluster, quorid  # noqa: E402

# What the log has to say of it.
WANTED = "ERROR|opened"


def main():
    with LdapCluster() as cluster:
        accounts = (TOP / "samples/accounts.csv").read_text(encoding="utf-8").splitlines()
        quorid("import", "-", input="\n".join(accounts[:200]))
        cluster.lead("s1")
        figures = {**bad_disk(cluster), **old_copy(cluster)}
    Path(sys.argv[1]).write_text(json.dumps(figures), encoding="utf-8")


def bad_disk(cluster):
    """s2 finds out, and builds its state anew."""
    show.title("A disk is corrupted")
    stop(cluster, "s2")
    # All but the beginning, so that it hits something that is in use.
    blocks = (HOME / "s2/state.redb").stat().st_size // 65536 - 1
    show.run(f"dd if=/dev/urandom of=s2/state.redb bs=64k seek=1 count={blocks} conv=notrunc status=none")
    show.run("quorid check s2", expected=1)
    back = serve(cluster, "s2")
    show.run("quorid cluster verify --timeout 60s")
    return {"back_ms": round(1000 * back)}


def old_copy(cluster):
    """s3 comes back with less than it had acknowledged, is refused, and is taken in anew."""
    show.title("A server is rolled back to an old copy")
    stop(cluster, "s3")
    show.run("cp -a s3 s3.old")
    serve(cluster, "s3")
    show.run('quorid user create olga "Olga Berg"')
    show.run("quorid cluster verify --timeout 60s", quiet=True)
    stop(cluster, "s3")
    show.run("rm -r s3 && mv s3.old s3")
    refused = serve(cluster, "s3", until="is stopping; try")
    code = cluster.servers["s3"].wait(60)

    show.run("rm -r s3")
    serve(cluster, "s3", until="waiting to be", join=True)
    show.run("quorid cluster replace s3 --yes --timeout 60s")
    show.run("quorid cluster verify --timeout 60s")
    return {"refused_ms": round(1000 * refused), "stopped": code != 0}


def stop(cluster, name):
    show.text(f"{name} is stopped.")
    cluster.servers[name].terminate()
    cluster.servers[name].wait()


def serve(cluster, name, until="^ready", **how):
    """Starts a server, and shows what it logs until such a line. How long that took, s."""
    log = show.Log(name)
    show.command(f"quorid serve --config {name}.toml")
    cluster.start(name, **how)
    return log.until(until, WANTED)


if __name__ == "__main__":
    main()
