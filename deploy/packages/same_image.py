#!/usr/bin/env python3
"""Copies a container image without the random ids that buildah records, so that each build gives the same bytes.

    same_image.py ARCHIVE TAG

ARCHIVE and the standard output have the format of `docker save`.
"""

from __future__ import annotations

import hashlib
import io
import json
import sys
import tarfile


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    with tarfile.open(sys.argv[1]) as built:
        (manifest,) = json.loads(read(built, "manifest.json"))
        config = json.loads(read(built, manifest["Config"]))
        layers = {name: read(built, name) for name in manifest["Layers"]}
    # These describe the temporary container in which the image was built.
    for key in ("container", "container_config"):
        config.pop(key, None)
    config["config"].pop("Hostname", None)
    config_file = json.dumps(config, sort_keys=True).encode()
    config_name = f"{hashlib.sha256(config_file).hexdigest()}.json"
    manifest = {"Config": config_name, "RepoTags": [sys.argv[2]], "Layers": manifest["Layers"]}
    files = {**layers, config_name: config_file, "manifest.json": json.dumps([manifest]).encode()}
    with tarfile.open(fileobj=sys.stdout.buffer, mode="w|") as copy:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            copy.addfile(entry, io.BytesIO(content))


def read(archive: tarfile.TarFile, name: str) -> bytes:
    file = archive.extractfile(name)
    assert file, f"{name} is not a file"
    return file.read()


if __name__ == "__main__":
    main()
