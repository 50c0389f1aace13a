"""The format of a saved lab. Later releases may add keys, and must read every earlier version.

Most keys are optional, so the types cannot show that one is missing. The key `digest` does: it covers all others,
whatever their order, their spacing and the spelling of their numbers. Files of 26.3.10 have none.
"""

from __future__ import annotations

import json
import re
from hashlib import sha256
from io import SEEK_END
from typing import Annotated, Any, BinaryIO, Literal

import msgspec
from msgspec import Meta, Struct

from pyovn.core.file_text import text_of
from pyovn.core.mistake import Mistake
from pyovn.diagnostics.model.network.outside_model import Outside
from pyovn.lab.world import LATEST_S

FORMAT = "pyovn lab"
VERSION = 1
MAX_BYTES = 1 << 30
MAX_MACHINES = 2000
_BEGINNING = re.compile(rb"\s*\{")
_FORMAT_KEY = re.compile(rb'"format"\s*:\s*"%s"' % FORMAT.encode())

Seconds = Annotated[float, Meta(ge=-LATEST_S, le=LATEST_S)]
Mtu = Annotated[int, Meta(ge=0, le=1 << 20)]

DeviceKind = Literal["uplink", "card", "internal", "veth", "vlan", "bridge", "dummy"]
"""`uplink` is a node's device on the underlay, `card` a device on another physical network, and `internal` one of
ovs-vswitchd.
"""


class SavedRoute(Struct, omit_defaults=True):
    network: str
    via: str = ""
    metric: int = 0
    origin: str = "boot"
    until: Seconds | None = None


class SavedLease(Struct, omit_defaults=True):
    """A DHCPv4 lease. The device has the address and the routes, as far as nobody has removed them."""

    interface: str
    server: str
    seconds: Annotated[int, Meta(ge=0, lt=1 << 32)]
    until: Seconds
    renewal: Seconds | None = None
    router: str = ""
    name_servers: list[str] = []
    mtu: Mtu = 0
    options: dict[int, bytes] = {}


class SavedClients(Struct, omit_defaults=True):
    """The state of a device's DHCP clients, and the settings that it has from router advertisements."""

    lease: SavedLease | None = None
    seeks_lease: bool = False
    address6: str = ""
    """The address from DHCPv6."""
    name_servers6: list[str] = []
    seeks_address6: bool = False
    seeks_router: bool = False
    is_managed: bool = False
    advertised_name_servers: list[str] = []
    advertised_mtu: Mtu = 0


class SavedDevice(Struct, omit_defaults=True):
    key: str
    """The name by which other entries refer to the device. For an internal device, it is the name of its interface."""
    kind: DeviceKind
    name: str
    mac: str
    mtu: Mtu
    up: bool
    namespace: str = ""
    link: str = ""
    """The physical network of a card, or the key of a veth's peer or of a VLAN's lower device."""
    vlan: int = 0
    bridge: str = ""
    """The key of the Linux bridge that has the device as a port."""
    addresses: list[str] = []
    routes: list[SavedRoute] = []
    dhcp4: bool = False
    dhcp6: bool = False
    cable: str = ""
    clients: SavedClients | None = None
    """Files of 26.3.10 lack this. They have only the static addresses and routes, and say with `dhcp4` and `dhcp6`
    which others to obtain again.
    """
    lifetimes: dict[str, tuple[Seconds | None, Seconds | None]] = {}
    """The ends of the valid and the preferred lifetime of each address that has them; None stands for no end."""
    neighbors: dict[str, str] = {}
    """The MAC address of each permanent neighbor."""
    name_servers: list[str] = []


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
    clock_offset_s: Seconds = 0.0
    is_off: bool = False
    stopped_daemons: list[str] = []
    paused_daemons: list[str] = []
    frozen_daemons: list[str] = []
    leftovers: list[str] = []
    """The namespaces of the VMs that have left the host while it was off."""


class SavedVm(Struct, omit_defaults=True):
    name: str
    host: str
    port: str
    device: str
    mac: str
    addresses: list[str] = []
    uses_dhcp: bool = False
    is_routed_by_lab: bool = True
    interfaces: list[str] | None = None
    owns_port: bool = False
    is_running: bool = True
    target: str = ""
    own_options: dict[str, str] | None = None
    cable: list[str] = []
    starts_with_parent: bool = False


class SavedGuest(Struct, omit_defaults=True):
    """The settings that a VM of a cloud has from its port."""

    entries: list[str]
    """The port's dynamic and static addresses, as its row has them."""
    mac: str
    interfaces: list[str] = []
    gateways: list[str] = []
    dhcp: dict[str, str] | None = None
    """The port's DHCPv4 options, if it has any."""


class SavedSwitch(Struct, omit_defaults=True):
    uuid: str
    subnets: list[str] = []
    dhcp: str = ""
    """The UUID of the DHCP options for new ports."""


class SavedCopy(Struct, omit_defaults=True):
    """The state of a copy of a cloud that its databases do not show."""

    outside: Outside
    dormant_datapaths: list[str] = []
    homes: dict[str, str] | None = None
    """The host of each VM that has not started, by its port. In files of 26.3.10, only the port's binding tells."""
    dead_backends: list[tuple[str, str, int]] = []
    first_settings: dict[str, SavedGuest] = {}
    """The settings of each VM that has not started, as they were when the copy was made, by its port."""


class SavedLab(Struct, omit_defaults=True):
    format: str
    version: int
    machines: list[SavedMachine]
    now: Annotated[float, Meta(ge=0, le=LATEST_S)] = 0.0
    vms: list[SavedVm] = []
    copy: SavedCopy | None = None
    topology: dict[str, Any] | None = None
    """The contents of the topology file that describes this lab, if it began as one."""
    switches: list[SavedSwitch] = []
    routers: list[str] = []
    """The switches, and the names of the routers, that the lab has built."""
    clock_offset_s: Seconds = 0.0
    """The offset of the wall clock for hosts that are added later."""


class _Header(Struct):
    format: str = ""
    version: int = 0
    digest: str | None = None


def encode(lab: SavedLab) -> bytes:
    """Raises `Mistake` if the file would be too large to load."""
    contents = msgspec.json.decode(msgspec.json.encode(lab))
    contents = _with_floats(contents, msgspec.convert(contents, SavedLab, str_keys=True))
    contents["digest"] = _digest_of(contents)
    data = msgspec.json.format(msgspec.json.encode(contents), indent=1) + b"\n"
    _check_size(len(data))
    _check_count(lab)
    return data


def _digest_of(contents: dict[str, Any]) -> str:
    others = {key: value for key, value in contents.items() if key != "digest"}
    return sha256(json.dumps(others, sort_keys=True).encode()).hexdigest()


def _with_floats(value: Any, typed: object) -> Any:
    """A JSON value, with a float wherever its typed form has one. Other JSON tools write 0.0 as 0."""
    if isinstance(typed, float):
        return typed
    if isinstance(value, list) and isinstance(typed, list | tuple):
        return [_with_floats(item, typed_item) for item, typed_item in zip(value, typed)]
    if isinstance(value, dict) and isinstance(typed, dict):
        return {key: _with_floats(item, typed.get(key)) for key, item in value.items()}
    if isinstance(value, dict):
        return {key: _with_floats(item, getattr(typed, key, None)) for key, item in value.items()}
    return value


def _has_digest(contents: dict[str, Any], lab: SavedLab, digest: str) -> bool:
    # 26.3.11 wrote some times as integers, so the file's own spelling counts too.
    return digest == _digest_of(contents) or digest == _digest_of(_with_floats(contents, lab))


def _as_utf8(data: bytes | bytearray) -> bytes:
    """JSON without a byte order mark, in the only encoding that msgspec reads."""
    return text_of(data).encode()


def has_saved_lab(file: BinaryIO) -> bool:
    """Whether a file says that it is a saved lab, even if it is damaged. Other files are not read to their end."""
    beginning = file.read(4096)
    if not _BEGINNING.match(_as_utf8(beginning)):
        return False
    return _FORMAT_KEY.search(_as_utf8(beginning + file.read(MAX_BYTES))) is not None


def read(file: BinaryIO) -> SavedLab:
    """Read and `decode` an open file, unless it is too large."""
    if file.seekable():
        _check_size(file.seek(0, SEEK_END))
        file.seek(0)
    data = bytearray()
    try:
        while piece := file.read(1 << 20):
            data += piece
            _check_size(len(data))
        return decode(data)
    except MemoryError:
        raise Mistake("there is not enough memory for this saved lab") from None


def _check_size(size: int) -> None:
    if size > MAX_BYTES:
        raise Mistake(f"a saved lab has at most {MAX_BYTES >> 20:,} MB")


def _check_count(lab: SavedLab) -> None:
    if len(lab.machines) > MAX_MACHINES:
        raise Mistake(f"a saved lab has at most {MAX_MACHINES:,} hosts and machines, not {len(lab.machines):,}")


def decode(data: bytes | bytearray) -> SavedLab:
    """Raises `Mistake` if the data is not a saved lab that this release can read."""
    data = _as_utf8(data)
    try:
        header = msgspec.json.decode(data, type=_Header)
    except msgspec.DecodeError, UnicodeError, RecursionError:
        raise Mistake("this is not a saved lab, or it is cut off") from None
    if header.format != FORMAT:
        raise Mistake("this is not a saved lab")
    if header.version > VERSION:
        raise Mistake(
            f"this lab was saved in format {header.version} by a later release of pyovn; this one reads up to {VERSION}"
        )
    try:
        lab = msgspec.json.decode(data, type=SavedLab)
        is_whole = header.digest is None or _has_digest(msgspec.json.decode(data), lab, header.digest)
    except (msgspec.DecodeError, UnicodeError, RecursionError) as error:
        raise Mistake(f"the saved lab is damaged: {error}") from None
    _check_count(lab)
    if not is_whole:
        raise Mistake(
            "the saved lab is damaged: its contents have changed since it was saved; "
            'if you have edited it on purpose, remove its key "digest"'
        )
    return lab
