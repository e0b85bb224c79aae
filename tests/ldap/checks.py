"""What is expected of every program."""

import socket

from testkit.ldap.cluster import PASSWORD


def logins(logs_in, group_only=True):
    """Who has to be let in, and who not: where a page asks for the group engineers, cleo is not."""
    check("ana logs in", logs_in("ana", PASSWORD), True)
    check("ben does, whose group is in the group", logs_in("ben", PASSWORD), True)
    check("a wrong password is refused", logs_in("ana", "wrong horse battery"), False)
    check("eve, who is disabled, is refused", logs_in("eve", PASSWORD), False)
    check("cleo, who is in no group", logs_in("cleo", PASSWORD), not group_only)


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
