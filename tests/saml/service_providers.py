#!/usr/bin/env -S PYTHONPATH=tests python3
"""Follows docs/operations/saml.md, and tests whom python3-saml, pysaml2, mod_auth_mellon and SimpleSAMLphp let in.

    service_providers.py               runs the trials of these four
    service_providers.py shibboleth    runs those of Shibboleth SP instead; needs apache2 and libapache2-mod-shib
    service_providers.py ... --can     only installs the libraries; exit code 77 if the trials cannot run here

Quorid is the program $QUORID, or target/debug/quorid. The first run installs libraries from PyPI to
target/. It needs xmlsec1. Without Debian's libapache2-mod-auth-mellon or simplesamlphp, that program is skipped.
"""

from __future__ import annotations

import os
import shutil
import signal
import sys
import tempfile
from pathlib import Path

from testkit import Cluster, Processes, environment, find_program

# The other modules need its libraries.
environment.enter("saml")

import demands  # noqa: E402
import logins  # noqa: E402
import logouts  # noqa: E402
import refusals  # noqa: E402
import registrations  # noqa: E402
import shibboleth  # noqa: E402
from apps import Mellon, Pysaml2, PythonSaml, SimpleSamlPhp, Site  # noqa: E402


def main() -> None:
    if sys.argv[1:] not in ([], ["--can"], ["shibboleth"], ["shibboleth", "--can"]):
        sys.exit(__doc__)
    os.environ["PATH"] += ":/usr/sbin"
    is_shibboleth = "shibboleth" in sys.argv[1:]
    if is_shibboleth:
        if missing := shibboleth.missing_package():
            environment.fail(f"{missing} is not installed", "the packages in .ci/packages and packages-all", code=77)
    elif not shutil.which("xmlsec1"):
        environment.fail("xmlsec1 is not installed", "the packages in .ci/packages", code=77)
    if "--can" in sys.argv[1:]:
        return
    program = find_program()
    # End the processes also if this one is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        Cluster(program, processes, "--timing", "busy") as cluster,
    ):
        # Apache reads its files as another user.
        os.chmod(folder, 0o755)
        site = Site(cluster)
        if is_shibboleth:
            shibboleth.test(site)
        else:
            test(site)


def test(site: Site) -> None:
    crm, erp = PythonSaml(site, "crm"), Pysaml2(site, "erp")
    apps = [crm, erp]
    if Mellon.MODULE.exists():
        apps.append(Mellon(site, "intranet"))
    else:
        print("Skipped: mod_auth_mellon (libapache2-mod-auth-mellon is not installed)")
    if SimpleSamlPhp.HOME.exists():
        apps.append(SimpleSamlPhp(site, "library"))
    else:
        print("Skipped: SimpleSAMLphp (simplesamlphp is not installed)")
    logins.test(site, apps)
    refusals.test(site, crm)
    demands.test(site, erp)
    registrations.test(site, erp)
    logins.test_options(site, crm)
    logouts.test(site)


if __name__ == "__main__":
    main()
