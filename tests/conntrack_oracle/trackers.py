"""The connection trackers under comparison. Each sits between an inside network, which has two links, and an outside
network.

Each tracker forwards all packets, including invalid ones, and writes the low five bits of `ct_state` into them.
"""

from __future__ import annotations

import json
import os
import socket
import struct
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing

from pyovn.ebpf.language import Atomic
from pyovn.packet.flow import ICMP, ICMPV6
from pyovn.runtime.linux import ingress_programs
from pyovn.runtime.linux.bpf_loader import SharedArray
from pyovn.runtime.linux.netlink import Netlink, Reply, attribute, attributes
from pyovn.vswitch.conntrack import entry
from pyovn.vswitch.conntrack.key import Key
from pyovn.vswitch.datapath import interface
from pyovn.vswitch.datapath.ebpf.connections import SLOT_SIZE, unpack
from pyovn.vswitch.datapath.ebpf.kernel import UPCALL_TAP_NAME
from pyovn.vswitch.datapath.ebpf.program.connections import BUSY, CONNECTIONS, SECOND, STAGE, USED, Connection
from pyovn.vswitch.datapath.interface import Status
from pyovn.vswitch.datapath.module import conntrack as ctnetlink
from pyovn.vswitch.datapath.python.provider import describe
from tests.conntrack_oracle.packets import NETWORK, Parsed, parsed
from tests.conntrack_oracle.scripts import BACKEND, GATEWAY, REMOTES, VIPS, Script
from tests.integration import traffic
from tests.integration.conversations import raw_socket
from tests.integration.two_switches import ip
from tests.integration.veths import Veths
from tests.vswitch.board import make_board
from tests.waiting import eventually

PORTS = "in0", "in1", "out"
MAC = "02:00:00:00:00:01"
ADDRESS = {"ip": "10.0.0.{}".format, "ipv6": "fd00::{:x}".format}
LOSS_S = 3.0
"""The time after which a packet counts as dropped. A correct tracker drops no packet of any script."""
_STATE = 0x1F
_SLOTS = 256

Arrival = tuple[int, Parsed] | None
"""A forwarded packet's `ct_state` and contents; None if it was dropped."""


def flows(*, is_module: bool = False) -> Iterator[str]:
    """The OpenFlow flows of the switches under test.

    The first byte of the Ethernet source selects how a packet passes `ct`: once, twice as in OVN's ACLs, three times,
    or first with another source address.
    """
    for kind, address in ADDRESS.items():
        field, bracketed = ("nw_dst", "{}") if kind == "ip" else ("ipv6_dst", "[{}]")
        rules = {
            f"priority=2,in_port={port},{field}={address(vip)}": f"dst={bracketed.format(address(BACKEND))}"
            for vip in VIPS
            for port in (1, 2)
        }
        rules |= {
            f"priority=2,in_port={port},{field}={address(each)}": f"src={bracketed.format(address(GATEWAY))}"
            for each in REMOTES
            for port in (1, 2)
        }
        for match, nat in (*rules.items(), ("priority=1", "src")):
            yield (
                f"table=1,{kind},{match},dl_src=04:00:00:00:00:00 actions=ct(commit,zone=1,nat({nat})),"
                "ct(zone=1,nat,table=2)"
            )
            yield (
                f"table=1,{kind},{match},dl_src=00:00:00:00:00:00/04:00:00:00:00:00 "
                f"actions=ct(commit,zone=1,nat({nat}),table=2)"
            )
        yield f"{kind},dl_src=00:00:00:00:00:00 actions=resubmit(,1)"
        yield f"{kind},dl_src=02:00:00:00:00:00 actions=ct(zone=1,table=1)"
        yield f"{kind},dl_src=04:00:00:00:00:00 actions=ct(zone=1,nat,table=1)"
        # Skip later passes for invalid segments: Linux could accept one the second time, because the first pass
        # recorded it.
        for first in ("02", "04"):
            yield f"table=1,priority=3,{kind},dl_src={first}:00:00:00:00:00,ct_state=+trk+inv actions=resubmit(,2)"
        bit = "NXM_OF_IP_SRC[20]" if kind == "ip" else "NXM_NX_IPV6_SRC[20]"
        yield f"{kind},dl_src=06:00:00:00:00:00 actions=load:1->{bit},ct(zone=1,table=3)"
        # Add `ct_clear` for the kernel module, which would otherwise keep the state of the first pass.
        yield f"table=3,{kind} actions={'ct_clear,' * is_module}load:0->{bit},mod_dl_src:00:00:00:00:00:00,resubmit(,1)"
    for port, target in ((1, 3), (2, 3), (3, 1)):
        yield f"table=2,in_port={port} actions=move:NXM_NX_CT_STATE[0..7]->NXM_OF_ETH_SRC[0..7],output:{target}"


class Tracker:
    """The base class of the trackers under comparison. Subclasses implement the access to one implementation."""

    name: str
    _pipeline = 0

    def begin(self, script: Script) -> None:
        """Delete all connections, and select the script's pipeline."""
        self._pipeline = script.pipeline

    def forward(self, is_from_outside: bool, packets: list[bytes]) -> Arrival:
        """Send a packet, or its fragments alternately over both links, and return the forwarded packet with its
        `ct_state`.
        """
        head = bytes.fromhex(MAC.replace(":", "")) + bytes((2 * self._pipeline, 0, 0, 0, 0, 0))
        kind = b"\x08\x00" if packets[0][0] >> 4 == 4 else b"\x86\xdd"
        sent = [
            ("out" if is_from_outside else PORTS[number % 2], head + kind + each) for number, each in enumerate(packets)
        ]
        frames = []
        for frame in self._exchange(sent, "in0" if is_from_outside else "out"):
            frames.append(frame)
            if (whole := parsed([each[14:] for each in frames])) is not None:
                return self._state_of(frames[0]) & _STATE, whole
        return None

    def _exchange(self, frames: list[tuple[str, bytes]], port: str) -> Iterator[bytes]:
        raise NotImplementedError

    def _state_of(self, frame: bytes) -> int:
        return frame[11]

    def connections(self) -> list[interface.Connection]:
        """The connections that have not expired."""
        raise NotImplementedError

    def pause(self, seconds: int) -> None:
        """Simulate a pause, by moving every connection's expiry this many seconds closer."""
        raise NotImplementedError


class PythonDatapath(Tracker):
    """The Python datapath, in a switch in this process whose clock does not advance."""

    name = "Python"

    def __init__(self) -> None:
        self._board = make_board(*PORTS)
        self._board.add(*flows())
        self._tracker = self._board.switch.userspace.conntrack

    def begin(self, script: Script) -> None:
        super().begin(script)
        entry.flush(self._tracker, lambda each: True)

    def _exchange(self, frames: list[tuple[str, bytes]], port: str) -> Iterator[bytes]:
        return iter([frame for sent in frames for name, frame in self._board.send(*sent) if name == port])

    def connections(self) -> list[interface.Connection]:
        return [
            describe(each, self._board.now)
            for each in entry.connections(self._tracker)
            if each.expires > self._board.now
        ]

    def pause(self, seconds: int) -> None:
        for each in entry.connections(self._tracker):
            each.expires -= seconds


class _Host(Tracker):
    """A tracker in a network namespace. The peer ends of its links are in a second namespace."""

    def __init__(self, lab: Veths, host: str, opened: ExitStack) -> None:
        lab.namespace(host)
        lab.namespace(peers := f"{host}-peers")
        for name in (host, peers):
            lab.run("sysctl", "-qw", "net.ipv6.conf.default.addr_gen_mode=1", host=name)
        ip(
            lab,
            host,
            *(
                f"link add {port} address {MAC} up type veth peer name {port} netns {lab.name}-{peers}"
                for port in PORTS
            ),
        )
        ip(lab, peers, *(f"link set {port} up" for port in PORTS))
        eventually(
            lambda: all(lab.run("ip", "link", host=name).count("state UP") == len(PORTS) for name in (host, peers))
        )
        with traffic.inside(f"{lab.name}-{peers}"):
            self._sockets = {port: opened.enter_context(raw_socket(port)) for port in PORTS}
        for each in self._sockets.values():
            each.settimeout(LOSS_S)

    def _exchange(self, frames: list[tuple[str, bytes]], port: str) -> Iterator[bytes]:
        for name, frame in frames:
            self._sockets[name].send(frame)
        while True:
            try:
                frame = self._sockets[port].recv(2000)
            except TimeoutError:
                return
            # Skip multicast frames, such as the router's own group membership reports.
            if not frame[0] & 1:
                yield frame


class _LinuxTable(_Host):
    """Reads the connections of a namespace through ctnetlink.

    It looks up the tuple of each sent packet, because a dump would walk the table of the whole machine.
    """

    _NEW = 0x100
    _GET = 0x101
    _DELETE = 0x102
    _NESTED = 0x8000

    def _open_table(self, namespace: str, zone: int, opened: ExitStack) -> None:
        self._zone, self._keys = zone, set[Key]()
        with traffic.inside(namespace):
            self._netfilter = opened.enter_context(closing(Netlink(12)))

    def begin(self, script: Script) -> None:
        super().begin(script)
        while self._keys:
            self._request(self._DELETE, self._keys.pop())

    def forward(self, is_from_outside: bool, packets: list[bytes]) -> Arrival:
        family, protocol, src, dst, sport, dport = parsed(packets).ends
        # Look up ICMP by the type of an echo request, because only a request begins a connection.
        dport = {ICMP: 8, ICMPV6: 128}.get(protocol, dport)
        self._keys.add(Key(self._zone, family, protocol, NETWORK[family] + src, NETWORK[family] + dst, sport, dport))
        return super().forward(is_from_outside, packets)

    def connections(self) -> list[interface.Connection]:
        found = (
            ctnetlink._connection(dict(attributes(each.body[4:])))
            for key in self._keys
            for each in self._request(self._GET, key)
        )
        by_key = {each.original: each for each in found}
        self._keys = set(by_key)
        return list(by_key.values())

    def _request(self, command: int, key: Key, more: bytes = b"") -> list[Reply]:
        zone = attribute(ctnetlink._ZONE, key.zone.to_bytes(2))
        original = attribute(ctnetlink._TUPLE_ORIG | self._NESTED, ctnetlink._tuple(key))
        try:
            replies = self._netfilter.request(command, ctnetlink._head(key.family) + original + zone + more)
        except FileNotFoundError:
            return []
        return [each for each in replies if each.kind == self._NEW]

    def pause(self, seconds: int) -> None:
        for each in self.connections():
            if each.timeout_s > seconds:
                self._request(
                    self._NEW,
                    each.original,
                    attribute(ctnetlink._TIMEOUT, int(each.timeout_s + 1 - seconds).to_bytes(4)),
                )
            else:
                self._request(self._DELETE, each.original)


class Router(_LinuxTable):
    """A Linux router with nftables. It reports `ct_state` in each packet's DSCP field."""

    name = "nftables"
    _LIBERAL = 8

    def __init__(self, lab: Veths, host: str, opened: ExitStack) -> None:
        super().__init__(lab, host, opened)
        self._open_table(f"{lab.name}-{host}", 0, opened)
        settings = (
            "ipv4.ip_forward=1",
            "ipv6.conf.all.forwarding=1",
            *(f"ipv4.conf.{each}.rp_filter=0" for each in ("all", *PORTS)),
        )
        lab.run("sysctl", "-qw", *(f"net.{each}" for each in settings), host=host)
        for family, hop in ((4, "169.254.0.1"), (6, "fe80::1")):
            for table, (sources, target) in enumerate(((PORTS[:2], "out"), (PORTS[2:], "in0")), 1):
                route = f"-{family} route add default via {hop} dev {target} onlink table {table}"
                rules = (f"-{family} rule add iif {source} table {table}" for source in sources)
                ip(lab, host, f"neigh add {hop} lladdr 02:00:00:00:00:02 dev {target}", route, *rules)
        for kind, address in zip(("ip", "ip6"), ADDRESS.values()):
            vips, remotes = (", ".join(map(address, each)) for each in (VIPS, REMOTES))
            states = {"invalid": 16, "new": 1, "established": 2, "related": 4}
            marks = [f"ct state {state} {kind} dscp set {bits}" for state, bits in states.items()]
            marks += [
                f"ct state {state} ct direction reply {kind} dscp set {states[state] | 8}"
                for state in ("established", "related")
            ]
            rules = f"""table {kind} oracle {{
                chain show {{ type filter hook forward priority 0; {"; ".join(marks)}; }}
                chain before {{ type nat hook prerouting priority -100;
                    iifname != out {kind} daddr {{ {vips} }} dnat to {address(BACKEND)}; }}
                chain after {{ type nat hook postrouting priority 100;
                    oifname out {kind} daddr {{ {remotes} }} snat to {address(GATEWAY)}; }}
            }}"""
            lab.run("nft", rules, host=host)

    def _exchange(self, frames: list[tuple[str, bytes]], port: str) -> Iterator[bytes]:
        return super()._exchange([(name, frame[:6] + b"\2" * 6 + frame[12:]) for name, frame in frames], port)

    def _state_of(self, frame: bytes) -> int:
        return frame[15] >> 2 if frame[14] >> 4 == 4 else int.from_bytes(frame[14:16]) >> 6

    def connections(self) -> list[interface.Connection]:
        """The connections.

        As a side effect, turn off the TCP window check of established connections, as the openvswitch module does after
        each packet.
        """
        found = super().connections()
        flags = b"".join(attribute(direction, struct.pack("BB", self._LIBERAL, self._LIBERAL)) for direction in (4, 5))
        liberal = attribute(
            ctnetlink._PROTOINFO | self._NESTED, attribute(ctnetlink._PROTOINFO_TCP | self._NESTED, flags)
        )
        for each in found:
            if each.status & Status.ASSURED and "ESTABLISHED" in each.tcp_states:
                self._request(self._NEW, each.original, liberal)
        return found


class _Switch(_Host):
    """A tracker in a real `ovs-vswitchd` process, with the datapath provider `name`."""

    def __init__(self, lab: Veths, host: str, opened: ExitStack) -> None:
        super().__init__(lab, host, opened)
        lab.start(host)
        ports = (
            f"-- add-port br0 {port} -- set interface {port} ofport_request={number}"
            for number, port in enumerate(PORTS, 1)
        )
        provider = f"set open_vswitch . other_config:datapath-provider={self.name.lower()}"
        lab.vsctl(host, *f"{provider} -- add-br br0 -- set-fail-mode br0 secure {' '.join(ports)}".split())
        (path := lab.folder / host / "flows").write_text("\n".join(flows(is_module=self.name == "module")))
        lab.program("ovs_ofctl", "-O", "OpenFlow15", "--bundle", "add-flows", "br0", str(path), host=host)
        self._control = opened.enter_context(socket.socket(socket.AF_UNIX))
        self._control.connect(str(lab.folder / host / "ovs-vswitchd.ctl"))
        self.provider = self._command("dpif/show-provider")
        self.is_there = self.name in self.provider.partition("(")[0]

    def _command(self, name: str, *words: str) -> str:
        self._control.sendall(json.dumps({"method": name, "params": words, "id": 0}).encode())
        reply = json.loads(self._control.recv(10_000))
        assert reply.get("error") is None, reply
        return reply["result"]


class Module(_Switch, _LinuxTable):
    """ovs-vswitchd on the openvswitch kernel module."""

    name = "module"

    def __init__(self, lab: Veths, host: str, opened: ExitStack) -> None:
        super().__init__(lab, host, opened)
        self._open_table(f"{lab.name}-{host}", 1, opened)


class EbpfDatapath(_Switch):
    """ovs-vswitchd on the eBPF datapath. Its connections are read and aged directly in the kernel's maps."""

    name = "eBPF"

    def __init__(self, lab: Veths, host: str, opened: ExitStack) -> None:
        super().__init__(lab, host, opened)
        self._command("dpctl/ct-set-maxconns", str(_SLOTS))
        with traffic.inside(f"{lab.name}-{host}"):
            maps = ingress_programs.maps_at(socket.if_nametoindex(UPCALL_TAP_NAME)) if self.is_there else {}
        for name, found in maps.items():
            if name.endswith(CONNECTIONS.name):
                self._slots = SharedArray(found, Connection)
            elif name.endswith(USED.name):
                self._used = SharedArray(found, Atomic)[0]
            os.close(found.descriptor)

    def begin(self, script: Script) -> None:
        super().begin(script)
        # Expire all connections. Flush them only if the table is half full, because expired connections count until a
        # sweep finds them.
        self.pause(10**6)
        if self._used.value > _SLOTS // 2:
            self._command("dpctl/flush-conntrack")

    def connections(self) -> list[interface.Connection]:
        now = time.monotonic()
        return [describe(each, now) for each in unpack(self._slots.memory[: _SLOTS * SLOT_SIZE], now)]

    def pause(self, seconds: int) -> None:
        words = self._slots.words
        stride = SLOT_SIZE // 8
        for at in range(0, _SLOTS * stride, stride):
            if 0 < (state := words[at]) < BUSY:
                words[at] = max(state - seconds * SECOND, state & STAGE)
