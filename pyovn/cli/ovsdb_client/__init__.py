"""The commands of `ovsdb-client` (ovsdb-client(1))."""

from pyovn import forward

forward(__name__, main="pyovn.programs.ovsdb_client:main")
