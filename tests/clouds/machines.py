"""Machines, which are network namespaces with a directory, and the Ethernet segments between them."""

import contextlib
import os
import signal
import socket
import subprocess
import sys
from pathlib import Path

from tests.integration.needs import SYSTEM_PATH
from tests.integration.traffic import inside
from tests.waiting import PATIENCE_S, eventually

GUEST = f"{sys.executable} -S {Path(__file__).with_name('guest.py')}"
"""The command for the programs in `guest.py`."""
INSTALLATION = Path(os.environ.get("PYOVN_INSTALLATION") or sys.prefix).resolve()
"""The installation of pyovn that is tested."""
_STOP_S = 10
_DIRECTORIES = {"RUNDIR": "run", "LOGDIR": "log", "DBDIR": "etc", "SYSCONFDIR": "etc"}


class Machine:
    """A network namespace. The OVN and Open vSwitch programs that run in it keep their files in its directory.

    The namespace is new, unless it is that of an existing `process`.
    """

    def __init__(self, parent, name, process=None):
        self.name = name
        self.namespace = name if os.environ.get("PYOVN_ISOLATED") else f"pyovn{os.getpid()}-{parent.name}-{name}"
        """Outside `enter.sh`, all sites share the names of network namespaces."""
        self.directory = parent / name
        self.port = "internet"
        """The name by which `pyovn why` knows the machine: its logical port, if it has one."""
        self.environment = {**os.environ, "PATH": f"{INSTALLATION}/bin:{SYSTEM_PATH}"}
        for variable, place in _DIRECTORIES.items():
            (self.directory / place).mkdir(parents=True, exist_ok=True)
            self.environment[f"OVS_{variable}"] = self.environment[f"OVN_{variable}"] = str(self.directory / place)
        self._services = {}
        words = ("attach", self.namespace, str(process)) if process else ("add", self.namespace)
        subprocess.run(["ip", "netns", *words], check=True)
        self.sh("ip link set lo up")

    def __repr__(self):
        return self.name

    def _command(self, script):
        return ["ip", "netns", "exec", self.namespace, "bash", "-e", "-c", script]

    def run(self, script, seconds=PATIENCE_S):
        """Run a shell script, and return its `CompletedProcess`. Both output streams are in `stdout`."""
        command = ["timeout", "--kill-after=2", str(seconds), *self._command(script)]
        streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        return subprocess.run(command, env=self.environment, cwd=self.directory, text=True, **streams)

    def sh(self, script, seconds=PATIENCE_S):
        """Run a shell script that must succeed, and return its output."""
        done = self.run(script, seconds)
        assert not done.returncode, f"{self.name}: {script}: exit status {done.returncode}\n{done.stdout}"
        return done.stdout.rstrip()

    def succeeds(self, script):
        return not self.run(script).returncode

    def start(self, service, script):
        """Run a script in the background, instead of the one that had this name.

        Its output goes to `log/SERVICE.out`.
        """
        self.stop(service)
        with (self.directory / "log" / f"{service}.out").open("a") as log:
            streams = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log}
            self._services[service] = subprocess.Popen(
                self._command(script), env=self.environment, cwd=self.directory, start_new_session=True, **streams
            )

    def stop(self, service):
        """End a background script and its children, if it runs."""
        if (process := self._services.pop(service, None)) is None:
            return
        with contextlib.suppress(ProcessLookupError, subprocess.TimeoutExpired):
            os.killpg(process.pid, signal.SIGTERM)
            process.wait(_STOP_S)
        # A child keeps its sockets until it has ended too.
        eventually(lambda: _is_gone_after_kill(process))

    def log(self, name):
        """The text of a file in the log directory."""
        return (self.directory / "log" / name).read_text(errors="replace")

    def socket(self, family, kind, protocol=0):
        with inside(self.namespace):
            return socket.socket(family, kind, protocol)

    def serve(self):
        """Start the servers that answer probes."""
        self.start("servers", f"exec {GUEST} serve {self.name}")
        eventually(lambda: self.sh("ss -Htln sport = 22"))

    def complete_checksums(self, device):
        """Turn a device's transmit offloads off, for a reader of its frames that would forward partial checksums as
        they are.
        """
        self.sh(f"ethtool -K {device} tx off")

    def answer_bfd(self):
        """Start the service `bfd`, which accepts a BFD session from any neighbor."""
        self.start("bfd", f"exec {GUEST} bfd")

    def remove(self):
        """End all processes of the machine, and delete its namespace."""
        for service in list(self._services):
            self.stop(service)
        for pid in subprocess.check_output(["ip", "netns", "pids", self.namespace], text=True).split():
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(pid), signal.SIGKILL)
        subprocess.run(["ip", "netns", "del", self.namespace], check=True)


def _is_gone_after_kill(leader):
    """Kill a process group. Returns whether it had ended already."""
    leader.poll()
    try:
        os.killpg(leader.pid, signal.SIGKILL)
    except ProcessLookupError:
        return True
    return False


class Fabric(Machine):
    """The physical network. Each of its segments is a Linux bridge."""

    def __init__(self, parent):
        super().__init__(parent, "fabric")
        self._segments = set()
        self.sh("sysctl -qw net.ipv6.conf.default.disable_ipv6=1")

    def connect(self, machine, segment, *addresses):
        """Give a machine a device with the segment's name. The other end of its cable is `MACHINE-SEGMENT`."""
        if segment not in self._segments:
            self._segments.add(segment)
            self.sh(f"ip link add {segment} up type bridge mcast_snooping 0 forward_delay 0")
        far = f"{machine.name}-{segment}"
        self.sh(f"ip link add {far} up master {segment} type veth peer name {segment} netns {machine.namespace}")
        machine.sh(f"ip link set {segment} up")
        for address in addresses:
            machine.sh(f"ip address add {address} dev {segment}" + " nodad" * (":" in address))

    @contextlib.contextmanager
    def wrong_vlan(self, machine, segment):
        """Let a machine's cable keep its carrier, but lead nowhere, during the block."""
        cable = f"{machine.name}-{segment}"
        self.sh(f"ip link set {cable} nomaster")
        try:
            yield
        finally:
            self.sh(f"ip link set {cable} master {segment}")

    def cables_of(self, machine):
        return self.sh(f"cd /sys/class/net; echo {machine.name}-*").split()

    @contextlib.contextmanager
    def cut_off(self, machine, *segments):
        """Unplug a machine from some segments, or from all, during the block."""
        cables = [f"{machine.name}-{segment}" for segment in segments] or self.cables_of(machine)
        self.sh("; ".join(f"ip link set {cable} down" for cable in cables))
        try:
            yield
        finally:
            self.sh("; ".join(f"ip link set {cable} up" for cable in cables))
