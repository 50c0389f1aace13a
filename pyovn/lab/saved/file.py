"""The format of a saved lab. Later releases may add keys, and must read every earlier version."""

from __future__ import annotations

from typing import Any, Literal

import msgspec
from msgspec import Struct

from pyovn.diagnostics.model.network.outside_model import Outside
from pyovn.lab.mistake import Mistake

FORMAT = "pyovn lab"
VERSION = 1

DeviceKind = Literal["uplink", "card", "internal", "veth", "vlan", "bridge", "dummy"]
"""`uplink` is a node's device on the underlay, `card` a device on another physical network, and `internal` one of
ovs-vswitchd.
"""


class SavedRoute(Struct, omit_defaults=True):
    network: str
    via: str = ""
    metric: int = 0
    origin: str = "boot"


class SavedDevice(Struct, omit_defaults=True):
    key: str
    """The name by which other entries refer to the device. For an internal device, it is the name of its interface."""
    kind: DeviceKind
    name: str
    mac: str
    mtu: int
    up: bool
    namespace: str = ""
    link: str = ""
    """The physical network of a card, or the key of a veth's peer or of a VLAN's lower device."""
    vlan: int = 0
    bridge: str = ""
    """The key of the Linux bridge that has the device as a port."""
    addresses: list[str] = []
    routes: list[SavedRoute] = []
    """The static addresses and routes. Those from DHCP and router advertisements are obtained again."""
    dhcp4: bool = False
    dhcp6: bool = False
    cable: str = ""


class SavedMachine(Struct, omit_defaults=True):
    """A physical machine, or a node if it has an `address`."""

    name: str
    address: str = ""
    is_central: bool = False
    databases: dict[str, str] = {}
    """The contents of each database's file, by the name of its schema."""
    devices: list[SavedDevice] = []
    namespaces: list[str] = []
    loopbacks: dict[str, list[str]] = {}
    """For each namespace whose `lo` is up, the addresses that were added to it."""
    sysctls: list[tuple[str, str, str]] = []
    """Each setting as its namespace, name and value."""
    files: dict[str, str] = {}
    directories: list[str] = []
    clock_offset_s: float = 0.0
    is_off: bool = False
    stopped_daemons: list[str] = []


class SavedVm(Struct, omit_defaults=True):
    name: str
    host: str
    port: str
    device: str
    mac: str
    addresses: list[str] = []
    uses_dhcp: bool = False
    is_routed_by_lab: bool = True


class SavedSwitch(Struct, omit_defaults=True):
    uuid: str
    subnets: list[str] = []
    dhcp: str = ""
    """The UUID of the DHCP options for new ports."""


class SavedCopy(Struct, omit_defaults=True):
    """The state of a copy of a cloud that its databases do not show."""

    outside: Outside
    dormant_datapaths: list[str] = []


class SavedLab(Struct, omit_defaults=True):
    format: str
    version: int
    machines: list[SavedMachine]
    now: float = 0.0
    vms: list[SavedVm] = []
    copy: SavedCopy | None = None
    topology: dict[str, Any] | None = None
    """The contents of the topology file that describes this lab, if it began as one."""
    switches: list[SavedSwitch] = []
    routers: list[str] = []
    """The switches, and the names of the routers, that the lab has built."""


class _Header(Struct):
    format: str = ""
    version: int = 0


def encode(lab: SavedLab) -> bytes:
    return msgspec.json.format(msgspec.json.encode(lab), indent=1) + b"\n"


def decode(data: bytes) -> SavedLab:
    """Raises `Mistake` if the data is not a saved lab that this release can read."""
    try:
        header = msgspec.json.decode(data, type=_Header)
    except (msgspec.DecodeError, UnicodeError, RecursionError):
        raise Mistake("this is not a saved lab, or it is cut off") from None
    if header.format != FORMAT:
        raise Mistake("this is not a saved lab")
    if header.version > VERSION:
        raise Mistake(
            f"this lab was saved in format {header.version} by a later release of pyovn; this one reads up to {VERSION}"
        )
    try:
        return msgspec.json.decode(data, type=SavedLab)
    except msgspec.DecodeError as error:
        raise Mistake(f"the saved lab is damaged: {error}") from None
