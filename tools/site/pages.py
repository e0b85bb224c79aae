"""The documentation's pages as they stand in the repository: their headings, their links, and what those lead to."""

import os
import re
from pathlib import Path
from urllib.parse import unquote

TOP = Path(__file__).resolve().parents[2]
# Not ours, or made by a build.
LEFT_OUT = ("target/", "fuzz/target/")

FENCED = re.compile(r"^ *```.*?^ *```[^\n]*$", re.M | re.S)
COMMENT = re.compile(r"<!--.*?-->", re.S)
CODE = re.compile(r"(`+)(?!`)(.+?)(?<!`)\1(?!`)", re.S)
HEADING = re.compile(r"^#{1,6} +(.+?) *#* *$", re.M)
LINK = re.compile(r"\]\(\s*([^()\s]+)\s*\)")
FOREIGN = re.compile(r"^[a-z][a-z0-9+.-]*:")


def every():
    """All pages of the repository, by their paths from its top."""
    paths = []
    for folder, below, files in os.walk(TOP):
        here = Path(folder).relative_to(TOP)
        # Do not enter the folders of builds, whose files may vanish meanwhile.
        below[:] = (name for name in below if not name.startswith(".") and f"{here / name}/" not in LEFT_OUT)
        paths += (str(here / name) for name in files if name.endswith(".md") and not name.startswith("."))
    return sorted(paths)


def plain(heading):
    """A heading as a reader sees it."""
    heading = re.sub(r"!?\[([^\]]*)\]\([^)]*\)", r"\1", heading)
    return re.sub(r"(?<!\w)[*_]+|[*_]+(?!\w)|`", "", heading)


def anchor(heading, taken):
    """What GitHub makes of a heading for links to it. `taken` has those of the same page, and gets this one."""
    name = re.sub(r"[^\w\- ]", "", plain(heading).lower()).replace(" ", "-")
    number, free = 0, name
    while free in taken:
        number += 1
        free = f"{name}-{number}"
    taken.add(free)
    return free


class Page:
    """A page, by its path from the top of the repository."""

    def __init__(self, path):
        self.path = path
        text = COMMENT.sub("", FENCED.sub("", (TOP / path).read_text()))
        self.headings = HEADING.findall(text)
        self.anchors = set()
        for heading in self.headings:
            anchor(heading, self.anchors)
        self.links = [unquote(link) for link in LINK.findall(CODE.sub("``", text))]

    def title(self):
        return plain(self.headings[0]) if self.headings else self.path

    def target(self, link):
        """The path from the top that a link leads to, and the anchor there. None, if it leads to another site."""
        if FOREIGN.match(link):
            return None
        path, _, where = link.partition("#")
        if not path:
            return self.path, where
        found = (TOP / self.path).parent.joinpath(path).resolve()
        return (found.relative_to(TOP).as_posix() if found.is_relative_to(TOP) else None), where


def reached(pages, start="README.md"):
    """The pages that links lead to from the first one on, nearest first."""
    found = [start]
    for path in found:
        for link in pages[path].links:
            target = pages[path].target(link)
            if target and target[0] in pages and target[0] not in found:
                found.append(target[0])
    return found


def menu() -> dict[str, dict[str, str]]:
    """The parts of the manual's index. Each has the labels of its pages, by their paths."""
    index = Page("docs/README.md")
    parts = {}
    for part in (TOP / index.path).read_text().split("\n## ")[1:]:
        entries = re.findall(r"^- \[(.+)\]\((.+)\)$", part, re.M)
        parts[part.partition("\n")[0]] = {index.target(link)[0]: label for label, link in entries}
    return parts


def synonyms() -> list[list[str]]:
    """The single words that each row of the glossary has for one thing."""
    rows = re.findall(r"^\| (?!Term|---)(.+?) \| ([^|]+) \|", (TOP / "docs/glossary.md").read_text(), re.M)
    return [[term for term in ", ".join(row).split(", ") if " " not in term] for row in rows]
