#!/usr/bin/env python3
"""Checks that no link and no anchor in the documentation is dead, and that links lead from README.md to every page."""

import sys

sys.dont_write_bytecode = True

import pages  # noqa: E402

MANUAL = ("docs/operations", "docs/integrations", "docs/reference")
PRINTED = "compatibility/printed-pages.txt"


def dead(page, every):
    """What is wrong with each bad link of a page."""
    for link in page.links:
        target = page.target(link)
        if target is None:
            continue
        path, where = target
        if path is None or not (pages.TOP / path).exists():
            yield f"{link}: there is no such file"
        elif where and path in every and where not in every[path].anchors:
            yield f"{link}: {path} has no heading #{where}"


def test():
    """The check can fail."""
    taken = set()
    heading = "What `quorid` does, [and why](x.md): _now_"
    assert pages.anchor(heading, taken) == "what-quorid-does-and-why-now"
    assert pages.anchor(heading, taken) == "what-quorid-does-and-why-now-1"
    page = pages.Page("README.md")
    page.links = [
        "LICENSE-MIT",
        "docs/testing.md#the-proof",
        "docs/none.md",
        "docs/testing.md#none",
        "#none",
        "../x",
        "https://x",
    ]
    found = [it.split(":")[0] for it in dead(page, {it: pages.Page(it) for it in ("README.md", "docs/testing.md")})]
    assert found == ["docs/none.md", "docs/testing.md#none", "#none", "../x"], found


def main():
    test()
    every = {path: pages.Page(path) for path in pages.every()}
    wrong = [f"{path}: {why}" for path, page in every.items() for why in dead(page, every)]
    reached = pages.reached(every)
    wrong += [f"{path}: no link leads here from README.md" for path in every if path not in reached]
    listed = {path for labels in pages.menu().values() for path in labels}
    manual = [path for path in every if path.rpartition("/")[0] in MANUAL]
    wrong += [f"{path}: docs/README.md does not list it" for path in manual if path not in listed]
    printed = pages.Page("README.md")
    printed.links = (pages.TOP / PRINTED).read_text().split()
    wrong += [f"{PRINTED}: {why}" for why in dead(printed, every)]
    if wrong:
        sys.exit("\n".join(f"error: {it}" for it in wrong))
    print(f"{sum(len(it.links) for it in every.values())} links of {len(every)} pages lead somewhere")


if __name__ == "__main__":
    main()
