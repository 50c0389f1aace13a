"""The remote VTEPs of Ethernet VPNs, read from the kernel's FDB.

Logical flows see each VTEP as a port of the logical switch.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple
from uuid import NAMESPACE_URL, uuid5

from pyovn.controller.binding.local_datapaths import datapath_key
from pyovn.controller.evpn.neighbors import FLOOD, USES, Family, Neighbor
from pyovn.controller.evpn.switches import config_of, switch_of
from pyovn.controller.evpn.tunnels import TUNNELS
from pyovn.controller.facts import Fact
from pyovn.controller.lflow.numbers import Numbers, number_of, release_number
from pyovn.packet.udp import VXLAN_PORT
from pyovn.query import Engine, each, index, query
from pyovn.schemas.nb_settings import SwitchConfig

FIRST_KEY = 1 << 31
"""The bit that distinguishes a VTEP's port key from the keys of logical ports (`from_evpn_vtep` in ovn-sb(5))."""


class Vtep(NamedTuple):
    """A remote VTEP of a logical switch."""

    vni: int
    ip: str

    @property
    def version(self) -> int:
        """The IP version of the VTEP's address, 4 or 6."""
        return 6 if ":" in self.ip else 4


def learned_by(db: Engine, neighbor: Neighbor) -> Iterator[int]:
    """The VNIs of the switches that learn from this kernel neighbor entry."""
    for use in USES(db, (neighbor.family, neighbor.device)):
        if use.learns and neighbor.vni in (None, use.vni) and switch_of(db, use.vni):
            yield use.vni


def _by_vtep(db: Engine, ref: str) -> Iterator[tuple[Vtep, int]]:
    neighbor = db.get(Neighbor, ref)
    if neighbor and neighbor.family is Family.FDB:
        for vni in learned_by(db, neighbor):
            yield Vtep(vni, neighbor.ip), neighbor.port or VXLAN_PORT


UDP_PORTS = index((Neighbor, _by_vtep))
"""Maps each remote VTEP to its UDP ports."""


def _reachable(db: Engine, vtep: Vtep) -> Iterator[Vtep]:
    if any(TUNNELS(db, port) for port in UDP_PORTS(db, vtep)):
        yield vtep


REACHABLE = each((UDP_PORTS, _reachable))
"""The VTEPs for which there is a tunnel port."""


class PortKey(NamedTuple):
    """The fact that stores the logical port key of a VTEP, under the VTEP's `repr`."""

    number: int


class PortKeys:
    """Assigns port keys to VTEPs; queries read them as `PortKey` facts."""

    def __init__(self, db: Engine) -> None:
        self._db = db
        self._numbers: Numbers[Vtep] = Numbers()

    def follow(self) -> None:
        """Assign and release keys as VTEPs come and go."""
        gained, lost = self._db.take(REACHABLE)
        for vtep in sorted(gained):
            self._db.feed([Fact(PortKey, repr(vtep), None, PortKey(FIRST_KEY | number_of(self._numbers, vtep)))])
        for vtep in lost:
            number = self._numbers.of[vtep]
            self._db.feed([Fact(PortKey, repr(vtep), PortKey(FIRST_KEY | number), None)])
            release_number(self._numbers, number)


class Binding(NamedTuple):
    """A VTEP's port key, tunnel and datapath."""

    key: int
    ofport: int
    datapath_key: int
    age_s: int
    """The lifetime of addresses that are learned from packets. 0 means unlimited."""


@query
def binding_of(db: Engine, vtep: Vtep) -> Binding | None:
    """The binding of a VTEP. None until it has a port key."""
    switch = switch_of(db, vtep.vni)
    key = db.get(PortKey, repr(vtep))
    tunnels = [ofport for port in UDP_PORTS(db, vtep) for ofport in TUNNELS(db, port)]
    datapath = datapath_key(db, switch) if switch else None
    if key is None or datapath is None or not tunnels:
        return None
    age = SwitchConfig.fdb_age_threshold(config_of(db, vtep.vni))
    return Binding(key.number, tunnels[0], datapath, min(age, 0xFFFF))


def _by_vni(_: Engine, vtep: Vtep) -> Iterator[tuple[int, Vtep]]:
    yield vtep.vni, vtep


VTEPS = index((REACHABLE, _by_vni))
"""The VTEPs of each VNI, which get a copy of every broadcast."""


class MacAddress(NamedTuple):
    """A remote MAC address of a logical switch, behind one or several VTEPs."""

    vni: int
    mac: str


def _by_mac(db: Engine, ref: str) -> Iterator[tuple[MacAddress, Vtep]]:
    neighbor = db.get(Neighbor, ref)
    if neighbor and neighbor.family is Family.FDB and neighbor.mac != FLOOD:
        for vni in learned_by(db, neighbor):
            yield MacAddress(vni, neighbor.mac), Vtep(vni, neighbor.ip)


MACS = index((Neighbor, _by_mac))
"""Maps each remote MAC address to its VTEPs."""


@query
def binding_behind(db: Engine, address: MacAddress) -> Binding | None:
    """The binding of the first VTEP behind which the MAC address is reachable; None if there is none."""
    return next((binding for vtep in MACS(db, address) if (binding := binding_of(db, vtep))), None)


class IpAddress(NamedTuple):
    """A remote IP address of a logical switch, with its MAC address."""

    vni: int
    mac: str
    ip: str


def _ip_address(db: Engine, ref: str) -> Iterator[IpAddress]:
    neighbor = db.get(Neighbor, ref)
    if neighbor and neighbor.family is not Family.FDB:
        for vni in learned_by(db, neighbor):
            yield IpAddress(vni, neighbor.mac, neighbor.ip)


IPS = each((Neighbor, _ip_address))
"""The IP addresses behind VTEPs."""


def uuid_of(thing: Vtep | MacAddress | IpAddress | int) -> str:
    """A UUID for a VTEP, an address, or the broadcasts of a VNI.

    It is derived from the value, so it survives restarts.
    """
    return str(uuid5(NAMESPACE_URL, repr(thing)))
