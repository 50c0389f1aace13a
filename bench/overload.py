"""Measure a quiet VM's DHCP, DNS, ARP and new connections while another VM overloads the slow path of their host. It
needs root.

    sudo .venv/bin/python bench/overload.py [--only NAME ...] [--seconds S] [--rate PACKETS]

The network has two hosts with real daemons and BFD between them, a router whose gateway is the first host, security
groups, and an external machine. Everything runs in network namespaces that are removed when this program exits. For
each overload, the program prints the share of the quiet VM's requests that were answered within 100 ms, the number of
BFD state changes, and the time that `ovn-nbctl --wait=hv sync` takes meanwhile. Halfway through, it adds a drop rule,
and prints for how long traffic still passes. The conntrack table is made large enough for the flood.

`--only conntrack` prints the CPU time of ovs-vswitchd's longest event loop iteration while it counts, lists and flushes
1,000,000 connections. If `PYOVN_REFERENCE` names the directory of upstream's programs, they are measured too, with
their userspace datapath.
"""

from __future__ import annotations

import argparse
import itertools
import os
import re
import signal
import socket
import struct
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import cache, partial
from pathlib import Path
from tempfile import TemporaryDirectory

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))

from startup import find_program
from support.forwarding.peers import put_first
from turns import longest_in

from pyovn.controller.pinctrl.dhcp4 import COOKIE
from pyovn.controller.pinctrl.frame import ARP, IPV4, UDP, ethernet, ipv4
from pyovn.runtime.linux.socket_filter import IF_EQUAL, LOAD_HALF, RETURN, attach_filter
from tests.integration.needs import SYSTEM_PATH, missing
from tests.integration.network import Network, network
from tests.integration.traffic import Going, inside, listening, working

CONNECTIONS = 1_000_000
DEADLINE_S = 0.1
INTERVAL_S = 0.025
WARM_UP_S = 1.0
BROADCAST, ROUTER, GATEWAY, OUTSIDE = b"\xff" * 6, *map(bytes.fromhex, ("020000000101", "020000000102", "020000000201"))
QUIET, NOISY, NEIGHBOR, REMOTE, BRIDGE = range(11, 16)
"""The last byte of each VM's addresses. The VM `BRIDGE` has no port security, and OVN learns its MAC addresses."""
NET = 0x0A000000
PUBLIC = 0xC0000200
SERVERS = 0x64400000
REJECTED = 9
LOGGED = 514
CLOSED = 81
FORBIDDEN = 7000
SILENCE_S = 1.0
PATIENCE_S = 60.0
DROP_RULE = f"sg to-lport 1004 'outport == @sg && udp.dst == {FORBIDDEN}'"

SETUP = r"""
underlay
central 198.18.0.1
host hv1 198.18.0.11
host hv2 198.18.0.12
on hv1 ovs-appctl dpctl/ct-set-maxconns 1500000
nb() { on central ovn-nbctl --timeout=120 "$@" >/dev/null; }
ip netns add "$ID-out"
for n in 1 2; do ip link add eth1 netns "$ID-hv$n" up type veth peer name "wire$n" netns "$ID-out"; done
for n in 1 2; do on hv$n ovs-vsctl add-br br-ex ${DATAPATH:+-- set Bridge br-ex datapath_type=$DATAPATH} -- add-port br-ex eth1; done
for n in 1 2; do on hv$n ovs-vsctl set Open_vSwitch . external_ids:ovn-bridge-mappings=provider:br-ex; done
ip -n "$ID-out" link set wire1 name eth0 address 02:00:00:00:02:01 up
ip -n "$ID-out" link set lo up
ip -n "$ID-out" addr add 192.0.2.1/24 dev eth0
ip -n "$ID-out" route add local 100.64.0.0/16 dev lo
no_offloads out eth0
nb ls-add net -- ls-add public -- lr-add r -- lsp-add-localnet-port public wire provider
nb lrp-add r r-net 02:00:00:00:01:01 10.0.0.1/24 -- lsp-add-router-port net net-r r-net
nb lrp-add r r-public 02:00:00:00:01:02 192.0.2.10/24 -- lsp-add-router-port public public-r r-public
nb lrp-set-gateway-chassis r-public hv1 20 -- lrp-set-gateway-chassis r-public hv2 10 -- lr-route-add r 0.0.0.0/0 192.0.2.1
nb lr-nat-add r snat 192.0.2.10 10.0.0.0/24 -- lr-nat-add r dnat_and_snat 192.0.2.12 10.0.0.12
address() { printf '02:00:00:00:00:%02x 10.0.0.%d' "$1" "$1"; }
for n in 11 12 13 14; do nb lsp-add net vm$n -- lsp-set-addresses vm$n "$(address $n)" -- lsp-set-port-security vm$n "$(address $n)"; done
nb lsp-add net vm15 -- lsp-set-addresses vm15 unknown
for n in 11 12 13 14 15; do vm hv$((1 + (n == 14))) vm$n vm$n $(address $n) 10.0.0.1; done
lease='options:server_id=10.0.0.1 options:lease_time=600 options:router=10.0.0.1 options:server_mac="02:00:00:00:01:01"'
uses=$(for n in 11 12; do echo -- set Logical_Switch_Port vm$n dhcpv4_options=@o; done)
nb -- --id=@o create DHCP_Options cidr=10.0.0.0/24 $lease $uses
nb -- --id=@d create DNS records:db=10.0.0.13 -- set Logical_Switch net dns_records=@d
nb pg-add sg vm11 vm12 vm13 vm14
nb acl-add sg from-lport 1002 'inport == @sg && ip4' allow-related -- acl-add sg to-lport 1001 'outport == @sg && ip' drop
nb acl-add sg to-lport 1002 'outport == @sg && tcp.dst == 80' allow-related
nb acl-add sg to-lport 1002 'outport == @sg && udp.dst == 7000' allow-related
nb acl-add sg to-lport 1003 'outport == @sg && udp.dst == 9' reject
nb --log acl-add sg to-lport 1003 'outport == @sg && udp.dst == 514' drop
settle vm11 vm12 vm13 vm14 vm15
bfd() { for name in hv1 hv2; do on $name ovs-vsctl --bare --columns=bfd_status find Interface type=geneve; done; }
is_up() { [ "$(bfd | grep -c ' state=up')" = 2 ]; }
eventually is_up
reaches vm11 192.0.2.1
"""  # noqa: E501


def mac(vm: int) -> bytes:
    """A VM's Ethernet address."""
    return bytes((2, 0, 0, 0, 0, vm))


def udp(macs: tuple[bytes, bytes], source: int, target: int, ports: tuple[int, int], data: bytes = bytes(18)) -> bytes:
    """An Ethernet frame with a UDP datagram. `macs` and `ports` are (source, destination)."""
    return ethernet(
        macs[1], macs[0], IPV4, ipv4(source, target, UDP, struct.pack(">4H", *ports, 8 + len(data), 0) + data)
    )


def dhcp_request(vm: int, number: int) -> bytes:
    """A DHCPDISCOVER."""
    message = struct.pack(">4BI20x6s202x", 1, 1, 6, 0, number, mac(vm)) + COOKIE + bytes((53, 1, 1, 255))
    return udp((mac(vm), BROADCAST), 0, 0xFFFFFFFF, (68, 67), message)


def dns_query(number: int) -> bytes:
    """A DNS query for the A record of `db`."""
    return struct.pack(">6H", number & 0xFFFF, 0x100, 1, 0, 0, 0) + b"\2db\0\0\1\0\1"


def arp_request(vm: int, target: int) -> bytes:
    return ethernet(BROADCAST, mac(vm), ARP, struct.pack(">HHBBH6sI6xI", 1, IPV4, 6, 4, 1, mac(vm), NET + vm, target))


def stranger(number: int) -> int:
    """The n-th of a sequence of addresses scattered over 100.65.0.0 to 100.127.255.255."""
    return SERVERS + 0x10000 + number * 2654435761 % 0x3F0000


def to_vm(sender: int, port: int, number: int) -> bytes:
    """A datagram to the quiet VM's neighbor."""
    return udp((mac(sender), mac(NEIGHBOR)), NET + sender, NET + NEIGHBOR, (1024 + number % 1000, port))


def scan(number: int) -> bytes:
    """The n-th frame of an address scan.

    Every tenth target is on the provider network, where the router has to resolve it.
    """
    target = stranger(number) if number % 10 else PUBLIC + 20 + number // 10 % 200
    return udp((mac(NOISY), ROUTER), NET + NOISY, target, (40000, CLOSED))


def dhcp_or_dns(number: int) -> bytes:
    """Alternately a DHCPDISCOVER and a DNS query."""
    query = udp((mac(NOISY), ROUTER), NET + NOISY, NET + 1, (1024 + number % 1000, 53), dns_query(number))
    return query if number % 2 else dhcp_request(NOISY, number)


def new_mac(number: int) -> bytes:
    """The n-th datagram of a sequence in which each has a new source MAC address."""
    return udp((b"\x02\x01" + number.to_bytes(4), mac(NEIGHBOR)), NET + BRIDGE, NET + NEIGHBOR, (40000, CLOSED))


def new_neighbor(number: int) -> bytes:
    """An ARP reply to the router, for the n-th of a sequence of new addresses."""
    reply = struct.pack(">HHBBH6sI6sI", 1, IPV4, 6, 4, 2, mac(BRIDGE), stranger(number), ROUTER, NET + 1)
    return ethernet(ROUTER, mac(BRIDGE), ARP, reply)


OVERLOADS: dict[str, tuple[str, Callable[[int], bytes] | None]] = {
    "none": ("", None),
    "scan": (f"vm{NOISY}", scan),
    "sources": ("out", lambda number: udp((OUTSIDE, GATEWAY), stranger(number), PUBLIC + NOISY, (40000, CLOSED))),
    "reject": (f"vm{NOISY}", partial(to_vm, NOISY, REJECTED)),
    "reject-tunnel": (f"vm{REMOTE}", partial(to_vm, REMOTE, REJECTED)),
    "log": (f"vm{NOISY}", partial(to_vm, NOISY, LOGGED)),
    "dhcp-dns": (f"vm{NOISY}", dhcp_or_dns),
    "macs": (f"vm{BRIDGE}", new_mac),
    "neighbors": (f"vm{BRIDGE}", new_neighbor),
    "broadcasts": (f"vm{NOISY}", lambda number: arp_request(NOISY, stranger(number))),
}
"""For each overload, the sending machine and a function that builds its n-th frame."""


def wire(net: Network, machine: str, eth_type: int = 0) -> socket.socket:
    """A packet socket on a machine's interface. It receives only frames of `eth_type`, and none by default."""
    with inside(net.namespace(machine)):
        made = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
        made.bind(("eth0" if machine == "out" else machine, eth_type))
    return made


def flood(sender: socket.socket, frames: list[bytes], rate: int, going: Going) -> float:
    """Send the frames in a cycle at `rate` packets per second. Returns the rate that was achieved."""
    began = time.monotonic()
    sent = 0
    while going():
        for _ in range(min(int((time.monotonic() - began) * rate) - sent, 100)):
            with suppress(OSError):
                sender.send(frames[sent % len(frames)])
            sent += 1
        time.sleep(max(0.0, began + (sent + rate / 1000) / rate - time.monotonic()))
    return sent / (time.monotonic() - began)


def receive_until(sock: socket.socket, is_answer: Callable[[bytes], bool]) -> None:
    """Read until `is_answer` accepts a packet. Raises `TimeoutError` after `DEADLINE_S`."""
    end = time.monotonic() + DEADLINE_S
    while True:
        sock.settimeout(max(end - time.monotonic(), 1e-6))
        if is_answer(sock.recv(2000)):
            return
        if time.monotonic() > end:
            raise TimeoutError


@cache
def quiet_wire(net: Network, eth_type: int) -> socket.socket:
    """The quiet VM's packet socket.

    It is cached, because opening and closing a packet socket can take longer than a request.
    """
    sock = wire(net, f"vm{QUIET}", eth_type)
    if eth_type == ARP:
        # Accept only ARP replies, so that other VMs' broadcasts do not fill the socket's buffer.
        attach_filter(sock, [(LOAD_HALF, 0, 0, 20), (IF_EQUAL, 0, 1, 2), (RETURN, 0, 0, 0xFFFF), (RETURN, 0, 0, 0)])
    return sock


def exchange(sock: socket.socket, request: bytes, is_answer: Callable[[bytes], bool]) -> None:
    """Send a frame and wait for its answer. Late answers to earlier requests do not count."""
    sock.setblocking(False)
    with suppress(BlockingIOError):
        while sock.recv(2000):
            pass
    sock.send(request)
    receive_until(sock, is_answer)


def ask_dhcp(net: Network, number: int) -> None:
    """Send a DHCPDISCOVER and wait for the offer."""
    offer = b"\0\x43\0\x44", number.to_bytes(4)
    exchange(quiet_wire(net, IPV4), dhcp_request(QUIET, number), lambda frame: (frame[34:38], frame[46:50]) == offer)


def ask_dns(net: Network, number: int) -> None:
    """Send a DNS query and wait for the answer."""
    with socket.socket(type=socket.SOCK_DGRAM) as sock:
        sock.sendto(dns_query(number), ("10.0.0.1", 53))
        receive_until(sock, lambda answer: answer.endswith((NET + NEIGHBOR).to_bytes(4)))


def ask_arp(net: Network, number: int) -> None:
    """Send an ARP request for the router or another VM, and wait for the reply."""
    target = NET + (1, NOISY, NEIGHBOR, REMOTE)[number % 4]
    exchange(quiet_wire(net, ARP), arp_request(QUIET, target), lambda frame: frame[28:32] == target.to_bytes(4))


def connect(net: Network, number: int) -> None:
    """Open a TCP connection, alternately to a new external address and to the VM on the other host."""
    target = SERVERS + 1 + number * 257 % 0xFFFE if number % 2 else NET + REMOTE
    socket.create_connection((socket.inet_ntoa(target.to_bytes(4)), 80), DEADLINE_S).close()


PROBES = {"DHCP": ask_dhcp, "DNS": ask_dns, "ARP": ask_arp, "TCP": connect}


def probe(net: Network, ask: Callable[[Network, int], None], going: Going) -> list[bool]:
    """For each request, whether it was answered in time."""
    results = []
    for eth_type in {ask_dhcp: (IPV4,), ask_arp: (ARP,)}.get(ask, ()):
        quiet_wire(net, eth_type)
    with inside(net.namespace(f"vm{QUIET}")):
        for number in itertools.takewhile(lambda _: going(), itertools.count(os.getpid() << 8)):
            began = time.monotonic()
            try:
                ask(net, number)
                results.append(time.monotonic() - began <= DEADLINE_S)
            except OSError:
                results.append(False)
            time.sleep(max(0.0, began + INTERVAL_S - time.monotonic()))
    return results


def accept(listener: socket.socket, going: Going) -> None:
    """Accept connections and close them at once."""
    listener.settimeout(0.1)
    while going():
        with suppress(OSError):
            listener.accept()[0].close()


def last_arrival(sender: socket.socket, receiver: socket.socket, going: Going) -> float | None:
    """Send datagrams until `going` is false and they have stopped arriving. Returns the time of the last one."""
    receiver.settimeout(INTERVAL_S)
    give_up_at = time.monotonic() + PATIENCE_S
    last = None
    while time.monotonic() < give_up_at and (going() or (last and time.monotonic() < last + SILENCE_S)):
        sender.sendto(b"?", (f"10.0.0.{NEIGHBOR}", FORBIDDEN))
        with suppress(TimeoutError):
            receiver.recv(100)
            last = time.monotonic()
            time.sleep(INTERVAL_S)
    return last


def drop_rule_delay(net: Network, after_s: float) -> str:
    """For how long the quiet VM's datagrams still pass after the northbound database has a rule against them."""
    with inside(net.namespace(f"vm{QUIET}")):
        sender = socket.socket(type=socket.SOCK_DGRAM)
    with inside(net.namespace(f"vm{NEIGHBOR}")):
        receiver = socket.socket(type=socket.SOCK_DGRAM)
    with sender, receiver:
        receiver.bind(("", FORBIDDEN))
        with working(partial(last_arrival, sender, receiver)) as (watcher,):
            time.sleep(after_s)
            net.run(f"nb acl-add {DROP_RULE} drop")
            added_at = time.monotonic()
            last = watcher.stop()
    return "no traffic" if last is None else f"{max(0.0, last - added_at):.2f} s"


def flaps(net: Network) -> int:
    """How often the state of BFD has changed, on both hosts."""
    return sum(map(int, re.findall(r"flap_count=(\d+)", net.run("bfd"))))


def measure(net: Network, name: str, options: argparse.Namespace) -> list[str]:
    """Run the overload `name`, and return the cells of its row in the result table."""
    machine, frame_of = OVERLOADS[name]
    frames = (
        []
        if frame_of is None
        else [frame_of(number) for number in range(int(options.rate * (options.seconds + 2 * WARM_UP_S)))]
    )
    before = flaps(net)
    with working(lambda going: flood(wire(net, machine), frames, options.rate, going) if frames else 0.0) as (sender,):
        time.sleep(WARM_UP_S)
        with working(*(partial(probe, net, ask) for ask in PROBES.values())) as probes:
            began = time.monotonic()
            has_synced = not net.run(f"nb --wait=hv --timeout={max(1, int(options.seconds))} sync || echo late")
            sync_s = time.monotonic() - began
            delay = drop_rule_delay(net, max(WARM_UP_S, options.seconds / 2 - sync_s))
            time.sleep(max(0.0, began + options.seconds - time.monotonic()))
            answered = [each.stop() for each in probes]
        rate = sender.stop()
    shares = (f"{100 * sum(each) / len(each):.1f} %" for each in answered)
    row = [name, f"{rate:,.0f}", *shares, str(flaps(net) - before), f"{sync_s:.2f} s" if has_synced else "late", delay]
    net.run(
        f"nb --wait=hv acl-del {DROP_RULE}",
        "eventually is_up",
        "on hv1 ovs-appctl dpctl/flush-conntrack",
        f"reaches vm{QUIET} 192.0.2.1",
    )
    return row


WALKS = {
    "count": "ovs-appctl dpctl/ct-get-nconns",
    "statistics": "ovs-appctl dpctl/ct-stats-show",
    "list": "ovs-appctl dpctl/dump-conntrack",
    "flush backend": "ovs-ofctl ct-flush br-int ct_nw_dst=10.0.0.77,ct_nw_proto=6,ct_tp_dst=80",
    "flush all": "ovs-appctl dpctl/flush-conntrack",
}
WATCHED = """#!/bin/sh
head -c 8 /dev/zero >"$OVS_RUNDIR/turn"
exec {python} {turns} --watched "$OVS_RUNDIR/turn" ovs-vswitchd "$@"
"""


def walks(net: Network) -> Iterator[list[str]]:
    """Fill the conntrack table, then yield a row of the result table for each command that iterates over all
    connections.
    """
    net.run("on hv1 ovs-vsctl -- --id=@d create Datapath datapath_version=0 -- set Open_vSwitch . datapaths:system=@d")
    net.run("on hv1 ovs-vsctl add-zone-tp system zone=999 udp_first=900")
    net.run(f"on hv1 ovs-ofctl add-flow br-int 'priority=999,udp,in_port=vm{NOISY},actions=ct(commit,zone=999)'")
    frame = to_vm(NOISY, CLOSED, 0)
    longest = longest_in(net.folder / "run/hv1/turn")
    with wire(net, f"vm{NOISY}") as sender:
        for number in range(CONNECTIONS):
            sender.send(frame[:34] + (0x10001 + number).to_bytes(4) + frame[38:])
            if not number:
                time.sleep(0.5)
    yield ["conntrack", "entries", "seconds", "longest"]
    for name, command in WALKS.items():
        count, longest[0], began = int(net.run(f"on hv1 {WALKS['count']}")), 0.0, time.monotonic()
        net.run(f"on hv1 {command} >/dev/null")
        yield [name, f"{count:,}", f"{time.monotonic() - began:.2f}", f"{1000 * longest[0]:.0f} ms"]


def implementations() -> dict[str, dict[str, str]]:
    """The `hosts.sh` settings of each implementation, by name."""
    settings = {
        "ebpf": {"SWITCH_CONFIG": "datapath-provider=ebpf"},
        "python": {"SWITCH_CONFIG": "datapath-provider=python"},
    }
    if (root := os.environ.get("PYOVN_REFERENCE")) and "conntrack" not in sys.argv:
        programs = "ovs-vswitchd", "ovs-vsctl", "ovsdb-server", "ovn-controller", "ovn-northd", "ovn-nbctl"
        folders = dict.fromkeys(str(find_program(Path(root), name).parent) for name in programs)
        settings["reference"] = {"PATH": ":".join((*folders, SYSTEM_PATH)), "DATAPATH": "netdev"}
    return settings


def rows(settings: dict[str, str], overloads: list[str], options: argparse.Namespace) -> Iterator[list[str]]:
    """The table of one implementation."""
    with TemporaryDirectory(prefix="overload") as folder, network(Path(folder), DEVICES="veth", **settings) as net:
        if "conntrack" in options.only:
            (watched := Path(folder, "watched")).write_text(
                WATCHED.format(python=sys.executable, turns=Path(__file__).resolve().with_name("turns.py"))
            )
            watched.chmod(0o755)
            net.run(f"VSWITCHD={watched}")
        net.run(*SETUP.strip().splitlines())
        put_first(net)
        if "conntrack" in options.only:
            yield from walks(net)
            return
        listeners = [listening(net.namespace(machine), "", 80) for machine in ("out", f"vm{REMOTE}")]
        with working(*(partial(accept, listener) for listener in listeners)):
            yield ["overload", "packets/s", *PROBES, "BFD flaps", "sync", "drop rule"]
            yield from (measure(net, name, options) for name in overloads)


def main() -> None:
    available = implementations()
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    names = [*OVERLOADS, "conntrack", *available]
    parser.add_argument(
        "--only", nargs="+", default=[], choices=names, metavar="NAME", help=", ".join(names) + "; python only if named"
    )
    parser.add_argument("--seconds", type=float, default=10.0, help="how long each overload is measured (default: 10)")
    parser.add_argument("--rate", type=int, default=20_000, help="its packets a second (default: 20000)")
    options = parser.parse_args()
    if reason := missing("ping", "ethtool"):
        sys.exit(f"overload: {reason}")
    signal.signal(signal.SIGTERM, lambda number, frame: sys.exit(128 + number))
    put_first()
    overloads = [name for name in OVERLOADS if name in options.only] or list(OVERLOADS)
    for name in [name for name in available if name in options.only] or [
        name for name in available if name != "python"
    ]:
        print(f"\n{name}")
        for first, *others in rows(available[name], overloads, options):
            print(f"{first:14}" + "".join(f"{cell:>11}" for cell in others), flush=True)


if __name__ == "__main__":
    main()
