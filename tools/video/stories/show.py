"""A terminal in which a story is told: commands are run as somebody types them, and shown with what they say."""

import os
import pty
import re
import sys
import termios
import textwrap
import time
from contextlib import contextmanager

from testkit.ldap.cluster import HOME, PASSWORD
from testkit.paths import QUORID

# Lines of the recorded terminal have 104 columns; the demonstration's begin in the same one.
INDENT, WIDTH = "   ", 100
BOLD, PLAIN = "\x1b[1m", "\x1b[0m"
SURROUNDINGS = {"HOME": str(HOME), "PATH": f"{QUORID.parent}:{os.environ['PATH']}", "LC_ALL": "C.UTF-8", "NO_COLOR": "1"}


def title(text):
    print(f"\n{BOLD}{text}{PLAIN}\n", flush=True)


def text(line):
    """A line, broken at words where it is too long."""
    lines = textwrap.wrap(line, WIDTH - len(INDENT), subsequent_indent="  ", drop_whitespace=len(line) > WIDTH)
    print("\n".join(INDENT + part for part in lines or [""]), flush=True)


@contextmanager
def nothing():
    """Meanwhile nothing is shown, neither by this program nor by others that it runs."""
    sys.stdout.flush()
    shown = {stream: os.dup(stream) for stream in (1, 2)}
    with open(os.devnull, "w", encoding="utf-8") as away:
        for stream in shown:
            os.dup2(away.fileno(), stream)
    try:
        yield
    finally:
        sys.stdout.flush()
        for stream, copy in shown.items():
            os.dup2(copy, stream)
            os.close(copy)


def command(line):
    print(f"\n{INDENT}{BOLD}$ {line}{PLAIN}", flush=True)


def run(line, uid=0, password=PASSWORD, expected=0, quiet=False):
    """Runs a line in a terminal of its own, and types the password where it is asked for.

    Its exit code, and how long it took, s. Any other code than the expected one ends the story; None expects nothing.
    """
    if not quiet:
        command(line)
    began = time.monotonic()
    process, terminal = pty.fork()
    if process == 0:
        os.chdir(HOME)
        os.setuid(uid)
        os.execvpe("sh", ["sh", "-c", line], {**os.environ, **SURROUNDINGS})
    said = ""
    while piece := _read(terminal):
        said += piece
        if re.search(r"(?i)(password|again)[^\n]*: ?$", said):
            # Who asks prints first, and then sees to it that nobody can read what is typed.
            while termios.tcgetattr(terminal)[3] & termios.ECHO:
                time.sleep(0.01)
            os.write(terminal, f"{password}\n".encode())
    took = time.monotonic() - began
    code = os.waitstatus_to_exitcode(os.waitpid(process, 0)[1])
    os.close(terminal)
    if not quiet:
        for each in said.replace("\r", "").splitlines():
            text(each)
    if expected not in (code, None):
        sys.exit(f"error: {line}: it ended with {code}: {said}")
    return code, took


def _read(terminal):
    try:
        return os.read(terminal, 4096).decode(errors="replace")
    except OSError:  # The other end is closed.
        return ""


class Log:
    """What a server logs from now on."""

    def __init__(self, name):
        self.name = name
        self.file = open(HOME / f"{name}.log", encoding="utf-8")
        self.file.seek(0, os.SEEK_END)

    def until(self, last, wanted, patience_s=60):
        """Shows the lines that are wanted, until the last one comes. How long that took, s."""
        began = time.monotonic()
        while time.monotonic() - began < patience_s:
            line = self.file.readline()
            if not line:
                time.sleep(0.01)
                continue
            if re.search(f"{wanted}|{last}", line):
                # Of the time, what a reader needs.
                text(re.sub(r"^\S+T(\S{12})\S*Z +", r"\1 ", line.rstrip()))
            if re.search(last, line):
                return time.monotonic() - began
        sys.exit(f"error: the log of {self.name} has no line like {last!r} after {patience_s} s")
