"""An sFlow agent for one bridge: packet samples and interface counters in version 5 datagrams
(sflow.org/sflow_version_5.txt).

The other records are from sflow.org's "sFlow Tunnel Structures" and "sFlow OpenFlow Structures".
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from ipaddress import ip_address
from struct import pack
from typing import NamedTuple

from pyovn.core.machine import NEVER
from pyovn.openflow import ports as of
from pyovn.packet import slot
from pyovn.packet.flow import UDP, PacketFields, parse_flow
from pyovn.vswitch.datapath.actions import SflowSample, TunnelOutput
from pyovn.vswitch.effects import AgentAddress, Export
from pyovn.vswitch.model.port import BridgePort

VERSION = 5
MAX_SAMPLE_BYTES, MAX_DELAY_S = 1360, 1.0
"""A datagram is sent when its samples would exceed this size, or when the first of them has waited this long."""
MAX_HEADER = 1024
POLLED_AT_ONCE = 64
FIRST_SUB_AGENT = 1000

_FLOW_SAMPLE = 1
_COUNTER_SAMPLE = 2
_RAW_HEADER = 1
_SWITCH = 1001
_INTERFACE = 1
_OPENFLOW_PORT = 1004
_PORT_NAME = 1005
_TUNNEL_ENDS = {4: 1023, 6: 1025}
_TUNNEL_KEY = 1029
"""The formats of the records about an egress tunnel. The format after each is for an ingress tunnel."""
_ETHERNET = 1
_ETHERNET_CSMACD = 6
_FCS_BYTES = 4
_GRE = 47
_PHYSICAL_ENTITY = 2 << 24
_DISCARDED, _SEVERAL = 1 << 30 | 256, 2 << 30
"""Values of a sample's output. A number of ports is added to the latter."""
_UNKNOWN = 0xFFFFFFFF
_FULL_DUPLEX = 1


class Settings(NamedTuple):
    """A row of `sFlow`; a target is (address, port)."""

    targets: tuple[tuple[str, int], ...]
    agent: str
    sampling: int
    polling_s: int
    """The interval of counter samples; 0 for none."""
    header: int


class Agent:
    """The agent of one bridge.

    `number` tells the bridges of a host apart. `lost` is the datapath's count of lost upcalls.
    """

    def __init__(self, settings: Settings, number: int, now: float, lost: int) -> None:
        self.settings = settings
        self.number = number
        self._began = now
        self._lost_before = lost
        self._samples: list[bytes] = []
        self._send_at = NEVER
        self._poll_at = now + 1 if settings.polling_s else NEVER
        self._unpolled: list[BridgePort] = []
        self._datagrams = self._packets = 0
        self._polls: Counter[int] = Counter()
        """The number of counter samples for each ifindex."""

    def due(self) -> float:
        return 0.0 if self._unpolled else min(self._send_at, self._poll_at)

    def needs_counters(self, now: float) -> bool:
        """Whether `tick` is about to read the ports' counters."""
        return now >= self._poll_at

    def count(self, sample: SflowSample, flow: PacketFields, frame: bytes, now: float, lost: int) -> list[Export]:
        """Report a sampled frame, whose tunnel metadata is in `flow`. Returns the datagrams to send now."""
        self._packets += 1
        header = frame[: self.settings.header]
        tag = parse_flow(frame)[slot.VLAN_TCI]
        rate = self.settings.sampling
        out_tag = tag if sample.out_tag is None else sample.out_tag
        records = [
            _record(_RAW_HEADER, _words(_ETHERNET, len(frame) + _FCS_BYTES, _FCS_BYTES) + _opaque(header)),
            _record(_SWITCH, _words(tag & 0xFFF, tag >> 13, out_tag & 0xFFF, out_tag >> 13)),
            *_tunnels(sample, flow),
        ]
        came_by = 0 if sample.in_port is None else sample.in_port.ifindex
        drops = lost - self._lost_before
        start = _words(
            self._packets, _PHYSICAL_ENTITY | self.number, rate, self._packets * rate, drops, came_by, output_of(sample)
        )
        return self._add(_record(_FLOW_SAMPLE, start + _list(records)), now)

    def tick(self, ports: Iterable[BridgePort], datapath_id: int, now: float) -> list[Export]:
        """Report the counters of some ports if that is due. Returns the datagrams to send now."""
        if now >= self._poll_at:
            self._poll_at = now + self.settings.polling_s
            self._unpolled = [port for port in ports if port.ifindex]
            self._polls = Counter({port.ifindex: self._polls[port.ifindex] for port in self._unpolled})
        sent: list[Export] = []
        some = self._unpolled[:POLLED_AT_ONCE]
        self._unpolled = self._unpolled[POLLED_AT_ONCE:]
        for port in some:
            self._polls[port.ifindex] += 1
            sent += self._add(
                _record(
                    _COUNTER_SAMPLE, _words(self._polls[port.ifindex], port.ifindex) + _counters(port, datapath_id)
                ),
                now,
            )
        return sent + self.flush(now) if now >= self._send_at else sent

    def _add(self, sample: bytes, now: float) -> list[Export]:
        sent = self.flush(now) if sum(map(len, self._samples)) + len(sample) > MAX_SAMPLE_BYTES else []
        self._samples.append(sample)
        self._send_at = min(self._send_at, now + MAX_DELAY_S)
        return sent

    def flush(self, now: float) -> list[Export]:
        """The datagrams with the waiting samples, without the part that `datagram_start` gives."""
        if not self._samples:
            return []
        self._datagrams += 1
        rest = _words(self.number - FIRST_SUB_AGENT, self._datagrams, int(1000 * (now - self._began))) + _list(
            self._samples
        )
        self._samples = []
        self._send_at = NEVER
        agent = AgentAddress(self.settings.agent, self.settings.targets[0][0])
        return [Export(address, port, rest, agent) for address, port in self.settings.targets]


def datagram_start(agent: str) -> bytes:
    """The version and the agent's IP address, which only the host can find."""
    address = ip_address(agent)
    return _words(VERSION, 1 if address.version == 4 else 2) + address.packed


def _words(*numbers: int) -> bytes:
    return pack(f">{len(numbers)}I", *(number & 0xFFFFFFFF for number in numbers))


def _opaque(data: bytes) -> bytes:
    return _words(len(data)) + data + bytes(-len(data) % 4)


def _record(kind: int, body: bytes) -> bytes:
    return _words(kind) + _opaque(body)


def _list(items: list[bytes]) -> bytes:
    return _words(len(items)) + b"".join(items)


def output_of(sample: SflowSample) -> int:
    """The output interface. It is 0, for unknown, if the packet recirculates first."""
    if not sample.is_final:
        return 0
    if not sample.outputs:
        return _DISCARDED
    ifindex = sample.outputs[0].port.ifindex
    return ifindex if ifindex and len(sample.outputs) == 1 else _SEVERAL | len(sample.outputs)


def _tunnels(sample: SflowSample, flow: PacketFields) -> Iterator[bytes]:
    if sample.in_port is not None and sample.in_port.tunnel is not None:
        if flow[slot.TUN_DST]:
            ends = 4, flow[slot.TUN_SRC], flow[slot.TUN_DST]
        else:
            ends = 6, flow[slot.TUN_IPV6_SRC], flow[slot.TUN_IPV6_DST]
        yield from _tunnel(sample.in_port, ends, flow[slot.TUN_ID], is_ingress=True)
    if len(sample.outputs) == 1 and isinstance(output := sample.outputs[0], TunnelOutput):
        yield from _tunnel(output.port, (output.family, output.local, output.remote), output.key, is_ingress=False)


def _tunnel(port: BridgePort, ends: tuple[int, int, int], key: int, *, is_ingress: bool) -> Iterator[bytes]:
    """The records of a tunnel's outer headers. `ends` are their IP version, source and destination."""
    version, source, destination = ends
    size = 4 if version == 4 else 16
    udp_port = 0 if port.tunnel is None else port.tunnel.port
    addresses = source.to_bytes(size) + destination.to_bytes(size)
    yield _record(
        _TUNNEL_ENDS[version] + is_ingress, _words(0, UDP if udp_port else _GRE) + addresses + _words(0, udp_port, 0, 0)
    )
    yield _record(_TUNNEL_KEY + is_ingress, _words(key))


def _counters(port: BridgePort, datapath_id: int) -> bytes:
    """Multicast and broadcast packets count as unicast, because the switch does not tell them apart."""
    speed = 1000 * port.modes.current_speed_kbps
    direction = _FULL_DUPLEX if speed else 0
    status = port.admin_up | port.up << 1
    interface = _words(port.ifindex, _ETHERNET_CSMACD) + pack(">Q", speed) + _words(direction, status)
    interface += pack(">Q", port.rx_bytes) + _words(
        port.rx_packets, _UNKNOWN, _UNKNOWN, port.all_rx_dropped, port.all_rx_errors, _UNKNOWN
    )
    interface += pack(">Q", port.tx_bytes) + _words(port.tx_packets, _UNKNOWN, _UNKNOWN, port.tx_dropped, _UNKNOWN, 0)
    openflow = pack(">Q", datapath_id) + _words(of.to_wide(port.number))
    return _list(
        [
            _record(_INTERFACE, interface),
            _record(_OPENFLOW_PORT, openflow),
            _record(_PORT_NAME, _opaque(port.name.encode())),
        ]
    )
