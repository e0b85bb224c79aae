"""The files of the site: a page of HTML for each of the repository, a list to search in, and what pages link to."""

import html
import json
import os
import re
import shutil
import subprocess
from pathlib import Path

from markdown_it import MarkdownIt
from markdown_it.token import Token

import pages

HERE = Path(__file__).resolve().parent
# What is not text of a paragraph: emphasis, code, and where links lead.
MARKS = re.compile(r"[`*|]|\]\([^)]*\)|\[")
# Queries, and a page that each must find: by its own words, and by a synonym beside a word that no page has.
SEARCHES = {
    "restore+deleted+account": "docs/reference/deleted.html",
    "how+to+reset+2FA+asap": "docs/operations/lost-passkey.html",
}
TEMPLATE = """<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>{title}</title>
<link rel="stylesheet" href="{top}site.css">
<header><a class="name" href="{top}index.html">Quorid</a>
<search><input id="query" type="search" placeholder="Search" aria-label="Search the documentation" autocomplete="off"
 data-top="{top}"><ol id="found" hidden></ol></search></header>
<nav aria-label="Pages">{menu}</nav>
<main>
{content}</main>
<script src="{top}search.js"></script>
</html>
"""


def place(path):
    """Where a page of the repository is in the site."""
    return "index.html" if path == "README.md" else path.removesuffix(".md") + ".html"


class Site:
    def __init__(self, out):
        self.out = out
        every = {path: pages.Page(path) for path in pages.every()}
        # In the order in which README leads to them.
        self.pages = {path: every[path] for path in pages.reached(every)}
        self.markdown = MarkdownIt("commonmark", {"html": True}).enable("table")
        self.texts = []
        self.parts = pages.menu()
        self.copied = set()

    def menu(self, current):
        # A page that the index does not list belongs to the README of its folder.
        is_listed = any(current in labels for labels in self.parts.values())
        listed = current if is_listed else str(Path(current).with_name("README.md"))
        menu = ""
        for part, labels in self.parts.items():
            links = ""
            for path, label in labels.items():
                here = ' aria-current="page"' if path == current else ""
                link = os.path.relpath(place(path), Path(place(current)).parent)
                links += f'<li><a href="{link}"{here}>{html.escape(label)}</a>'
            is_open = " open" if listed in labels or (current == "README.md" and not menu) else ""
            menu += f"<details{is_open}><summary>{part}</summary><ul>{links}</ul></details>\n"
        return menu

    def link(self, page, link):
        """A link as the site has it. What it leads to and is no page is copied."""
        target = page.target(link)
        if target is None:
            return link
        path, where = target
        if path not in self.pages:
            self.copied.add(path)
            if (pages.TOP / path).is_dir():
                path += "/index.html"
        found = os.path.relpath(place(path) if path in self.pages else path, Path(place(page.path)).parent)
        return f"{found}#{where}" if where else found

    def mend(self, page, tokens):
        """Gives headings their anchors, and links their places; collects what is searched."""
        taken, sections = set(), [[page.title(), "", ""]]
        for at, token in enumerate(tokens):
            if token.type == "heading_open":
                heading = tokens[at + 1]
                name = pages.anchor(heading.content, taken)
                token.attrSet("id", name)
                sections.append([pages.plain(heading.content), name, ""])
                mark = [
                    Token("link_open", "a", 1, {"href": f"#{name}", "class": "anchor", "aria-label": "Link to here"}),
                    Token("link_close", "a", -1),
                ]
                heading.children += mark
            elif token.type in ("inline", "fence", "code_block"):
                sections[-1][2] += " " + MARKS.sub("", token.content)
            for child in token.children or []:
                for name in ("href", "src"):
                    if name in child.attrs and not child.attrs.get("class"):
                        child.attrSet(name, self.link(page, str(child.attrs[name])))
        for heading, name, text in sections:
            if text.strip() or name:
                self.texts.append([place(page.path), page.title(), name, heading, " ".join(text.split())])

    def write(self, page):
        tokens = self.markdown.parse((pages.TOP / page.path).read_text())
        tokens = [it for it in tokens if not (it.type == "html_block" and it.content.lstrip().startswith("<!--"))]
        self.mend(page, tokens)
        content = self.markdown.renderer.render(tokens, self.markdown.options, {})
        content = content.replace("<table>", '<div class="wide"><table>').replace("</table>", "</table></div>")
        top = os.path.relpath(".", Path(place(page.path)).parent) + "/"
        title = page.title() if page.title() == "Quorid" else f"{page.title()} - Quorid"
        text = TEMPLATE.format(title=html.escape(title), top=top, menu=self.menu(page.path), content=content)
        self.put(place(page.path), text)

    def put(self, path, text):
        (self.out / path).parent.mkdir(parents=True, exist_ok=True)
        (self.out / path).write_text(text)

    def copy(self, path):
        source, copy = pages.TOP / path, self.out / path
        if source.is_file():
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(source, copy)
            return
        shutil.copytree(source, copy, dirs_exist_ok=True, ignore=shutil.ignore_patterns("__pycache__"))
        files = sorted(it.relative_to(copy).as_posix() for it in copy.rglob("*") if it.is_file())
        links = "".join(f'<li><a href="{html.escape(it)}">{html.escape(it)}</a>' for it in files if it != "index.html")
        self.put(f"{path}/index.html", f"<!doctype html><title>{html.escape(path)}</title><ul>{links}</ul>\n")


def make(out):
    """Makes the site anew, and says how many pages it has."""
    shutil.rmtree(out, ignore_errors=True)
    site = Site(out)
    for page in site.pages.values():
        site.write(page)
    for path in sorted(site.copied):
        site.copy(path)
    for name in ("site.css", "search.js"):
        shutil.copyfile(HERE / name, out / name)
    # A script, because pages that are opened as files may not read others.
    index = {"sections": site.texts, "synonyms": pages.synonyms()}
    site.put("sections.js", f"window.manual = {json.dumps(index, ensure_ascii=False, separators=(',', ':'))};\n")
    check(out)
    return len(site.pages)


def check(out):
    """Every link of the site leads to a file of it, nothing is loaded from elsewhere, and the search finds."""
    for page in out.rglob("*.html"):
        text = page.read_text()
        for name, link in re.findall(r'(?<= )(href|src)="([^"]*)"', text):
            is_loaded = name == "src" or link.endswith(".css")
            if pages.FOREIGN.match(link):
                assert not is_loaded, f"{page} loads {link}"
                continue
            path, _, where = html.unescape(link).partition("#")
            target = page.parent / path if path else page
            assert target.is_file(), f"{page}: {link} leads nowhere"
            assert not where or f'id="{where}"' in target.read_text(), f"{page}: {link} leads to no heading"
    if chromium := shutil.which("chromium"):
        command = [chromium, "--headless", "--no-sandbox", "--virtual-time-budget=10000", "--dump-dom"]
        for words, page in SEARCHES.items():
            address = f"file://{out}/index.html?q={words}"
            shown = subprocess.run([*command, address], capture_output=True, text=True, timeout=60, check=True).stdout
            results = re.findall(r'href="\./([^"#]*)', shown.partition('id="found"')[2].partition("</ol>")[0])
            assert page in results[:3], f"{words}: {results}"
