#!/usr/bin/env -S PYTHONPATH=tests python3
"""Makes the documentation as a site of files: target/site/index.html. No server is needed, and no other site.

    make.py                 the site
    make.py --install       only what it needs, to see whether it can run here

A page of the repository becomes one at the same place, and files that pages link to are copied, so all links hold.
The first run installs the dependency group `site` of tests/pyproject.toml. It ends
with 77 if it cannot run here: no Python that fits, or no package index.
"""

import sys
from pathlib import Path

sys.dont_write_bytecode = True

from testkit import environment  # noqa: E402


def main():
    if sys.argv[1:] not in ([], ["--install"]):
        sys.exit(__doc__)
    target = environment.target()
    environment.enter("site", install_only="--install" in sys.argv)

    import site_files  # noqa: PLC0415 (needs what was installed)

    count = site_files.make(target / "site")
    print(f"{target / 'site/index.html'}: {count} pages")


if __name__ == "__main__":
    main()
