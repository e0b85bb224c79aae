"""An authenticator app for tests. It computes one-time codes by RFC 6238, and shares no code with the server."""

from __future__ import annotations

import base64
import hmac
import time

from testkit.processes import wait_for

STEP_S = 30


class AuthenticatorApp:
    """App with one key. `key` is in base32, and may contain spaces."""

    def __init__(self, key: str) -> None:
        self._key = key
        self._last_step = 0

    def next_code(self) -> str:
        """Returns a code that was not used before, and that servers accept for at least 30 s.

        Servers accept each time step once, and also the step after the present one. So two codes are available at
        once, and a third one must wait for the clock.
        """
        wait_for(lambda: _present_step() >= self._last_step, "the next time step")
        self._last_step = max(_present_step(), self._last_step + 1)
        return self._code(self._last_step)

    def near_codes(self) -> set[str]:
        """Returns the codes of all time steps within five minutes of the present one."""
        return {self._code(_present_step() + offset) for offset in range(-10, 11)}

    def wrong_code(self) -> str:
        """Returns six digits that servers refuse."""
        near = self.near_codes()
        return next(code for number in range(len(near) + 1) if (code := f"{number:06}") not in near)

    def _code(self, step: int) -> str:
        return totp(self._key, step * STEP_S)


def totp(key: str, now: float) -> str:
    """Returns the code at a Unix time. `key` is in base32, with or without padding, and may contain spaces."""
    key = key.replace(" ", "")
    secret = base64.b32decode(key + "=" * (-len(key) % 8), casefold=True)
    digest = hmac.digest(secret, (int(now) // STEP_S).to_bytes(8, "big"), "sha1")
    offset = digest[-1] & 0x0F
    number = int.from_bytes(digest[offset : offset + 4], "big") & 0x7FFF_FFFF
    return f"{number % 1_000_000:06}"


def _present_step() -> int:
    return int(time.time()) // STEP_S
