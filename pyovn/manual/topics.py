"""The names of the man pages, so that one page can be found without building the others."""

from __future__ import annotations

from collections.abc import Iterator
from importlib import import_module

from pyovn.commands import COMMANDS
from pyovn.manual.page import Page

_PROGRAMS = """
    ovn-northd ovn-central ovn-controller ovn-ic ovn-controller-vtep ovs-vswitchd ovs-monitor-ipsec ovsdb-server
    ovn-nbctl ovn-sbctl ovn-ic-nbctl ovn-ic-sbctl ovs-vsctl vtep-ctl ovsdb-tool ovsdb-client ovs-appctl ovn-appctl
    ovn-trace ovs-ofctl ovn-ctl ovn-cni ovs-docker ovs-dpctl
    ovs-tcpdump ovs-pki ovn-detrace ovn-debug ovs-ctl
"""
MODULES = {
    **dict.fromkeys(_PROGRAMS.split(), "programs"),
    **dict.fromkeys(("pyovn", *(f"pyovn-{name}" for name in COMMANDS)), "commands"),
    "ovn-logical-flows": "language",
    "pyovn-compatibility": "compatibility",
    "pyovn-differences": "differences",
    "pyovn-counters": "counters",
    "pyovn-alerts": "alerts",
    "pyovn-checks": "checks",
    "pyovn-limits": "limits",
    "pyovn-probes": "probes",
    "pyovn-json": "json_keys",
    **dict.fromkeys(("ovn-nb", "ovn-sb", "ovs-vswitchd.conf.db", "ovn-ic-nb", "ovn-ic-sb", "vtep"), "databases"),
}
"""The module of this package that builds each page. It has a function `page`, or `pages` if it builds several."""


def each_page() -> Iterator[Page]:
    """Build all pages, one by one."""
    for module in dict.fromkeys(MODULES.values()):
        yield from _pages_of(module)


def page_named(name: str) -> Page:
    """Build one of the pages in `MODULES`."""
    return next(page for page in _pages_of(MODULES[name]) if page.name == name)


def _pages_of(name: str) -> Iterator[Page]:
    module = import_module(f"pyovn.manual.{name}")
    if hasattr(module, "pages"):
        yield from module.pages()
    else:
        yield module.page()
