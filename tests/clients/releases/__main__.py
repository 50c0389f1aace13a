"""Records the databases of a release of OVN."""

import sys

from tests.clients.releases import FOLDER, HOSTS, NETWORK
from tests.northd.reference import central

with central() as node:
    node.shell(NETWORK + HOSTS)
    node.settle()
    node.archive(FOLDER / f"{sys.argv[1]}.tar.xz")
