"""What the trials, benchmarks and video stories share. tools/README.md says how a script finds this package.

The modules that are imported here need only the standard library, and can be imported by an older Python than 3.11.
So a script gets as far as `environment.enter`, which checks the version and installs its libraries.
"""

from testkit.authenticator_app import AuthenticatorApp, totp
from testkit.browser import Browser
from testkit.cluster import Cluster
from testkit.paths import TOP, find_program
from testkit.processes import Process, Processes, free_port, wait_for

__all__ = [
    "TOP",
    "AuthenticatorApp",
    "Browser",
    "Cluster",
    "Process",
    "Processes",
    "find_program",
    "free_port",
    "totp",
    "wait_for",
]
