"""Real packets from a machine: single probes, DHCP, DNS, and lasting traffic that measures outages."""

import contextlib
import json
import os
import socket
import struct
import threading
import time
from bisect import bisect
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

from tests.clouds.guest import DOWNLOAD_SIZE, MAX_DATAGRAM
from tests.waiting import PATIENCE_S, eventually

ANSWER_S = 2
"""How long a probe waits for its answer."""
_HERE = Path(__file__).parent
_KINDS = {"tcp": socket.SOCK_STREAM, "udp": socket.SOCK_DGRAM}
_RECORD_TYPES = {"A": 1, "PTR": 12, "AAAA": 28}


class Answer(NamedTuple):
    """The answer of `guest.serve`. A ping has no details."""

    server: str = ""
    client: str = ""
    """The source address that the server has seen."""
    dscp: int = 0
    size: int = 0


def open_socket(machine, address, protocol):
    sock = machine.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, _KINDS[protocol])
    sock.settimeout(ANSWER_S)
    return sock


def probe(machine, address, traffic, *, source="", size=0, fragments=True, answer_s=ANSWER_S):
    """Send one request, and return its `Answer` or None.

    `traffic` is `icmp`, `tcp/PORT` or `udp/PORT`, as for `pyovn why`.
    """
    protocol, _, port = traffic.partition("/")
    if protocol == "icmp":
        options = f"-s {size or 56}" + f" -I {source}" * bool(source) + " -M do" * (not fragments)
        return Answer() if machine.succeeds(f"ping -n -c 1 -W {answer_s} {options} {address}") else None
    with open_socket(machine, address, protocol) as sock, contextlib.suppress(OSError):
        sock.settimeout(answer_s)
        sock.bind((source, 0))
        sock.connect((address, int(port)))
        return ask(sock, size)
    return None


def ask(sock, size=0):
    """Send a request on a connected socket, and return its `Answer` or None."""
    with contextlib.suppress(OSError):
        sock.send(b"?" * (size or 1))
        if words := sock.recv(MAX_DATAGRAM).decode().partition("\n")[0].split():
            return Answer(*words[:2], *map(int, words[2:]))
    return None


def servers_of(machine, address, traffic):
    """The names of the servers that answer twenty new connections. If one gets no answer, the only name is None."""
    names = set()
    for _ in range(20):
        if (answer := probe(machine, address, traffic)) is None:
            return {None}
        names.add(answer.server)
    return names


def receivers(sender, group, port, machines):
    """The machines on whose device a multicast datagram arrives, whether or not they have joined its group."""
    with contextlib.ExitStack() as stack:
        captures = [
            stack.enter_context(each.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(0x800)))
            for each in machines
        ]
        with open_socket(sender, group, "udp") as sock:
            for _ in range(5):
                sock.sendto(b"multicast", (group, port))
                time.sleep(0.2)
        return [machine for machine, capture in zip(machines, captures) if _has_captured(capture, b"multicast")]


def _has_captured(capture, payload):
    with contextlib.suppress(BlockingIOError):
        while not capture.recv(MAX_DATAGRAM, socket.MSG_DONTWAIT).endswith(payload):
            pass
        return True
    return False


def download(machine, address):
    """Whether a long TCP transfer from a server completes."""
    with open_socket(machine, address, "tcp") as sock, contextlib.suppress(OSError):
        sock.settimeout(10)
        sock.connect((address, 22))
        sock.send(b"download")
        return len(sock.makefile("rb").read(DOWNLOAD_SIZE)) == DOWNLOAD_SIZE
    return False


def megabits(client, server, address):
    """The rate of a TCP transfer of a few seconds."""
    server.start("iperf", "exec iperf3 --server --one-off")
    eventually(lambda: server.sh("ss -Htln sport = 5201"))
    result = json.loads(client.sh(f"iperf3 --json --time 4 --omit 2 --client {address}"))
    server.stop("iperf")
    return result["end"]["sum_received"]["bits_per_second"] / 1e6


def lease(machine, options=""):
    """Configure eth0 with ISC's DHCP client, and return the options of its lease."""
    files = (
        f"-cf {_HERE}/dhclient.conf -sf {_HERE}/dhclient-script -pf run/dhclient.pid -lf $PWD/run/leases -e "
        "LEASE=$PWD/run/lease"
    )
    # The client detaches when it has a lease. It writes its process id a moment later.
    machine.sh(f"""
        rm -f run/leases run/dhclient.pid; touch run/leases; : >run/lease
        dhclient -1 {options} {files} eth0 >>log/dhclient.out 2>&1
        for try in 1 2 3 4 5; do [ -s run/dhclient.pid ] || sleep 0.2; done
        kill $(cat run/dhclient.pid) || true
    """)
    return dict(line.split("=", 1) for line in (machine.directory / "run/lease").read_text().splitlines())


def resolve(machine, server, name, kind="A"):
    """The address or name in the last record of a DNS answer; None without one."""
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    query = struct.pack("!6H", 7, 0x100, 1, 0, 0, 0) + labels + struct.pack("!BHH", 0, _RECORD_TYPES[kind], 1)
    with open_socket(machine, server, "udp") as sock, contextlib.suppress(OSError):
        sock.sendto(query, (server, 53))
        answer = sock.recv(MAX_DATAGRAM)
        if not int.from_bytes(answer[6:8]):
            return None
        if kind == "PTR":
            return answer[len(query) :].decode(errors="replace")
        return (
            socket.inet_ntop(socket.AF_INET, answer[-4:])
            if kind == "A"
            else socket.inet_ntop(socket.AF_INET6, answer[-16:])
        )
    return None


def announce(machine, address, *, is_rarp=False):
    """Send gratuitous ARP, as keepalived does, or RARP, as QEMU does after a migration."""
    mac = bytes.fromhex(machine.sh("cat /sys/class/net/eth0/address").replace(":", ""))
    ip = socket.inet_aton(address)
    header = struct.pack("!HHHBBH", 0x8035 if is_rarp else 0x806, 1, 0x800, 6, 4, 3 if is_rarp else 1)
    with machine.socket(socket.AF_PACKET, socket.SOCK_RAW) as sock:
        for _ in range(3):
            sock.sendto(b"\xff" * 6 + mac + header + 2 * (mac + ip) + bytes(18), ("eth0", 0))
            time.sleep(0.05)


class Pulse:
    """Calls `attempt` again and again from another thread, and keeps the times at which it has succeeded."""

    def __init__(self, name, attempt, interval_s):
        self.name = name
        self.answered_at = []
        self.error = None
        """The error that has ended the attempts."""
        self._is_stopped = threading.Event()
        self._thread = threading.Thread(target=self._run, args=(attempt, interval_s), daemon=True)
        self._thread.start()

    def _run(self, attempt, interval_s):
        try:
            while not self._is_stopped.wait(interval_s):
                if attempt():
                    self.answered_at.append(time.monotonic())
        except OSError as error:
            self.error = error

    def await_answer(self):
        """Wait for another answer, which a broken connection cannot get."""
        count = len(self.answered_at)
        end = time.monotonic() + PATIENCE_S
        while len(self.answered_at) == count:
            if self.error is not None or time.monotonic() >= end:
                raise AssertionError(f"{self.name}: {self.error or 'no answer'}") from self.error
            time.sleep(0.05)

    def longest_silence_s(self, since=0.0):
        """The longest time between two answers, of which the second came after `since`."""
        times = self.answered_at[max(bisect(self.answered_at, since) - 1, 0) :]
        return max((later - earlier for earlier, later in pairwise(times)), default=0.0)

    def close(self):
        self._is_stopped.set()
        self._thread.join()


class Stream(Pulse):
    """Requests on one TCP connection or UDP flow."""

    def __init__(self, machine, address, traffic, interval_s=0.05):
        protocol, _, port = traffic.partition("/")
        self._sock = open_socket(machine, address, protocol)
        self._sock.settimeout(PATIENCE_S)
        self._sock.connect((address, int(port)))
        self._sock.settimeout(2 * interval_s)
        super().__init__(f"{traffic} from {machine.name} to {address}", self._ask, interval_s)

    def _ask(self):
        """Only a TCP connection can fail for good."""
        with contextlib.suppress(TimeoutError if self._sock.type == socket.SOCK_STREAM else OSError):
            self._sock.send(b"?")
            if not self._sock.recv(MAX_DATAGRAM):
                raise ConnectionResetError("closed by the peer")
            return True
        return False

    def close(self):
        super().close()
        self._sock.close()


class Download(Pulse):
    """Random bytes that a server keeps sending on one TCP connection. The client sends nothing but acknowledgments."""

    def __init__(self, client, server, address):
        with open_socket(server, address, "tcp") as listener:
            listener.settimeout(PATIENCE_S)
            listener.bind((address, 0))
            listener.listen()
            self._receiver = open_socket(client, address, "tcp")
            self._receiver.settimeout(PATIENCE_S)
            self.server_port = listener.getsockname()[1]
            self._receiver.connect((address, self.server_port))
            self._sender, _ = listener.accept()
        super().__init__(f"the download from {address} to {client.name}", self._pass_block, 0.02)

    def _pass_block(self):
        block = os.urandom(10_000)
        self._sender.sendall(block)
        received = b""
        while len(received) < len(block) and (part := self._receiver.recv(len(block))):
            received += part
        if received != block:
            raise ConnectionError("the download is damaged")
        return True

    def close(self):
        super().close()
        self._sender.close()
        self._receiver.close()


@contextlib.contextmanager
def lasting_traffic(paths):
    """Keep a TCP connection and a UDP flow on each (machine, address) during the block. All must work after it.

    Yields a dictionary that then has the longest silence of each, in seconds.
    """
    silences = {}
    with contextlib.ExitStack() as stack:
        streams = []
        for machine, address in paths:
            streams += [
                stack.enter_context(contextlib.closing(Stream(machine, address, traffic)))
                for traffic in ("tcp/22", "udp/5000")
            ]
        for stream in streams:
            stream.await_answer()
        yield silences
        for stream in streams:
            stream.await_answer()
            silences[stream.name] = round(stream.longest_silence_s(), 1)
