"""The daemons of a busy host, and the ways to send it packets and to read its counters."""

from __future__ import annotations

import json
import re
import socket
import subprocess
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from itertools import groupby
from pathlib import Path

from host import OURS, await_file
from startup import find_program

from pyovn.schemas import sb, vswitch
from support.hypervisor.network import LOCAL_END, REMOTE_END, Packets, TunnelKeys, is_remote, network_commands
from support.reference import transact
from support.tenants import QUIET, Central, Host

BATCH = 30
"""The number of frames that fit into a dummy device's queue and into a port's upcall queue."""
IDLE_S, IDLE_SHARE = 0.3, 0.25
"""ovs-vswitchd counts as idle once it uses less than `IDLE_SHARE` of a core for `IDLE_S` seconds."""


class Site:
    """A central node, the measured host, and its standby gateways."""

    def __init__(self, work: Path, programs: Path, stack: ExitStack, *, is_dummy: bool) -> None:
        self._programs = programs
        self._is_dummy = is_dummy
        self._stack = stack
        self.is_ours = programs == OURS
        self._is_userspace = not is_dummy and not self.is_ours and not Path("/sys/module/openvswitch").exists()
        """Whether the switch is Open vSwitch with its userspace datapath on real devices."""
        self._sockets: dict[str, socket.socket] = {}
        self.central = Central(work / "central", OURS)
        self.hosts = [Host(work / f"host{number}", OURS) for number in range(3 if is_dummy else 1)]
        self.host = self.hosts[0]
        for node in (self.central, *self.hosts):
            stack.callback(node.close)

    def start(self, vms: int) -> None:
        """Start all daemons, and wait until the VMs have their flows."""
        self.central.begin()
        self.central.compile()
        self.nbctl(*network_commands(vms, [host.path.name for host in self.hosts]))
        for number, host in enumerate(self.hosts):
            self._start_host(number, host)
        self.pid = self.host.running["switch"].pid
        self._control = self._stack.enter_context(socket.socket(socket.AF_UNIX))
        self._control.connect(str(self.host.path / "switch.ctl"))
        self._add_devices("br-ex", ["out"])
        self._connect_remote_host()
        self._bind_remote_vms([f"vm{vm}" for vm in range(vms) if is_remote(vm)])
        self.plug([f"vm{vm}" for vm in range(vms) if not is_remote(vm)])
        deadline = time.monotonic() + 60
        while self.appctl("bfd/show").count("Forwarding: true") < len(self.hosts) - 1:
            assert time.monotonic() < deadline, "BFD does not come up"
            time.sleep(0.5)
        self.nbctl()
        # Wait out the GARPs that are sent for the routers during the first 15 seconds, so that they do not affect the
        # measurements.
        time.sleep(16)
        self._flaps = self._all_flaps()

    def _start_host(self, number: int, host: Host) -> None:
        host.create("db", vswitch)
        host.serve("db")
        host.db = host.client("db")
        ids = {"system-id": host.path.name, "ovn-encap-type": "geneve", "ovn-encap-ip": f"192.0.2.{number + 1}"}
        ids["ovn-bridge-mappings"] = "physnet:br-ex"
        ids |= {"ovn-bridge-datapath-type": "netdev"} if self._is_userspace else {}
        settings = [*(f"external_ids:{key}={value}" for key, value in ids.items()), "other_config:max-idle=3600000"]
        host.vsctl(
            "--no-wait", "init", "--", "set", "Open_vSwitch", ".", *settings, "other_config:min-revalidate-pps=0"
        )
        host.point_to(self.central.remote("sb"))
        options = [*QUIET, f"--unixctl={host.path}/switch.ctl", f"--log-file={host.path}/switch.log", host.remote("db")]
        options += ["--enable-dummy=system", "--disable-system"] * self._is_dummy
        host.start("switch", find_program(self._programs, "ovs-vswitchd"), *options)
        await_file(host.path / "switch.ctl")
        self.add_bridge(host, "br-int", "fail_mode=secure")
        self.add_bridge(host, "br-ex")
        if self._is_dummy:
            self._connect_underlay(number, host)
        host.daemon("controller", "ovn-controller", host.remote("db"))

    def add_bridge(self, host: Host, name: str, *settings: str) -> None:
        host.vsctl(
            "add-br",
            name,
            "--",
            "set",
            "Bridge",
            name,
            f"datapath_type={'netdev' if self._is_userspace else 'system'}",
            *settings,
        )

    def _connect_remote_host(self) -> None:
        """Add the port `under`, behind which the remote end of the tunnel seems to be."""
        mac, address = LOCAL_END
        remote_mac, remote = REMOTE_END
        if self._is_userspace:
            self.add_bridge(self.host, "br-phys")
        if self._is_dummy or self._is_userspace:
            self.host.vsctl("set", "Bridge", "br-phys", f'other_config:hwaddr="{mac}"')
            self._add_devices("br-phys", ["under"])
            self.appctl("fdb/add", "br-phys", "under", "0", remote_mac)
        else:
            self._add_veths(["under"])
            _ip(f"link set under address {mac}")
        if not self._is_dummy:
            device = "br-phys" if self._is_userspace else "under"
            _ip(
                f"link set {device} up",
                f"address add {address}/24 dev {device}",
                f"neighbor add {remote} lladdr {remote_mac} dev {device}",
            )
        if self._is_dummy or self._is_userspace:
            self.appctl("tnl/neigh/aging", "3600")
            self.appctl("tnl/neigh/set", "br-phys", remote, remote_mac)

    def _bind_remote_vms(self, ports: Sequence[str]) -> None:
        self.central.nbctl("--wait=sb", "sync")
        binds = [word for port in ports for word in ("--", "lsp-bind", port, "remote")]
        # Without the chassis's features, ovn-northd would write flows for old hosts.
        words = [find_program(OURS, "ovn-sbctl"), f"--db={self.central.remote('sb')}"]
        subprocess.run([*words, "wait-until", "Chassis", self.host.path.name], check=True)
        features = subprocess.check_output(
            [*words, "get", "Chassis", self.host.path.name, "other_config"], text=True
        ).strip()
        remote = [
            "chassis-add",
            "remote",
            "geneve",
            REMOTE_END[1],
            "--",
            "set",
            "Chassis",
            "remote",
            f"other_config={features}",
        ]
        subprocess.run([*words, *remote, *binds], check=True)

    def tunnel_keys(self) -> TunnelKeys:
        """The tunnel keys that ovn-northd has assigned."""
        selects = [{"op": "select", "table": table, "where": []} for table in ("Datapath_Binding", "Port_Binding")]
        datapaths, ports = (result["rows"] for result in transact(self.central.client("sb"), sb.SCHEMA, selects))
        keys = {row["_uuid"][1]: row["tunnel_key"] for row in datapaths}
        return {row["logical_port"]: (keys[row["datapath"][1]], row["tunnel_key"]) for row in ports}

    def _connect_underlay(self, number: int, host: Host) -> None:
        """Connect the measured host to each other host by a dummy device on a Unix socket."""
        host.vsctl("add-br", "br-phys")
        for cable in range(1, len(self.hosts)) if not number else (number,):
            end = f"stream=unix:{self.host.path}/cable{cable}" if number else f"pstream=punix:{host.path}/cable{cable}"
            host.vsctl(
                "add-port",
                "br-phys",
                f"cable{cable}",
                "--",
                "set",
                "Interface",
                f"cable{cable}",
                "type=dummy",
                f"options:{end}",
            )
        host.run(
            "ovs-appctl", "-t", host.path / "switch.ctl", "netdev-dummy/ip4addr", "br-phys", f"192.0.2.{number + 1}/24"
        )

    def nbctl(self, *commands: str) -> None:
        """Run `ovn-nbctl` commands in which ~ is a space within an argument. Without commands, wait for the hosts."""
        words = [word.replace("~", " ") for word in " -- ".join(commands).split()]
        self.central.nbctl("--", *words) if commands else self.central.nbctl("--wait=hv", "sync")

    def ofctl(self, *words: str | Path) -> None:
        """Run the `ovs-ofctl` of the same implementation as the measured ovs-vswitchd."""
        subprocess.run(
            [find_program(self._programs, "ovs-ofctl"), *words], check=True, env={"OVS_RUNDIR": str(self.host.path)}
        )

    def appctl(self, command: str, *words: str) -> str:
        """Run an ovs-appctl command over the open control socket, which avoids starting a process."""
        self._control.sendall(json.dumps({"method": command, "params": words, "id": 0}).encode())
        data = bytearray()
        while part := self._control.recv(1 << 22):
            data += part
            if data.rstrip().endswith(b"}") and (reply := _decoded(data)):
                assert not reply.get("error"), reply
                return reply["result"]
        raise ConnectionError("ovs-vswitchd closed the control connection")

    def plug(self, ports: Sequence[str]) -> None:
        """Attach VM interfaces to br-int and wait until ovn-controller has installed their flows."""
        self._add_devices("br-int", ports)
        for port in ports:
            self.host.await_installed(port)

    def unplug(self, port: str) -> None:
        """Remove a VM's interface."""
        self.host.vsctl("del-port", port)
        if not self._is_dummy:
            self._sockets.pop(port).close()
            _ip(f"link del {port}")

    def _add_devices(self, bridge: str, ports: Sequence[str]) -> None:
        if not self._is_dummy:
            self._add_veths(ports)
        each = (
            f"-- add-port {bridge} {{0}} -- set Interface {{0}} external_ids:iface-id={{0}}"
            + " type=dummy" * self._is_dummy
        )
        self.host.vsctl(*(word for port in ports for word in each.format(port).split()))

    def _add_veths(self, ports: Sequence[str]) -> None:
        Path("/proc/sys/net/ipv6/conf/default/disable_ipv6").write_text("1")
        _ip(*(f"link add {port} up type veth peer name {port}-in\nlink set {port}-in up" for port in ports))
        for port in ports:
            self._sockets[port] = self._stack.enter_context(socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0))
            self._sockets[port].bind((f"{port}-in", 0))

    def send(self, packets: Packets, batch: int = BATCH) -> None:
        """Inject frames into ports, no faster than ovs-vswitchd processes them.

        Frames from the external port go first.
        """
        for port, group in groupby(sorted(packets, key=lambda packet: packet[0]), key=lambda packet: packet[0]):
            frames = [frame for _, frame in group]
            for start in range(0, len(frames), batch):
                self._send_batch(port, frames[start : start + batch])

    def send_now(self, port: str, frame: bytes) -> None:
        """Inject a frame into a real device, without waiting."""
        self._sockets[port].send(frame)

    def _send_batch(self, port: str, frames: list[bytes]) -> None:
        if not self._is_dummy:
            for frame in frames:
                self._sockets[port].send(frame)
            self.await_idle(0.003)
            return
        self.appctl("netdev-dummy/receive", port, *(frame.hex() for frame in frames))
        # Wait until ovs-vswitchd sleeps, so that the dummy device's queue cannot overflow. Open vSwitch may accept many
        # commands before it empties the queue, but it always empties the queue before it sleeps.
        while _is_running(Path(f"/proc/{self.pid}/stat").read_text()):
            time.sleep(0.0005)

    def transmitted(self) -> int:
        """The number of frames that ovs-vswitchd has sent to the VMs, to the external port and to the remote host."""
        words = [find_program(OURS, "ovs-ofctl"), "--names", "dump-ports"]
        bridges = ("br-int", "br-ex", "br-phys") if self._is_dummy else ("br-int", "br-ex")
        text = "".join(
            subprocess.check_output([*words, f"unix:{self.host.path}/{name}.mgmt"], text=True) for name in bridges
        )
        sent = sum(map(int, re.findall(r'port +"?(?:vm\d+|out|under)"?:.*\n +tx pkts=(\d+)', text)))
        if self._is_dummy:
            return sent
        return sent + int(Path("/proc/self/net/dev").read_text().partition(" under:")[2].split()[9])

    def purge(self) -> None:
        """Delete all megaflows."""
        self.appctl("revalidator/purge")
        self.await_idle()

    def megaflows(self) -> list[str]:
        """The lines of `dpctl/dump-flows`."""
        return [line for line in self.appctl("dpctl/dump-flows").splitlines() if "actions:" in line]

    def misses(self) -> int:
        """The number of datapath lookups that missed, from `dpctl/show`."""
        return sum(map(int, re.findall(r"missed:(\d+)", self.appctl("dpctl/show"))))

    def bfd_flaps(self) -> int:
        """The number of BFD state changes since `start`."""
        return self._all_flaps() - self._flaps

    def _all_flaps(self) -> int:
        words = [
            find_program(OURS, "ovs-vsctl"),
            f"--db={self.host.remote('db')}",
            "--columns=bfd_status",
            "list",
            "Interface",
        ]
        return sum(map(int, re.findall(r'flap_count="(\d+)"', subprocess.check_output(words, text=True))))

    def cpu_s(self) -> float:
        """The CPU seconds of all threads of ovs-vswitchd."""
        return self.host.cpu_s("switch")

    def await_idle(self, seconds: float = IDLE_S) -> None:
        """Wait until ovs-vswitchd is idle, for at most two minutes."""
        for _ in range(int(120 / seconds)):
            before = self._runnable_s()
            time.sleep(seconds)
            if self._runnable_s() - before < IDLE_SHARE * seconds and not self._is_runnable():
                return

    def _runnable_s(self) -> float:
        """The seconds that ovs-vswitchd has spent running or waiting for a CPU."""
        return sum(sum(map(int, text.split()[:2])) for text in _of_threads(self.pid, "schedstat")) / 1e9

    def _is_runnable(self) -> bool:
        return any(map(_is_running, _of_threads(self.pid, "stat")))


def _ip(*commands: str) -> None:
    subprocess.run(["ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)


def _is_running(stat: str) -> bool:
    return stat.rpartition(") ")[2][0] == "R"


def _of_threads(pid: int, name: str) -> Iterator[str]:
    """The text of a file in /proc for each thread of a process. A thread may end meanwhile."""
    for path in Path(f"/proc/{pid}/task").glob(f"*/{name}"):
        with suppress(FileNotFoundError, ProcessLookupError):
            yield path.read_text()


def _decoded(data: bytearray) -> dict[str, str] | None:
    try:
        return json.loads(data)
    except ValueError:
        return None


@contextmanager
def running(work: Path, programs: Path, vms: int, *, is_dummy: bool) -> Iterator[Site]:
    """Run a `Site` with the ovs-vswitchd from the directory `programs` during the block."""
    with ExitStack() as stack:
        site = Site(work, programs, stack, is_dummy=is_dummy)
        site.start(vms)
        yield site
