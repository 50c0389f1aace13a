"""Measure what `ovn-copy-connections` costs two gateways, and how long the first copy takes.

    python bench/copies.py [--seconds N] [--short N] [--kernel KERNEL] [--json] [CONNECTIONS]

It needs root, and runs real daemons in network namespaces, on eBPF or the kernel module. The lasting connections are
written straight into the active gateway's table. The short ones are real, and pass its SNAT. The CPU time is that of
ovn-controller and ovs-vswitchd together.

With `--kernel 6.1`, it runs on the module of that Debian kernel in QEMU. The clock there counts instructions, so 1 % of
a core means ten million instructions a second. A real core runs several times as many.
"""

from __future__ import annotations

import argparse
import json
import os
import shlex
import socket
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))

from pyovn.controller.copying.table import WRITES_A_TURN, Write
from pyovn.controller.kernel.conntrack_table import KernelTable
from pyovn.openflow.message import OF15, Hello
from pyovn.openflow.message_registry import HEAD, encode
from pyovn.openflow.messages.connection_records import ConnectionsMod
from pyovn.packet import connection_record
from pyovn.packet.connection_record import Change, Ends, Fields
from pyovn.packet.flow import TCP
from tests.clouds.machines import Machine
from tests.clouds.ovn import Host
from tests.clouds.probes import Pulse
from tests.clouds.site import UPLINK
from tests.integration.gateways import Gateways, Router, running_gateways
from tests.integration.needs import missing
from tests.integration.traffic import inside
from tests.waiting import eventually

ROOT = Path(__file__).resolve().parent.parent
SETTING = "ovn-copy-connections"
BATCH = 500
PORTS = 50_000
SHORT_PORT = 7000
DAY_S = 86400


def has_module() -> bool:
    return Path("/sys/module/openvswitch").exists()


def lasting_record(number: int, zone: int) -> bytes:
    client = (0x0A000100 + number % 200).to_bytes(16)
    server = (0xC6336400 + number // PORTS).to_bytes(16)
    outer = (0xAC184001).to_bytes(16)
    port = 10_000 + number % PORTS
    original = Ends(client, server, port, 443, TCP, 4, zone)
    reply = Ends(server, outer, 443, port, TCP, 4, zone)
    return connection_record.build(Fields(original, reply, bytes(16), bytes(4)))


def fill(gateway: Host, count: int) -> None:
    zones = dict(line.split() for line in gateway.sh("ovn-appctl -t ovn-controller ct-zone-list").splitlines())
    zone = int(zones["r0_snat"])
    if has_module():
        fill_kernel(gateway, count, zone)
    else:
        fill_switch(gateway, count, zone)


def fill_kernel(gateway: Host, count: int, zone: int) -> None:
    with inside(gateway.namespace), closing(KernelTable()) as table:
        for start in range(0, count, WRITES_A_TURN):
            records = [lasting_record(number, zone) for number in range(start, min(start + WRITES_A_TURN, count))]
            table.write(Write(Change.ADD, records, DAY_S))
            assert not table.turn().refused, "the kernel's table is full; raise nf_conntrack_max"


def fill_switch(gateway: Host, count: int, zone: int) -> None:
    with socket.socket(socket.AF_UNIX) as sock:
        sock.connect(str(gateway.directory / "run/br-int.mgmt"))

        def ask(data: bytes) -> None:
            sock.sendall(data)
            _, _, size, _ = HEAD.unpack(sock.recv(HEAD.size, socket.MSG_WAITALL))
            if size > HEAD.size:
                sock.recv(size - HEAD.size, socket.MSG_WAITALL)

        ask(encode(Hello(), OF15, 0))
        for start in range(0, count, BATCH):
            records = (lasting_record(number, zone) for number in range(start, min(start + BATCH, count)))
            ask(encode(ConnectionsMod(Change.ADD, DAY_S, b"".join(records)), OF15, 1))


@contextmanager
def short_connections(client: Machine, server: Machine, rate: int) -> Iterator[list[int]]:
    """Open and close connections at up to `rate` a second. The list's only element counts them."""
    made = [0]
    is_over = threading.Event()

    def run(listener: socket.socket) -> None:
        began = time.monotonic()
        while rate and not is_over.wait(max(0, began + made[0] / rate - time.monotonic())):
            with suppress(OSError), client.socket(socket.AF_INET, socket.SOCK_STREAM) as sock:
                sock.settimeout(1)
                sock.connect((UPLINK, SHORT_PORT))
                listener.accept()[0].close()
            made[0] += 1

    with server.socket(socket.AF_INET, socket.SOCK_STREAM) as listener:
        listener.settimeout(1)
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        listener.bind((UPLINK, SHORT_PORT))
        listener.listen()
        thread = threading.Thread(target=run, args=(listener,))
        thread.start()
        try:
            yield made
        finally:
            is_over.set()
            thread.join()


def cpu_s(gateway: Host) -> float:
    ticks = 0
    for daemon in ("ovn-controller", "ovs-vswitchd"):
        fields = Path(f"/proc/{gateway.pid_of(daemon)}/stat").read_text().rpartition(")")[2].split()
        ticks += int(fields[11]) + int(fields[12])
    return ticks / os.sysconf("SC_CLK_TCK")


def report_load(net: Gateways, title: str, seconds: float, rate: int) -> dict[str, float]:
    with short_connections(net.vms[Router(0)], net.outside, rate) as made:
        time.sleep(3)
        before = [cpu_s(gateway) for gateway in net.gateways]
        count = made[0]
        time.sleep(seconds)
        active, standby = (100 * (cpu_s(gateway) - used) / seconds for gateway, used in zip(net.gateways, before))
        print(
            f"{title}, {(made[0] - count) / seconds:.0f} short connections a second: "
            f"{active:.1f} % of a core on the active gateway, {standby:.1f} % on the standby",
            flush=True,
        )
    return {"active gateway, % of a core": active, "standby, % of a core": standby}


def bfd_flaps(net: Gateways) -> str:
    return "".join(host.vsctl("--bare --columns=bfd_status find Interface bfd:enable=true") for host in net.hosts)


def longest_change_s(net: Gateways, until: Callable[[], bool]) -> float:
    """Change the router's flows again and again, until `until()`; returns the longest wait for the hosts."""

    def change() -> bool:
        net.central.nbctl("--wait=hv lr-route-add r0 192.0.2.0/24 10.0.0.9")
        net.central.nbctl("--wait=hv lr-route-del r0 192.0.2.0/24")
        return True

    with closing(Pulse("changes", change, 0.1)) as pulse:
        pulse.await_answer()
        eventually(until)
        pulse.await_answer()
        return pulse.longest_silence_s() / 2


def first_copy(net: Gateways, count: int) -> None:
    ends_at = time.monotonic() + 5
    usual_s = longest_change_s(net, lambda: time.monotonic() > ends_at)
    sessions = bfd_flaps(net)
    times = []

    def is_copied() -> bool:
        if not times:
            net.configure(SETTING, "true")
            times.append(time.monotonic())
        time.sleep(0.5)
        copying = net.standby.gateway_status()["copying"]
        times.append(time.monotonic())
        return bool(copying and copying["copies"] >= count and not copying["zones_to_receive"])

    during_s = longest_change_s(net, is_copied)
    print(f"First copy: {times[-1] - times[0]:.1f} s")
    print(f"Slowest change of flows: {usual_s:.2f} s before it, {during_s:.2f} s during it")
    print(f"BFD sessions: {'unchanged' if bfd_flaps(net) == sessions else 'disturbed'}", flush=True)


def run_in_guest(options: argparse.Namespace) -> None:
    own = [sys.executable, "bench/copies.py", f"--short={options.short}", f"--seconds={options.seconds}"]
    if options.json:
        own.append("--json")
    # The guest has little memory, so its default table is too small.
    size = 4 * options.connections
    script = f"""
        modprobe -a openvswitch nf_conntrack_netlink
        sysctl -q net.netfilter.nf_conntrack_max={size} net.netfilter.nf_conntrack_buckets={size}
        tests/clouds/enter.sh {shlex.join(own)} {options.connections}
    """
    os.execv(ROOT / "tests/kernels/run.sh", [ROOT / "tests/kernels/run.sh", options.kernel, "bash", "-ec", script])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("connections", type=int, nargs="?", default=100_000)
    parser.add_argument("--short", type=int, default=1000, help="short connections a second")
    parser.add_argument("--seconds", type=float, default=30)
    parser.add_argument("--kernel")
    parser.add_argument("--json", action="store_true", help="end with the CPU times as JSON")
    options = parser.parse_args()
    if options.kernel and not has_module():
        run_in_guest(options)
    if reason := missing("ip", "ethtool"):
        print(f"skipped: this benchmark {reason}")
        return

    with running_gateways() as net:
        net.configure(SETTING, "false")
        net.boot(net.add_routers(1)[0])
        net.await_sessions()
        net.await_service_by(net.first)
        net.central.nbctl("--wait=hv lr-nat-del r0 -- lr-nat-add r0 snat 172.24.64.1 10.0.0.0/16")
        fill(net.first, options.connections)
        without_copies = report_load(net, "Without copies", options.seconds, options.short)
        first_copy(net, options.connections)
        with_copies = report_load(net, "With copies", options.seconds, options.short)
    if options.json:
        print(json.dumps({"with copies": with_copies, "without copies": without_copies}))


if __name__ == "__main__":
    main()
