"""A host as the shared checks see it."""

from pyovn.catalogue.hosts import Host

MAC = "02:00:00:00:00:01"


def host(name, *, types="geneve", zones="", ip="192.0.2.1", hostname=""):
    return Host(name, name, hostname or name, {}, tuple(zones.split()), frozenset([ip]), frozenset(types.split()))
