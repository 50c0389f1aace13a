"""A network namespace with a switch, pyovn's or Open vSwitch's, and a packet socket at the far end of each wire.

The database server and the tools are always Open vSwitch's, because they start much faster in an emulator.
"""

import json
import os
import re
import shlex
import signal
import socket
import struct
import subprocess
import sys
import time
from contextlib import closing, contextmanager
from itertools import count
from pathlib import Path

import pytest

from pyovn.packet.flow import ICMP
from pyovn.runtime.linux.namespaces import within
from pyovn.runtime.linux.socket_buffers import set_buffer_size
from pyovn.vswitch.datapath.module.families import Families
from pyovn.vswitch.datapath.module.provider import existing_ports
from pyovn.vswitch.datapath.module.table_reader import TableReader
from tests.integration.needs import DEBIAN, SYSTEM_PATH
from tests.kernels.counters.frames import without_fragment_id, without_random_fields

UPSTREAM = Path(os.environ.get("PYOVN_REFERENCE") or DEBIAN)
THEIRS = "Open vSwitch"
DESCRIPTIONS = {"module": "Linux's openvswitch module", "ebpf": "eBPF", "python": "Python"}
PORTS = ("p1", "p2", "p3")
TUNNELS = {"geneve": 11, "vxlan": 12, "gre": 13}
WIRE = "wire"
"""The device that carries the tunnels."""
PATIENCE_S = 300

_SOL_PACKET = 263
_AUXDATA = 8
_IGNORE_OUTGOING = 23
_VLAN_VALID = 0x10
_ALL_PROTOCOLS = 3
_numbers = count()


def until(holds):
    give_up = time.monotonic() + PATIENCE_S
    pause = 0.002
    while not holds():
        assert time.monotonic() < give_up, "waited in vain"
        time.sleep(pause)
        pause = min(2 * pause, 0.03)


class Switch:
    """A database and an ovs-vswitchd in a namespace. `kind` is `THEIRS`, or a datapath of pyovn."""

    def __init__(self, namespace, folder, kind):
        self.namespace = namespace
        self.folder = folder
        self.kind = kind
        self.provider = kind if kind in ("ebpf", "python") else "auto"
        self.daemon = None
        self._server = None
        folder.mkdir(exist_ok=True)
        self._environment = {
            **{f"OVS_{name}DIR": str(folder) for name in ("RUN", "LOG", "DB", "SYSCONF")},
            "OVS_RESOLV_CONF": "/dev/null",
            "PATH": f"{UPSTREAM}/sbin:{UPSTREAM}/bin:{SYSTEM_PATH}",
        }

    def _spawn(self, command, **options):
        with within(self.namespace):
            return subprocess.Popen(shlex.split(command), env=self._environment, text=True, **options)

    def run(self, command, lines=()):
        process = self._spawn(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        try:
            output, errors = process.communicate("".join(f"{line}\n" for line in lines), PATIENCE_S)
        except subprocess.TimeoutExpired:
            _end(process, signal.SIGKILL)
            log_end = "\n".join(self.log().splitlines()[-20:])
            pytest.fail(f"{self.kind}: {command} {lines} has not ended. The switch's log ends with:\n{log_end}")
        assert not process.returncode, f"{self.kind}: {command} {lines}: {errors}"
        return output

    def vsctl(self, *commands):
        return self.run(f"ovs-vsctl {'' if self.daemon else '--no-wait'} -- {' -- '.join(commands)}")

    def appctl(self, method, *arguments):
        """Like ovs-appctl, without the cost of a process."""
        with socket.socket(socket.AF_UNIX) as sock:
            sock.settimeout(PATIENCE_S)
            sock.connect(str(self.folder / "ctl"))
            sock.sendall(json.dumps({"id": 0, "method": method, "params": arguments}).encode())
            received = b""
            while part := sock.recv(1 << 20):
                received += part
                try:
                    reply = json.loads(received)
                except ValueError:
                    continue
                assert reply.get("error") is None, reply
                return reply["result"]
        raise AssertionError(f"{self.kind} has not answered {method}")

    def coverage(self, name):
        return int(self.appctl("coverage/read-counter", name))

    def new_database(self):
        _end(self._server)
        for name in ("conf.db", "db.sock"):
            (self.folder / name).unlink(missing_ok=True)
        self.run(f"ovsdb-tool create {self.folder}/conf.db {UPSTREAM}/share/openvswitch/vswitch.ovsschema")
        self._server = self._spawn(f"ovsdb-server --remote=punix:{self.folder}/db.sock -vconsole:off")
        until((self.folder / "db.sock").exists)
        settings = f"other_config:datapath-provider={self.provider} other_config:max-idle=600000"
        self.run(f"ovs-vsctl --retry --no-wait init -- set open_vswitch . {settings}")

    def start(self, kind=None, wrapper=""):
        """Start this switch, or one of another kind in its place, and wait until it has applied its configuration.

        `wrapper` is a command that runs the switch.
        """
        kind = kind or self.kind
        # In a kernel's first ten seconds, Open vSwitch 3.1 counts no processors, and starts no thread for upcalls.
        until(lambda: time.monotonic() > 10)
        program = "ovs-vswitchd" if kind == THEIRS else f"{sys.executable} -m pyovn.programs.ovs_vswitchd"
        self.daemon = self._spawn(f"{wrapper} {program} --unixctl={self.folder}/ctl -vconsole:off --log-file")
        self.vsctl(f"set open_vswitch . external_ids:start={self.daemon.pid}")

    def stop(self, how=signal.SIGTERM):
        _end(self.daemon, how)
        self.daemon = None

    def log(self):
        file = self.folder / "ovs-vswitchd.log"
        return file.read_text() if file.exists() else ""

    def close(self):
        self.stop(signal.SIGKILL)
        _end(self._server)


def _end(process, how=signal.SIGTERM):
    if process is not None:
        process.send_signal(how)
        process.wait(PATIENCE_S)


class Host(Switch):
    """A switch in a namespace of its own, with one bridge that has `PORTS` and `TUNNELS`."""

    def __init__(self, folder, kind, *, needs_module=True):
        if os.geteuid() or not UPSTREAM.exists():
            pytest.skip("needs root and Open vSwitch")
        if needs_module and not Path("/sys/module/openvswitch").exists():
            pytest.skip("needs the kernel module of Open vSwitch: see tests/kernels/run.sh")
        self._name = f"pyovn-counters-{os.getpid()}-{next(_numbers)}"
        subprocess.run(["ip", "netns", "add", self._name], check=True)
        super().__init__(f"/run/netns/{self._name}", folder, kind)
        with within(self.namespace):
            Path("/proc/sys/net/ipv6/conf/default/disable_ipv6").write_text("1")
        commands = []
        for name in (*PORTS, WIRE):
            commands += [
                f"link add {name} up mtu 65535 type veth peer name far-{name} mtu 65535",
                f"link set far-{name} up arp off",
            ]
        commands += [
            f"link set {WIRE} address 02:00:00:00:99:01",
            f"address add 192.0.2.1/24 dev {WIRE}",
            f"neighbor add 192.0.2.2 lladdr 02:00:00:00:99:02 dev {WIRE}",
        ]
        self.run("ip -batch -", commands)
        with within(self.namespace):
            self._sockets = {name: _packet_socket(f"far-{name}") for name in (*PORTS, WIRE)}
        self.icmp_errors = 0
        """The ICMP messages that the host's own stack has sent to the remote end of the tunnels."""
        self.new_bridge("br0")

    def new_bridge(self, name):
        """Begin again with a new database."""
        self.bridge = name
        self.new_database()
        commands = [f"add-br {name}", f"set-fail-mode {name} secure"]
        for number, port in enumerate(PORTS, 1):
            commands += [f"add-port {name} {port}", f"set interface {port} ofport_request={number}"]
        for kind, number in TUNNELS.items():
            options = "options:remote_ip=192.0.2.2 options:key=flow"
            commands += [
                f"add-port {name} {kind}",
                f"set interface {kind} type={kind} ofport_request={number} {options}",
            ]
        self.vsctl(*commands)

    def start(self, kind=None, wrapper=""):
        super().start(kind, wrapper)
        if (kind or self.kind) != THEIRS:
            assert self.appctl("dpif/show-provider").startswith(DESCRIPTIONS[kind or self.kind])
        self.ofctl("add-tlv-map", "{class=0x102,type=0x80,len=4}->tun_metadata0")
        # Open vSwitch sends a frame when it probes the kernel.
        self.settle()

    def ofctl(self, command, arguments="", lines=()):
        return self.run(f"ovs-ofctl -O OpenFlow15 {command} {self.bridge} {arguments}", lines)

    def set_flows(self, *flows):
        self.ofctl("--bundle add-flows", "-", ["delete", *flows])

    def counters(self):
        """The module's own counters."""
        with within(self.namespace):
            families = Families()
            with closing(families.channel):
                existing_ports(families)
                return TableReader(families).counters()

    def exchange(self, port, frames):
        """Send frames one by one. Returns for each the sorted (port, frame) pairs that leave the switch."""
        results = []
        for frame in frames:
            self._sockets[port].send(frame)
            results.append(self.settle())
        return results

    def settle(self):
        """Wait until the switch has nothing to do, and return the sorted (port, frame) pairs that it has sent."""
        return sorted(self.settle_in_order())

    def settle_in_order(self):
        """Like `settle`, but the frames of each port are in the order of their arrival."""
        arrivals = []
        quiet = 0

        def has_settled():
            nonlocal quiet
            is_idle = self._states() <= {"S", "T"}
            new = [(name, frame) for name in self._sockets for frame in self._receive(name)]
            arrivals.extend(new)
            quiet = quiet + 1 if is_idle and not new else 0
            return quiet == 2

        until(has_settled)
        return arrivals

    def _states(self):
        """The scheduler's states of the switch's threads. An upcall makes one runnable at once."""
        if self.daemon is None:
            return set()
        tasks = f"/proc/{self.daemon.pid}/task"
        states = set()
        for task in os.listdir(tasks):
            try:
                with open(f"{tasks}/{task}/stat", "rb", buffering=0) as file:
                    states.add(chr(file.read().rpartition(b") ")[2][0]))
            except FileNotFoundError, ProcessLookupError:
                continue
        return states

    def _receive(self, name):
        while True:
            try:
                frame, ((_, _, auxdata),), _, _ = self._sockets[name].recvmsg(1 << 17, 64, socket.MSG_DONTWAIT)
            except BlockingIOError:
                return
            status, tag, tag_type = struct.unpack("=I12xHH", auxdata)
            if status & _VLAN_VALID:
                frame = frame[:12] + struct.pack(">HH", tag_type, tag) + frame[12:]
            frame = without_fragment_id(frame)
            if name != WIRE:
                yield frame
            elif frame[23] != ICMP:
                yield without_random_fields(frame)
            else:
                self.icmp_errors += 1

    @contextmanager
    def stopped(self):
        """Stop the switch for a moment, so that only the kernel forwards."""
        self.daemon.send_signal(signal.SIGSTOP)
        try:
            until(lambda: self._states() == {"T"})
            yield
        finally:
            self.daemon.send_signal(signal.SIGCONT)

    @contextmanager
    def paused(self):
        """Like `stopped`, and discard the frames that the switch sends when it continues."""
        with self.stopped():
            yield
        self.settle()

    def by_kernel(self, port, frames):
        """Like `exchange`, for the frames that the kernel forwards by itself once the switch has seen them."""
        self.exchange(port, frames)
        with self.paused():
            return self.exchange(port, frames)

    def close(self):
        super().close()
        for sock in self._sockets.values():
            sock.close()
        subprocess.run(["ip", "netns", "del", self._name], check=True)
        assert not re.findall(r".*(?:Traceback|left out)(?:.*\n){1,25}", self.log())


def _packet_socket(device):
    sock = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
    sock.setsockopt(_SOL_PACKET, _AUXDATA, 1)
    sock.setsockopt(_SOL_PACKET, _IGNORE_OUTGOING, 1)
    for option in (socket.SO_RCVBUF, socket.SO_SNDBUF):
        set_buffer_size(sock, option, 1 << 22)
    sock.bind((device, _ALL_PROTOCOLS))
    return sock
