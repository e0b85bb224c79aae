"""What a browser showed, recorded by stories/screen.py: its pictures, with the mouse and notes drawn over them."""

import base64
from bisect import bisect_right

from canvas import AMBER, BACK, BOTTOM, EDGE, MUTED, TOP, WIDTH
from pace import Pace

LEFT = 8
# The mouse is on its way for so long before it gets to where it clicks, s.
WAY = 0.5


class Browser:
    """A recording from its beginning to its end; sentences name its events."""

    def __init__(self, record):
        self.events = [(at, name) for at, name in record["events"]]
        self.mouse, self.notes, self.end = record["mouse"], record["notes"], record["end"]
        self.times = [at for at, _ in record["frames"]]
        self.pictures = [png for _, png in record["frames"]]

    def begin(self, seconds, sentences):
        self.pace = Pace(self.events[0][0], self.end, seconds, sentences, self.events)

    def key(self, t):
        now = self.pace.at(t)
        return self._picture(now), self._mouse(now), self._note(now)

    def _note(self, now: float) -> str:
        return next((text for at, text in reversed(self.notes) if at <= now), "")

    def _picture(self, now):
        return max(bisect_right(self.times, now) - 1, 0)

    def _mouse(self, now):
        """Where it is, in pixels of the picture."""
        last = max(bisect_right([at for at, _, _ in self.mouse], now) - 1, 0)
        _, x, y = self.mouse[last]
        if last + 1 < len(self.mouse):
            at, next_x, next_y = self.mouse[last + 1]
            part = max(0.0, 1 - (at - now) / WAY)
            x, y = x + part * (next_x - x), y + part * (next_y - y)
        return round(x), round(y)

    def paint(self, canvas, t):
        now = self.pace.at(t)
        minutes, seconds = divmod(now, 60)
        canvas.text(WIDTH - 20, 31, f"Chromium · recorded, at {int(minutes)}:{seconds:04.1f}", 16, MUTED, anchor="end")
        png = base64.b64decode(self.pictures[self._picture(now)])
        canvas.picture(LEFT, TOP + 2, WIDTH - 2 * LEFT, BOTTOM - TOP - 4, png)
        if note := self._note(now):
            width = canvas.width_of(note, 22) + 56
            canvas.rect(WIDTH - width - 24, BOTTOM - 66, width, 48, AMBER, 8)
            canvas.text(WIDTH - width / 2 - 24, BOTTOM - 34, note, 22, BACK, True, anchor="middle")
        x, y = self._mouse(now)
        canvas.pointer(LEFT + x, TOP + 2 + y)
        canvas.rect(LEFT, TOP + 2, WIDTH - 2 * LEFT, BOTTOM - TOP - 4, None, 6, EDGE)
