"""Records what Chromium shows while a story uses a page like a person."""

from __future__ import annotations

import contextlib
import json
import shutil
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from testkit import environment, find_program
from testkit.chromium import launch_chromium

# Size of the page in the film, in pixels.
PICTURE = (1264, 572)
# Height of the window's parts that are not the page.
WINDOW_FRAME = 85
# Time between two keys, time that a viewer gets to see a step, and time limit of a step.
KEY_MS, LOOK_MS, TIMEOUT_MS = 60, 600, 60_000


def prepare() -> Path:
    """Enters the virtual environment with Playwright, and returns the program. With `--can`, it ends there."""
    if not shutil.which("chromium"):
        environment.fail("chromium is not installed", "apt-get install chromium", code=77)
    environment.enter("browser", "--can" in sys.argv)
    return find_program()


@contextlib.contextmanager
def open_screen(scale: float) -> Iterator[Screen]:
    """Starts Chromium with a page that fills the film's picture. `scale` is its zoom factor."""
    width, height = (round(size / scale) for size in PICTURE)
    options = [f"--force-device-scale-factor={scale}", f"--window-size={width},{height + WINDOW_FRAME}"]
    with launch_chromium(*options) as chromium:
        context = chromium.new_context(ignore_https_errors=True, no_viewport=True, color_scheme="dark", locale="en-US")
        context.set_default_timeout(TIMEOUT_MS)
        yield Screen(context.new_page(), scale)


class Screen:
    """The pictures of a page, the path of the mouse, and named events. Each has its time in seconds."""

    def __init__(self, page: Any, scale: float) -> None:
        self.page, self.scale = page, scale
        self.began = time.time()
        self.frames: list[tuple[float, str]] = []
        self.events: list[tuple[float, str]] = []
        self.notes: list[tuple[float, str]] = []
        self.mouse: list[tuple[float, float, float]] = []
        self.devtools = page.context.new_cdp_session(page)
        self.devtools.on("Page.screencastFrame", self._add_frame)
        self.devtools.send("Page.startScreencast", {"format": "png"})

    def _add_frame(self, frame: dict[str, Any]) -> None:
        self.devtools.send("Page.screencastFrameAck", {"sessionId": frame["sessionId"]})
        self.frames.append((frame["metadata"]["timestamp"] - self.began, frame["data"]))

    def _now(self) -> float:
        return time.time() - self.began

    def event(self, name: str) -> None:
        """Names this moment, for a sentence of the script. The film begins at the first event."""
        self.events.append((self._now(), name))

    def note(self, text: str) -> None:
        """From now on, the film shows this text over the page: something that a browser cannot show."""
        self.notes.append((self._now(), text))

    def look(self, duration_ms: int = LOOK_MS) -> None:
        self.page.wait_for_timeout(duration_ms)

    def point(self, element: Any) -> None:
        """Moves the mouse to an element, and gives a viewer time to see it."""
        element.scroll_into_view_if_needed()
        box = element.bounding_box()
        x, y = box["x"] + min(box["width"] / 2, 60), box["y"] + box["height"] / 2
        self.look()
        self.mouse.append((self._now(), self.scale * x, self.scale * y))

    def click(self, element: Any) -> None:
        self.point(element)
        element.click()

    def type(self, label: str, text: str) -> None:
        field = self.page.get_by_label(label, exact=True)
        self.click(field)
        field.clear()
        field.press_sequentially(text, delay=KEY_MS)

    def button(self, name: str) -> Any:
        return self.page.get_by_role("button", name=name, exact=True)

    def link(self, name: str) -> Any:
        return self.page.get_by_role("link", name=name, exact=True)

    def menu(self, name: str) -> Any:
        """Returns an entry of the console's navigation."""
        return self.page.get_by_role("navigation").get_by_role("link", name=name, exact=True).first

    def shows(self, text: str) -> None:
        self.page.get_by_text(text).first.wait_for()

    def save(self, file: Path, figures: dict[str, Any]) -> None:
        """Writes the recording as JSON, with figures for the script."""
        recording = {"events": self.events, "notes": self.notes, "mouse": self.mouse, "frames": self.frames}
        file.write_text(json.dumps({**figures, **recording, "end": self._now()}))
        print(f"{len(self.frames)} pictures in {self._now():.1f} s")
