"""The text of `--version`: the compatible release of OVN or Open vSwitch, and pyovn's own version."""

from __future__ import annotations

from pyovn import __version__

OVN_VERSION = "26.03.2"
OVS_VERSION = "3.7.0"


def version_text(name: str) -> str:
    """The output of `--version` and of the command `version`."""
    ours = f"pyovn {__version__}"
    if name == "pyovn":
        return f"{ours}\ncompatible with OVN {OVN_VERSION} and Open vSwitch {OVS_VERSION}\n"
    if name.startswith("ovn-"):
        return f"{name} {OVN_VERSION}\nOpen vSwitch Library {OVS_VERSION} ({ours})\n"
    return f"{name} (Open vSwitch) {OVS_VERSION} ({ours})\n"
