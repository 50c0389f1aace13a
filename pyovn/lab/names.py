"""The names of the lab's switches, routers and machines, and of their network devices."""

from __future__ import annotations

import re
from hashlib import blake2b

from pyovn.core.arguments import text_of
from pyovn.core.mistake import Mistake
from pyovn.topology import names

SHORT_NAME = re.compile(r"[A-Za-z][A-Za-z0-9_-]{0,12}")
"""The names that also serve for a network device, which Linux limits to 15 characters."""
RESERVED = ("all", "default", "lo", "ens3", "eth0", "eth1", "br-int", "br-ex", "br-phy", names.OUTSIDE)
"""Names that the lab or the kernel reserves."""


def is_name(name: str) -> bool:
    return names.is_name(name) and name not in RESERVED


def check_name(name: str) -> None:
    if text_of(name, "a name") in RESERVED:
        raise Mistake(f'"{name}" cannot be a name here, because the lab uses it; choose another')
    names.check_name(name)


def device_name(name: str) -> str:
    """The name of a VM's network device and namespace: the VM's own if Linux allows it, or else one that is derived
    from it.
    """
    if SHORT_NAME.fullmatch(name):
        return name
    return f"vm-{blake2b(name.encode(), digest_size=5).hexdigest()}"
