"""Asks the kernel for further information about devices and tunnels: driver, speed, error counters, output device."""

from __future__ import annotations

import array
import errno
import fcntl
import os
import socket
import struct
from collections.abc import Callable
from functools import partial
from ipaddress import IPv4Address, IPv6Address
from itertools import filterfalse, islice

from pyovn.core.coverage import counter
from pyovn.runtime.io.worker import Chore, Worker, in_worker
from pyovn.runtime.linux.links import IFLA_STATS64
from pyovn.runtime.linux.netdev import NetdevError, name_field, owner_in, read_attributes, read_link
from pyovn.runtime.linux.netlink import Netlink, attribute, attributes
from pyovn.vswitch.datapath.interface import Datapath
from pyovn.vswitch.datapath.module.datapath import ModuleDatapath
from pyovn.vswitch.datapath.module.provider import NAME as MODULE
from pyovn.vswitch.effects import Examined, HostExamined
from pyovn.vswitch.host.host_statistics import host_statistics
from pyovn.vswitch.model.ofproto import IngressPort
from pyovn.vswitch.model.port import BridgePort, Kind, LinkModes
from pyovn.vswitch.switch import Switch

ETHTOOL_REQUESTS = counter("netdev_get_ethtool")
STATISTICS_READ = counter("netdev_get_stats")

_GET_ROUTE = 26
_RTA_DST = 1
_RTA_OIF = 4
_SIOCETHTOOL = 0x8946
_GET_SETTINGS = 0x01
_GET_DRIVER = 0x03
_UNKNOWN_SPEED = (0, 0xFFFF, 0xFFFFFFFF)
_DUPLEX = {0: "half", 1: "full"}

_RATES = (
    (10, 0),
    (10, 1),
    (100, 0),
    (100, 1),
    (1000, 0),
    (1000, 1),
    (10_000, 1),
    (40_000, 1),
    (100_000, 1),
    (1_000_000, 1),
)
"""The speed in Mbit/s and the duplex mode that each of the first bits of OpenFlow's port features stands for."""
_OTHER, _COPPER, _FIBER, _AUTO_NEG, _PAUSE, _PAUSE_ASYM = (1 << bit for bit in range(10, 16))
_CONNECTORS = {0: _COPPER, 3: _FIBER}
_FEATURES = {
    **{1 << bit: 1 << bit for bit in range(5)}, 1 << 5: 1 << 5 | 1 << 17, 1 << 6: 1 << 12 | 7 << 18, 1 << 7: 15 << 23,
    _COPPER: 1 << 7, _FIBER: 1 << 10, _AUTO_NEG: 1 << 6, _PAUSE: 1 << 13, _PAUSE_ASYM: 1 << 14,
}  # fmt: skip
"""For each OpenFlow port feature, the corresponding bits of ethtool's link modes."""

_COUNTERS = {
    "rx_errors": 4,
    "tx_errors": 5,
    "rx_multicast_packets": 8,
    "collisions": 9,
    "rx_over_err": 11,
    "rx_crc_err": 12,
    "rx_frame_err": 13,
    "rx_missed_errors": 15,
}
"""The position in struct rtnl_link_stats64 of each statistic that ovs-vswitchd does not count itself."""


INTERVAL_S, IN_A_ROUND, AT_ONCE = 5.0, 50, 10
"""The polling of device status: the seconds between rounds, the number of known ports that a round queries again, and
the number of queries in one call to the worker.
"""


class Survey:
    """Polls the status of devices and tunnels through the worker, and reports it to the `Switch`."""

    def __init__(self, switch: Switch, worker: Worker) -> None:
        self._switch = switch
        self._now = worker.loop.now
        self._examiner = Examiner()
        self._left: list[str] = []
        self._rotation: dict[IngressPort, None] = {}
        """The ports that have been queried, least recently queried first."""
        self._round_at = 0.0
        self._polling = Chore(worker, self._poll)

    def start(self) -> None:
        self._polling.request()

    async def examine(self, name: str, kind: Kind, datapath: Datapath) -> Examined | None:
        """Query one device of a datapath now."""
        return await in_worker(self._examiner.device, name, kind, _master_of(datapath))

    async def _poll(self) -> None:
        if self._now() >= self._round_at:
            self._round_at = self._now() + INTERVAL_S
            self._begin_round()
            if self._switch.applied.host_statistics is not None:
                statistics = await in_worker(host_statistics)
                self._switch.receive(None, HostExamined(statistics), self._now())
        ports = self._switch.ofproto.ingress_ports
        queries = {
            ports[name]: query
            for name in self._left[-AT_ONCE:]
            if name in ports and (query := self._query(ports[name].port))
        }
        del self._left[-AT_ONCE:]
        self._polling.request(0.0 if self._left else self._round_at)
        answers = await in_worker(lambda: [query() for query in queries.values()])
        for ingress, examined in zip(queries, answers):
            if examined is not None and ports.get(ingress.port.name) is ingress:
                self._switch.receive(ingress.port.name, examined, self._now())

    def _query(self, port: BridgePort) -> Callable[[], Examined | None] | None:
        if port.tunnel is not None and port.tunnel.remote:
            return partial(self._examiner.tunnel, port.tunnel.remote, port.tunnel.family)
        if port.name in self._switch.ofproto.by_device:
            return partial(self._examiner.device, port.name, port.kind, _master_of(self._switch.ofproto.datapath))
        return None

    def _begin_round(self) -> None:
        every = dict.fromkeys(self._switch.ofproto.ingress_ports.values())
        known = dict.fromkeys(filter(every.__contains__, self._rotation))
        due = [*islice(known, IN_A_ROUND), *filterfalse(known.__contains__, every)]
        self._rotation = dict.fromkeys((*islice(known, IN_A_ROUND, None), *due))
        self._left[:0] = [ingress.port.name for ingress in due]

    def close(self) -> None:
        self._examiner.close()


def _master_of(datapath: Datapath) -> str:
    return MODULE if isinstance(datapath, ModuleDatapath) else ""


class Examiner:
    """Queries the kernel for one device or tunnel."""

    def __init__(self) -> None:
        self._netlink = Netlink()

    def device(self, name: str, kind: Kind, datapath: str = "") -> Examined | None:
        """Information about a device; None if it does not exist.

        `datapath` names the master device that all ports are expected to have, if any.
        """
        try:
            attrs = read_attributes(self._netlink, name)
            owner = owner_in(attrs) if kind is Kind.SYSTEM else ""
        except OSError:
            return None
        STATISTICS_READ.count += 1
        counted = attrs.get(IFLA_STATS64, b"")
        counters = {
            key: struct.unpack_from("=Q", counted, 8 * at)[0]
            for key, at in _COUNTERS.items()
            if len(counted) >= 8 * at + 8
        }
        speed, duplex, modes = _link(name)
        error = f"network device {name} is part of {owner}, too" if owner not in ("", datapath) else ""
        return Examined(_driver(name), speed, duplex, counters, error, modes)

    def tunnel(self, remote: int, family: int) -> Examined:
        """The output device for datagrams to an address; an error if there is no route."""
        address = IPv4Address(remote) if family == 4 else IPv6Address(remote)
        domain, bits = (socket.AF_INET, 32) if family == 4 else (socket.AF_INET6, 128)
        question = struct.pack("=BBBBBBBBI", domain, bits, 0, 0, 0, 0, 0, 0, 0) + attribute(_RTA_DST, address.packed)
        try:
            (answer,) = self._netlink.request(_GET_ROUTE, question)
            name = socket.if_indextoname(struct.unpack("=I", dict(attributes(answer.body[12:]))[_RTA_OIF])[0])
            link = read_link(name)
        except NetdevError as error:
            return Examined(error=f"could not read network device {name} ({error})")
        except (OSError, KeyError) as error:
            reason = os.strerror(getattr(error, "errno", None) or errno.ENETUNREACH)
            return Examined(error=f"there is no route to remote_ip {address} ({reason})")
        carrier = "up" if link is not None and link.running else "down"
        return Examined({"tunnel_egress_iface": name, "tunnel_egress_iface_carrier": carrier})

    def close(self) -> None:
        self._netlink.close()


def _driver(name: str) -> dict[str, str]:
    answer = _ethtool(name, _GET_DRIVER, 196)
    if not answer:
        return {}
    parts = {"driver_name": 4, "driver_version": 36, "firmware_version": 68}
    return {key: answer[at : at + 32].partition(b"\0")[0].decode(errors="replace") for key, at in parts.items()}


def _link(name: str) -> tuple[int | None, str | None, LinkModes]:
    """The speed in bit/s, the duplex mode ("half" or "full"), and the OpenFlow link modes. Unknown values are None."""
    answer = _ethtool(name, _GET_SETTINGS, 44)
    if not answer:
        return None, None, LinkModes()
    supported, advertised, low, duplex, connector, negotiates, high, peer = struct.unpack_from(
        "=4xIIHBB2xB9xH2xI", answer
    )
    mbps = 0 if (high << 16 | low) in _UNKNOWN_SPEED else high << 16 | low
    current = 1 << _RATES.index((mbps, duplex)) if (mbps, duplex) in _RATES else _OTHER * bool(mbps)
    current |= _CONNECTORS.get(connector, 0) | _AUTO_NEG * bool(negotiates)
    fastest = max((rate for bit, (rate, _) in enumerate(_RATES) if _features(supported) >> bit & 1), default=0)
    speeds = (min(1000 * each, 0xFFFFFFFF) for each in (mbps, fastest and max(fastest, mbps)))
    return (
        mbps * 1_000_000 or None,
        _DUPLEX.get(duplex),
        LinkModes(current, *map(_features, (advertised, supported, peer)), *speeds),
    )


def _features(modes: int) -> int:
    return sum(feature for feature, bits in _FEATURES.items() if modes & bits)


def _ethtool(name: str, command: int, size: int) -> bytes:
    """The answer to an ethtool request, empty if the driver does not support it."""
    ETHTOOL_REQUESTS.count += 1
    memory = array.array("B", struct.pack("=I", command) + bytes(size - 4))
    try:
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
            fcntl.ioctl(sock.fileno(), _SIOCETHTOOL, struct.pack("16sP16x", name_field(name), memory.buffer_info()[0]))
    except OSError, NetdevError:
        return b""
    return memory.tobytes()
