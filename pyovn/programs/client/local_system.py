"""The access of `pyovn doctor` to the real machine. No call waits longer than the time-out, even if a daemon hangs."""

from __future__ import annotations

import math
import os
import re
import socket
import sys
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing, suppress
from functools import partial
from ipaddress import ip_address
from queue import Empty, SimpleQueue
from typing import Any, TypeVar

from pyovn.cli.client import CommandError, ServerError, Target, Unreachable
from pyovn.cli.why.servers import ServedDatabase
from pyovn.core.paths import paths_of
from pyovn.diagnostics.database.fetch import PlainFetch
from pyovn.diagnostics.doctor.system import UNUSABLE_TLS_FILES, CannotCheck, Device, Exit, NoAnswer, OutOfTime, Refused, UnreadableFile
from pyovn.packet import arp, ethernet, icmp6, ipv6
from pyovn.packet.address import format_mac, link_local
from pyovn.packet.flow import ETH_ARP, ETH_IPV6
from pyovn.packet.malformed import Malformed
from pyovn.programs.client import blocking, ctl
from pyovn.programs.client.appctl import AppctlError, socket_of
from pyovn.runtime.process.pidfile import holder_of

_Result = TypeVar("_Result")
_FAILURES = (OSError, AppctlError, CommandError, Unreachable, blocking.ConnectError)
_ALL_PROTOCOLS = 3
_SOLICITED_NODE, _SOLICITED_MAC = 0xFF0200000000000000000001FF << 24, 0x3333FF << 24
ARP_TRIES, ARP_WAIT_S = 3, 0.3


def _connect_to_daemon(daemon: str) -> blocking.BlockingClient:
    """Connect to a daemon's control socket. Its name has no process id for OVN's database servers, and with Kolla-Ansible."""
    plain = f"{paths_of(f'{daemon[:3]}-', os.environ).rundir}/{daemon}.ctl"
    try:
        return blocking.connect(f"unix:{plain if daemon.endswith('_db') else socket_of(f'{daemon[:3]}-appctl', daemon, os.environ)}")
    except (AppctlError, blocking.ConnectError):
        if daemon.endswith("_db") or not os.path.exists(plain):
            raise
    return blocking.connect(f"unix:{plain}")


class LocalSystem:
    """The `System` that `pyovn doctor` uses on a real machine. From `limit_s` after its creation, calls that wait raise `OutOfTime`."""

    def __init__(self, timeout_s: int, limit_s: float = math.inf) -> None:
        self._timeout_s = timeout_s
        self._deadline = time.monotonic() + limit_s
        self._silent: dict[str, CannotCheck] = {}

    def _wait_s(self) -> float:
        """How long the next call may wait."""
        if (left_s := self._deadline - time.monotonic()) <= 0:
            raise OutOfTime
        return min(left_s, self._timeout_s)

    def _bounded(self, peer: str, *calls: Callable[[], _Result]) -> _Result:
        """Run `calls` in threads, and return the outcome of the first to finish. A peer that times out is not asked again. Threads that
        still wait for it end with the process.
        """
        if peer in self._silent:
            raise self._silent[peer]
        wait_s = self._wait_s()
        outcomes: SimpleQueue[_Result | Exception] = SimpleQueue()

        def work(call: Callable[[], _Result]) -> None:
            try:
                outcomes.put(call())
            except Exception as error:
                outcomes.put(error)

        for call in calls:
            threading.Thread(target=work, args=(call,), daemon=True).start()
        try:
            if isinstance(outcome := outcomes.get(timeout=wait_s), Exception):
                raise outcome
            return outcome
        except (Empty, TimeoutError):
            if wait_s < self._timeout_s:
                raise OutOfTime from None
            self._silent[peer] = NoAnswer(f"{peer} gave no answer within {self._timeout_s} s")
            raise self._silent[peer] from None
        except (blocking.CallError, ServerError) as error:
            reason = error.error.get("details") or error.error.get("error") if isinstance(error.error, dict) else error.error
            raise Refused(f"{peer}: {str(reason).strip()}") from None
        except _FAILURES as error:
            details = "; ".join(_without_codes(text) for _, _, text in error.log) if isinstance(error, Unreachable) else ""
            raise CannotCheck(f"{peer}: {error}" + f": {details}" * bool(details)) from None

    def database(self, name: str, remote: str, tls: Mapping[str, str]) -> PlainFetch:
        """Connect to a database. One attempt starts at each cluster member in parallel, so that a hung member does not use up
        the time-out.
        """
        if ctl.is_database_file(name, remote):
            return _fetch_from_file(name, remote)
        if tls:
            _load_tls_files(tls)
        members = remote.split(",")
        orders = (",".join(members[at:] + members[:at]) for at in range(len(members)))
        targets = (Target(order, name, leader_only=False, shuffle=False, tls=dict(tls)) for order in orders)
        fetch = ServedDatabase(self._bounded(remote, *(partial(ctl.connect, target) for target in targets)), name).fetch
        return lambda table, conditions, columns: self._bounded(remote, partial(fetch, table, conditions, columns))

    def close(self) -> None:
        """Do nothing: a thread may still be waiting on a connection, so connections stay open until the process ends."""

    def ask(self, daemon: str, *words: str) -> str:
        def call() -> str:
            with closing(_connect_to_daemon(daemon)) as client:
                return str(client.call(words[0], list(words[1:])))

        return self._bounded(daemon, call)

    def command_line(self, daemon: str) -> Sequence[str]:
        pid = holder_of(f"{paths_of(f'{daemon[:3]}-', os.environ).rundir}/{daemon}.pid")
        return self.read(f"/proc/{pid}/cmdline").split("\0")

    def run(self, *words: str) -> str:
        end, output = self._execute(words)
        if end.status:
            raise CannotCheck(f"{words[0]}: {end.error or 'it failed'}")
        return output

    def run_together(self, commands: Sequence[Sequence[str]]) -> list[Exit]:
        from concurrent.futures import ThreadPoolExecutor

        with ThreadPoolExecutor(len(commands) or 1) as threads:
            return [end for end, _ in threads.map(self._execute, commands)]

    def _execute(self, words: Sequence[str]) -> tuple[Exit, str]:
        """Run a program; returns how it ended, and its output. pyovn's own programs are found even if they are not on PATH."""
        # Imported here because `pyovn why` on a central node runs no programs, and must start quickly.
        import subprocess

        path = os.pathsep.join((*os.get_exec_path(), "/usr/sbin", "/sbin", os.path.dirname(sys.executable)))
        wait_s = self._wait_s()
        try:
            done = subprocess.run(
                words, env=os.environ | {"PATH": path, "LC_ALL": "C"}, capture_output=True, text=True, timeout=wait_s, check=False
            )
        except (OSError, subprocess.TimeoutExpired) as error:
            if isinstance(error, subprocess.TimeoutExpired) and wait_s < self._timeout_s:
                raise OutOfTime from None
            raise CannotCheck(f"{words[0]}: {getattr(error, 'strerror', 'it took too long')}") from None
        return Exit(done.returncode, done.stderr.strip().partition("\n")[0]), done.stdout

    def read(self, path: str) -> str:
        try:
            with open(path, errors="replace") as file:
                return file.read()
        except OSError as error:
            raise CannotCheck(f"{path}: {error.strerror}") from None

    def exists(self, path: str) -> bool:
        return os.path.exists(path)

    def certificate_end(self, path: str) -> int:
        # Imported here, because the module `ssl` loads slowly.
        from pyovn.runtime.certificates import read_certificate

        # `read_certificate` does not tell why a file cannot be opened.
        self.read(path)
        try:
            return read_certificate(path).ends
        except OSError as error:
            raise CannotCheck(str(error)) from None

    def ask_for_mac(self, device: str, vlan: int, address: str) -> str:
        """See `System`."""
        request, sender_of = (_solicitation, _advertiser) if ":" in address else (_arp_probe, _arp_sender)
        wanted = int(ip_address(address))
        try:
            # Bind to all protocols, because a socket for ARP alone would not see the frames of a device that is attached to an Open
            # vSwitch bridge.
            with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0) as sock:
                sock.bind((device, _ALL_PROTOCOLS))
                frame = request(int.from_bytes(sock.getsockname()[4]), wanted)
                tagged = frame[:12] + (b"\x81\x00" + vlan.to_bytes(2) if vlan else b"") + frame[12:]
                return next(filter(None, (_ask(sock, tagged, partial(sender_of, wanted)) for _ in range(ARP_TRIES))), "")
        except OSError as error:
            raise CannotCheck(f"cannot send on {device}: {error.strerror}") from None

    def other_end(self, device: str) -> Device:
        # Imported here, because `pyovn why` must start quickly and seldom needs this module.
        from pyovn.runtime.linux import links
        from pyovn.runtime.linux.netlink import Netlink, attribute

        try:
            with closing(Netlink(is_strict=True)) as netlink:
                near = links.get(netlink, links.by_name(device))
                namespace = near.attributes.get(links.IFLA_LINK_NETNSID, b"")
                where = namespace and attribute(links.IFLA_TARGET_NETNSID, namespace)
                far = links.get(netlink, links.by_index(near.number(links.IFLA_LINK)) + where)
                own = [] if links.IFLA_MASTER in far.attributes else links.addresses(netlink, far.ifindex, namespace)
                ips = frozenset(str(ip_address(packed)) for packed in own)
                return Device(far.number(links.IFLA_MTU), int.from_bytes(far.attributes.get(links.IFLA_ADDRESS, b"")), ips)
        except PermissionError:
            raise CannotCheck(f"cannot read the other end of {device} without CAP_NET_ADMIN; run pyovn doctor as root") from None
        except (OSError, KeyError):
            raise CannotCheck(f"cannot read the other end of {device}") from None

    def now(self) -> float:
        return time.time()

    def sleep(self, seconds: float) -> None:
        time.sleep(seconds)


def _fetch_from_file(name: str, path: str) -> PlainFetch:
    """Load the copy of a database. No daemon is involved, so there is no time limit."""
    try:
        database = ServedDatabase(ctl.connect(Target(path, name)), name)
    except CommandError as error:
        raise UnreadableFile(str(error)) from None

    def fetch(table: str, conditions: Sequence[list[Any]], columns: Sequence[str]) -> list[list[dict[str, Any]]]:
        try:
            return database.fetch(table, conditions, columns)
        except (CommandError, ServerError) as error:
            raise Refused(f"{path}: {error}") from None

    return fetch


def _load_tls_files(tls: Mapping[str, str]) -> None:
    """Raise `CannotCheck` if the files are unusable. An attempt to connect would only log the reason, once for each server."""
    # Imported here, because the module `ssl` loads slowly.
    from pyovn.core.tls_settings import TlsSettings
    from pyovn.runtime.io.tls import load_error

    settings = TlsSettings(**{name.replace("-", "_"): path for name, path in tls.items()})
    if error := load_error(settings):
        raise CannotCheck(f"{UNUSABLE_TLS_FILES} {', '.join(settings.files)}: {_without_codes(error)}")


def _without_codes(error: str) -> str:
    """An error of OpenSSL without its function, its code and its place in Python's source."""
    return re.sub(r"^(SSL_connect: )?\[.*?\] | \(_ssl\.c:\d+\)$", "", error)


def _arp_probe(mac: int, target: int) -> bytes:
    """An ARP request from 0.0.0.0, which changes no neighbor's cache (RFC 5227, section 2.1.1)."""
    return ethernet.build(ethernet.Ethernet(ethernet.BROADCAST, mac, ETH_ARP, arp.build(arp.Arp(1, mac, 0, 0, target))))


def _arp_sender(address: int, frame: bytes) -> bytes:
    """The MAC address in an ARP reply for `address`; empty for any other frame."""
    is_reply = int.from_bytes(frame[12:14]) == ETH_ARP and frame[20:22] == b"\0\2" and frame[28:32] == address.to_bytes(4)
    return frame[22:28] if is_reply else b""


def _solicitation(mac: int, target: int) -> bytes:
    """A neighbor solicitation from the link-local address of `mac`. One from `::` would be answered to all nodes, which could change
    the routers' MAC bindings.
    """
    source, low = link_local(mac), target & 0xFFFFFF
    asked = icmp6.build_neighbor(icmp6.Neighbor(target, ((icmp6.SOURCE_LINK, mac.to_bytes(6)),)))
    message = icmp6.build(icmp6.Icmp6(icmp6.NEIGHBOR_SOLICIT, 0, 0, asked), source, _SOLICITED_NODE | low)
    packet = ipv6.build(ipv6.Ipv6(source, _SOLICITED_NODE | low, icmp6.PROTOCOL, message, hops=255))
    return ethernet.build(ethernet.Ethernet(_SOLICITED_MAC | low, mac, ETH_IPV6, packet))


def _advertiser(address: int, frame: bytes) -> bytes:
    """The MAC address in a neighbor advertisement for `address`; empty for any other frame."""
    with suppress(Malformed):
        if int.from_bytes(frame[12:14]) == ETH_IPV6 and (packet := ipv6.parse(frame[14:])).proto == icmp6.PROTOCOL:
            message = icmp6.parse(packet.payload)
            if message.type == icmp6.NEIGHBOR_ADVERT and (neighbor := icmp6.parse_neighbor(message.payload)).target == address:
                return dict(neighbor.options).get(icmp6.TARGET_LINK, b"")[:6]
    return b""


def _ask(sock: socket.socket, request: bytes, sender_of: Callable[[bytes], bytes]) -> str:
    """Send a request; returns the first MAC address that `sender_of` finds in a frame, or "" after a time-out. The kernel has already
    removed the reply's VLAN tag.
    """
    sock.send(request)
    end = time.monotonic() + ARP_WAIT_S
    while (left := end - time.monotonic()) > 0:
        sock.settimeout(left)
        try:
            mac = sender_of(sock.recv(256))
        except TimeoutError:
            break
        if mac:
            return format_mac(int.from_bytes(mac))
    return ""
