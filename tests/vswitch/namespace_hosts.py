"""Hosts in network namespaces, each with a real ovsdb-server and ovs-vswitchd."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

from tests.waiting import PATIENCE_S

PINGS = str(Path(__file__).parents[1] / "integration" / "pings.sh")


def our(module: str) -> list[str]:
    """The command line that runs a pyovn program."""
    return [sys.executable, "-c", f"import sys; from pyovn.programs.{module} import main; sys.exit(main())"]


class Lab:
    """Network namespaces for hosts, each with an ovsdb-server and an ovs-vswitchd, and for their simulated VMs."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.name = f"pyovnvs{os.getpid()}"
        self.namespaces: list[str] = []
        self.daemons: list[tuple[str, str]] = []

    def run(self, *words: str, host: str = "", check: bool = True) -> str:
        """Run a command, in the namespace of `host` if given, and return its output."""
        inside = ["ip", "netns", "exec", f"{self.name}-{host}"] if host else []
        folder = str(self.folder / host)
        environment = {
            **os.environ,
            "OVS_RUNDIR": folder,
            "OVS_LOGDIR": folder,
            "OVS_DBDIR": folder,
            "OVS_SYSCONFDIR": folder,
        }
        done = subprocess.run(
            [*inside, *words], env=environment, text=True, capture_output=True, timeout=2 * PATIENCE_S
        )
        assert not check or done.returncode == 0, f"{words}: {done.stdout}{done.stderr}"
        return done.stdout

    def program(self, module: str, *words: str, host: str) -> str:
        """Run a pyovn program on a host, and return its output."""
        return self.run(*our(module), *words, host=host)

    def namespace(self, name: str) -> None:
        """Create a network namespace with its loopback device up."""
        self.run("ip", "netns", "add", f"{self.name}-{name}")
        self.namespaces.append(name)
        self.run("ip", "link", "set", "lo", "up", host=name)

    def start(self, host: str) -> None:
        """Start a host's ovsdb-server and ovs-vswitchd."""
        folder = self.folder / host
        folder.mkdir()
        self.program("ovsdb_tool", "create", f"{folder}/conf.db", f"{self.folder}/schemas/vswitch.ovsschema", host=host)
        self.daemon(host, "ovsdb_server", "ovsdb-server", f"--remote=punix:{folder}/db.sock", f"{folder}/conf.db")
        self.vsctl(host, "--no-wait", "init")
        self.start_switch(host)

    def start_switch(self, host: str) -> None:
        """Start or restart a host's ovs-vswitchd."""
        self.daemon(host, "ovs_vswitchd", "ovs-vswitchd", f"unix:{self.folder}/{host}/db.sock")

    def daemon(self, host: str, module: str, name: str, *words: str) -> None:
        """Start a pyovn daemon on a host, and register it for `stop`."""
        stem = f"{self.folder}/{host}/{name}"
        if (host, f"{stem}.ctl") not in self.daemons:
            self.daemons.append((host, f"{stem}.ctl"))
        files = [f"--pidfile={stem}.pid", f"--unixctl={stem}.ctl", f"--log-file={stem}.log"]
        self.program(module, "--detach", "--no-chdir", *files, *words, host=host)

    def vsctl(self, host: str, *words: str) -> str:
        """Run ovs-vsctl on a host."""
        return self.program("ovs_vsctl", f"--timeout={PATIENCE_S}", *words, host=host)

    def machine(self, host: str, name: str, address: str) -> None:
        """Create a simulated VM in its own namespace, attached to the host's br0 through an internal port."""
        self.namespace(name)
        self.vsctl(host, "add-port", "br0", name, "--", "set", "interface", name, "type=internal")
        self.run("ip", "link", "set", name, "netns", f"{self.name}-{name}", host=host)
        self.run("ip", "addr", "add", f"{address}/24", "dev", name, host=name)
        self.run("ip", "link", "set", name, "up", host=name)
        self.patient_arp(name, name)

    def patient_arp(self, name: str, device: str) -> None:
        """Allow more ARP retries on a device, because Linux would drop packets that wait for resolution after three
        seconds.
        """
        self.run(
            "ip", "ntable", "change", "name", "arp_cache", "dev", device, "mcast_probes", str(PATIENCE_S), host=name
        )

    def ping(self, name: str, address: str) -> str:
        """Ping three times from a simulated VM. Each ping must be answered."""
        return self.run("sh", PINGS, "3", "-i", "0.2", address, host=name)

    def stop(self) -> None:
        """Stop the daemons and delete the namespaces."""
        for host, socket in reversed(self.daemons):
            self.run(*our("ovs_appctl"), "-t", socket, "exit", host=host, check=False)
        for name in reversed(self.namespaces):
            self.run("ip", "netns", "del", f"{self.name}-{name}", check=False)
