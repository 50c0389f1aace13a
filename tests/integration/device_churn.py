"""`device_churn PROVIDER SEED ROUNDS`: randomly creates, deletes, renames and moves devices, and adds and removes their
bridge ports.

It runs in the network namespace of an ovs-vswitchd whose run directory is OVS_RUNDIR. Names and ifindexes are reused,
often while the daemon is paused. After each round, every device that is a port must exchange frames with the bridge
under its own port number, and be hidden from the host's stack. Every other device must reach the stack of its
namespace, and not the bridge.
"""

import fcntl
import os
import random
import signal
import socket
import struct
import subprocess
import sys
import time
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from itertools import count
from pathlib import Path

from pyovn.runtime.linux.namespaces import within
from tests.waiting import PATIENCE_S, eventually

PORTS = {f"churn{number}": number for number in range(1, 5)}
NAMES = (*PORTS, "spare")
INDEXES = range(500, 506)
WITNESS = 99
ETH_TYPE = 0x88B5
TUNSETIFF = 0x400454CA
TUNSETIFINDEX = 0x400454DA
TAP_WITHOUT_HEADER = 0x1002
FLOWS = "in_port={0},actions=mod_dl_dst:2:0:0:0:0:{0},{1}\nin_port={1},dl_dst=2:0:0:0:0:{0},actions={0}\n"
DESCRIPTIONS = {"ebpf": "eBPF", "python": "Python", "module": "Linux"}


@dataclass(eq=False)
class Device:
    name: str
    index: int
    is_away: bool
    wire: socket.socket | int
    """The other end of a veth pair, or the descriptor of a TAP device."""


def run(*words, text=None):
    return subprocess.run(
        words, input=text, text=True, stdout=subprocess.PIPE, check=True, timeout=4 * PATIENCE_S
    ).stdout


def add_port(name, number):
    return f"-- add-port churn {name} -- set interface {name} ofport_request={number}".split()


def listener(namespace, name=None):
    """A packet socket that sees only the frames that reach the namespace's IP stack, that is, frames that no eBPF
    program, nftables rule or openvswitch module has taken.
    """
    with within(namespace):
        made = socket.socket(socket.AF_PACKET, socket.SOCK_RAW | socket.SOCK_NONBLOCK, socket.htons(ETH_TYPE))
        if name:
            made.bind((name, ETH_TYPE))
    return made


def descriptor(wire):
    return wire if isinstance(wire, int) else wire.fileno()


def received(wire, token):
    """Read the queued frames.

    For each frame that contains `token`, return the port number in the last byte of its destination MAC address.
    """
    numbers = []
    with suppress(OSError):
        while frame := os.read(descriptor(wire), 2000):
            numbers += [frame[5]] * (token in frame)
    return numbers


def send(wire, number, token):
    with suppress(OSError):
        os.write(
            descriptor(wire), bytes((2, 0, 0, 0, 0, number, 2, 0, 0, 0, 1, 1)) + ETH_TYPE.to_bytes(2) + token.ljust(50)
        )


class Churn:
    def __init__(self, seed, cleanup):
        self.random = random.Random(seed)
        self.serial = count()
        self.devices = []
        self.ports = set(PORTS)
        self.steps = []
        self.switch = int(Path(os.environ["OVS_RUNDIR"], "ovs-vswitchd.pid").read_text())
        self.far, self.away = (self._namespace(cleanup) for _ in range(2))
        self.stacks = {False: listener(""), True: listener(self.away)}
        self.witness = self._veth("witness", INDEXES.stop)

    def _namespace(self, cleanup):
        holder = subprocess.Popen(
            ["unshare", "--net", "sh", "-c", "echo; exec cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE
        )
        cleanup.enter_context(holder).stdout.readline()
        return f"/proc/{holder.pid}/ns/net"

    def ip(self, namespace, *lines):
        with within(namespace):
            run("ip", "-batch", "-", text="\n".join(lines) + "\n")

    def _veth(self, name, index):
        serial = next(self.serial)
        self.ip(
            "",
            f"link add {name} index {index} up type veth peer name far{serial} index {1000 + serial} netns {self.far}",
        )
        self.ip(self.far, f"link set far{serial} up")
        return listener(self.far, f"far{serial}")

    def _tap(self, name, index):
        made = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
        fcntl.ioctl(made, TUNSETIFINDEX, struct.pack("i", index))
        fcntl.ioctl(made, TUNSETIFF, struct.pack("16sH22x", name.encode(), TAP_WITHOUT_HEADER))
        self.ip("", f"link set {name} up")
        return made

    def _unused(self, is_away):
        """A name and an index that are free in a namespace, or None."""
        there = [each for each in self.devices if each.is_away == is_away]
        names = [name for name in NAMES if all(each.name != name for each in there)]
        indexes = [index for index in INDEXES if all(each.index != index for each in there)]
        return (self.random.choice(names), self.random.choice(indexes)) if names else None

    def create(self):
        if unused := self._unused(False):
            self.devices.append(Device(*unused, False, self.random.choice((self._veth, self._tap))(*unused)))
            self.steps.append(f"create {unused}")

    def delete(self, device):
        self.ip(self.away * device.is_away, f"link del {device.name}")
        os.close(device.wire) if isinstance(device.wire, int) else device.wire.close()
        self.devices.remove(device)

    def rename(self, device):
        if unused := self._unused(device.is_away):
            self.ip(
                self.away * device.is_away,
                f"link set {device.name} down",
                f"link set {device.name} name {unused[0]} up",
            )
            device.name = unused[0]

    def move(self, device):
        """Move a device to the other namespace. It keeps its ifindex, which a later port may then also have."""
        if all(
            each is device
            or each.is_away == device.is_away
            or (each.name != device.name and each.index != device.index)
            for each in self.devices
        ):
            target = f"/proc/{os.getpid()}/ns/net" if device.is_away else self.away
            with open(target) as namespace:
                self.ip(
                    self.away * device.is_away,
                    f"link set {device.name} netns /proc/{os.getpid()}/fd/{namespace.fileno()}",
                )
            device.is_away = not device.is_away
            self.ip(self.away * device.is_away, f"link set {device.name} up")

    def toggle_port(self):
        name = self.random.choice(list(PORTS))
        run("ovs-vsctl", "--no-wait", *(("del-port", name) if name in self.ports else add_port(name, PORTS[name])))
        self.ports ^= {name}
        self.steps.append(f"toggle port {name}")

    def play_round(self):
        is_paused = self.random.random() < 0.6
        self.steps.append(f"-- round, paused: {is_paused}")
        os.kill(self.switch, signal.SIGSTOP if is_paused else 0)
        try:
            for _ in range(self.random.randint(2, 6)):
                step = self.random.choice(
                    (self.create,) * 3 + (self.delete, self.delete, self.rename, self.move, self.move, self.toggle_port)
                )
                if step in (self.create, self.toggle_port):
                    step()
                elif self.devices:
                    device = self.random.choice(self.devices)
                    self.steps.append(f"{step.__name__} {device.name, device.index, device.is_away}")
                    step(device)
        finally:
            os.kill(self.switch, signal.SIGCONT)

    def faults(self):
        """Send a frame from each device, and a frame from the fixed port `witness` to each port.

        Returns a description of each wrong delivery.
        """
        tokens = {device: b"<%d>" % next(self.serial) for device in self.devices}
        problems = []
        for device, token in tokens.items():
            number = PORTS[device.name] if device.name in self.ports and not device.is_away else 0
            send(device.wire, 0, token)
            for each in PORTS.values():
                send(self.witness, each, token + b"back")
            time.sleep(0.03)
            seen = (
                received(self.witness, token),
                received(device.wire, token + b"back"),
                received(self.stacks[device.is_away], token + b" "),
            )
            if seen != (([number], [number], []) if number else ([], [], [0])):
                problems.append(f"{device}: the witness, the device and the stack got {seen}")
        return problems or self._wrong_rows()

    def _wrong_rows(self):
        here = {device.name for device in self.devices if not device.is_away}
        rows = run(
            "ovs-vsctl", "--format=csv", "--data=bare", "--columns=name,ofport,error", "list", "interface"
        ).splitlines()
        missing = "{0},-1,could not open network device {0} (No such device)"
        wanted = {f"{name},{PORTS[name]}," if name in here else missing.format(name) for name in self.ports}
        return [f"{row} is not among {rows}" for row in wanted - {row.replace('"', "") for row in rows}]


def main(provider, seed, rounds):
    with ExitStack() as cleanup:
        churn = Churn(seed, cleanup)
        bridge = (
            f"set open_vswitch . other_config:datapath-provider={provider} -- add-br churn "
            "-- set-fail-mode churn secure"
        )
        run(
            "ovs-vsctl", "--no-wait", *bridge.split(), *(word for name in PORTS for word in add_port(name, PORTS[name]))
        )
        cleanup.callback(run, "ovs-vsctl", f"--timeout={PATIENCE_S}", "del-br", "churn")
        run("ovs-vsctl", *add_port("witness", WITNESS))
        target = os.environ.get("SWITCH_SOCKET", "ovs-vswitchd")
        assert run("ovs-appctl", "-t", target, "dpif/show-provider").startswith(DESCRIPTIONS[provider])
        run(
            "ovs-ofctl",
            "add-flows",
            "churn",
            "-",
            text="".join(FLOWS.format(number, WITNESS) for number in PORTS.values()),
        )
        for _ in range(rounds):
            churn.play_round()
            try:
                eventually(lambda: not churn.faults())
            except AssertionError:
                sys.exit("\n".join((*churn.steps, *churn.faults())))


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]), int(sys.argv[3]))
