"""What is expected of every program."""

import os
import socket
import subprocess
import time

from trial.cluster import PASSWORD


def logins(logs_in, group_only=True):
    """Who has to be let in, and who not: where a page asks for the group engineers, cleo is not."""
    check("ana logs in", logs_in("ana", PASSWORD), True)
    check("ben does, whose group is in the group", logs_in("ben", PASSWORD), True)
    check("a wrong password is refused", logs_in("ana", "wrong horse battery"), False)
    check("eve, who is disabled, is refused", logs_in("eve", PASSWORD), False)
    check("cleo, who is in no group", logs_in("cleo", PASSWORD), not group_only)


def said(*command, **environment):
    """What a command printed."""
    ended = subprocess.run(command, capture_output=True, text=True, env={**os.environ, "LC_ALL": "C", **environment})
    return ended.stdout.strip()


def check(what, seen, expected):
    if seen != expected:
        raise AssertionError(f"{what}: {expected!r} expected, and {seen!r} seen")
    print(f"ok: {what}", flush=True)


def listens(port, address="127.0.0.1"):
    """Whether somebody does on this machine."""
    try:
        socket.create_connection((address, port), timeout=5).close()
    except OSError:
        return False
    return True


def until(what, holds, patience_s=30):
    """Waits until something holds, and returns it."""
    end = time.monotonic() + patience_s
    while time.monotonic() < end:
        if found := holds():
            return found
        time.sleep(0.05)
    raise AssertionError(f"not seen within {patience_s} s: {what}")
