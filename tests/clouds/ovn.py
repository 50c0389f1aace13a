"""The machines that run OVN: the central node and the hosts. Their daemons are started as the manual says."""

import contextlib
import json
import re
import uuid

from tests.clouds.machines import Machine
from tests.waiting import PATIENCE_S

CENTRAL = "10.255.0.254"
NORTHBOUND = f"tcp:{CENTRAL}:6641"
SOUTHBOUND = f"tcp:{CENTRAL}:6642"
_COMPLAINT = re.compile(r"^.*\|(?:WARN|ERR|EMER)\|.*$|^Traceback.*$", re.MULTILINE)
_OF_A_BUSY_MACHINE = re.compile(r"\|timeval\|")


class Node(Machine):
    """A machine with OVN's daemons: ours, or those of the upstream installation in the directory `upstream`."""

    def __init__(self, parent, name, upstream=None):
        super().__init__(parent, name)
        self.upstream, self._own_path = upstream, self.environment["PATH"]
        self.use_programs(upstream)
        if upstream:
            # The scripts of a copied installation would use the files of the original.
            places = {"OVS_BINDIR": "bin", "OVS_SBINDIR": "sbin", "OVN_PKGDATADIR": "share/ovn"}
            self.environment |= {variable: f"{upstream}/{place}" for variable, place in places.items()}

    def use_programs(self, installation):
        """Let later commands run the programs of the installation in a directory, or with None the tested ones."""
        folders = []
        if installation:
            for product in ("ovn", "openvswitch"):
                (self.directory / "etc" / product).mkdir(exist_ok=True)
                folders.append(f"{installation}/share/{product}/scripts")
            folders += f"{installation}/bin", f"{installation}/sbin"
        self.environment["PATH"] = ":".join((*folders, self._own_path))

    def pid_of(self, daemon):
        return int((self.directory / "run" / f"{daemon}.pid").read_text())

    def complaints(self):
        """The warnings, errors and tracebacks in the daemons' logs, without those about a lack of CPU time."""
        found = []
        for file in sorted((self.directory / "log").glob("*.log")):
            lines = _COMPLAINT.findall(file.read_text(errors="replace"))
            found += [f"{self.name}/{file.name}: {line}" for line in lines if not _OF_A_BUSY_MACHINE.search(line)]
        return found


class Central(Node):
    """Both databases and ovn-northd, on the segment `mgmt`."""

    def __init__(self, parent, fabric, upstream=None):
        super().__init__(parent, "central", upstream)
        fabric.connect(self, "mgmt", f"{CENTRAL}/24")
        self.sh("ovn-ctl start_northd")
        self.nbctl(f"set-connection ptcp:6641:{CENTRAL} -- set Connection . inactivity_probe=60000")
        self.sbctl(f"set-connection ptcp:6642:{CENTRAL} -- set Connection . inactivity_probe=60000")
        self.databases = [self.directory / "etc" / f"ovn{name}_db.db" for name in ("nb", "sb")]

    def nbctl(self, words):
        return self.sh(f"ovn-nbctl --timeout={PATIENCE_S} {words}")

    def sbctl(self, words):
        return self.sh(f"ovn-sbctl --timeout={PATIENCE_S} {words}")

    def sync(self):
        """Wait until all hosts have applied the northbound database."""
        self.nbctl("--wait=hv sync")

    def hostname_of(self, port):
        """The hostname of the chassis that has claimed a port; empty if none has."""
        chassis = self.sbctl(f"--bare --columns=chassis find Port_Binding logical_port={port}")
        return chassis and self.sbctl(f"--bare --columns=hostname list Chassis {chassis}")


class Host(Node):
    """A hypervisor on the segments `mgmt`, `tunnel` and `public`.

    The last is in the bridge br-ex, for the physical network `public`.
    """

    def __init__(self, parent, fabric, number, *, is_gateway=False, upstream=None, join=None, on_module=False):
        """`join` takes the host, and connects it to its databases. Without it, the host connects to `Central`.

        Upstream's switch gets its userspace datapath unless `on_module`, because the kernel may lack the module.
        """
        super().__init__(parent, f"h{number}", upstream)
        self._is_netdev = bool(upstream) and not on_module
        self.hostname = f"{self.name}.cloud.test"
        self.chassis = str(uuid.uuid5(uuid.NAMESPACE_DNS, self.hostname))
        self.tunnel_address = f"192.168.1.{number}"
        self.sh("sysctl -qw net.ipv6.conf.default.addr_gen_mode=1 net.ipv6.conf.default.accept_ra=0")
        fabric.connect(self, "mgmt", f"10.255.0.{number}/24")
        for segment in ("tunnel", "public"):
            fabric.connect(self, segment)
        self.start_switch()
        settings = {
            "hostname": self.hostname,
            "ovn-encap-type": "geneve",
            "ovn-encap-ip": self.tunnel_address,
            "ovn-bridge-mappings": "public:br-ex",
            "ovn-chassis-mac-mappings": f"public:02:00:00:00:ee:{number:02x}",
        }
        if is_gateway:
            settings["ovn-cms-options"] = "enable-chassis-as-gw"
        if self._is_netdev:
            settings["ovn-bridge-datapath-type"] = "netdev"
            self._add_bridge("br-tunnel", "tunnel")
            self.sh(
                "ip link set br-tunnel up; "
                "sysctl -qw net.ipv4.conf.tunnel.arp_ignore=8 net.ipv4.conf.tunnel.rp_filter=1"
            )
        self.sh(f"ip address add {self.tunnel_address}/24 dev {'br-tunnel' if self._is_netdev else 'tunnel'}")
        self._add_bridge("br-ex", "public")
        self.vsctl("set Open_vSwitch . " + " ".join(f"external_ids:{key}={value}" for key, value in settings.items()))
        if join:
            join(self)
        else:
            self.connect(SOUTHBOUND)

    def connect(self, remote):
        settings = f"external_ids:ovn-remote='\"{remote}\"' external_ids:ovn-remote-probe-interval=60000"
        self.vsctl(f"set Open_vSwitch . {settings}")
        self.start_controller()

    def _add_bridge(self, name, device):
        self.vsctl(
            f"add-br {name} -- add-port {name} {device}"
            + f" -- set Bridge {name} datapath_type=netdev" * self._is_netdev
        )

    def start_switch(self, verb="start"):
        self.sh(f"ovs-ctl {verb} --system-id={self.chassis}")

    def start_controller(self, verb="start"):
        self.sh(f"ovn-ctl {verb}_controller")

    def vsctl(self, words):
        return self.sh(f"ovs-vsctl --timeout={PATIENCE_S} {words}")

    def configure(self, key, value):
        """Set a key of the host's `external_ids`, or remove it if the value is None."""
        if value is None:
            self.vsctl(f"--no-wait remove Open_vSwitch . external_ids {key}")
        else:
            self.vsctl(f"--no-wait set Open_vSwitch . external_ids:{key}='\"{value}\"'")

    @contextlib.contextmanager
    def configured(self, key, value):
        self.configure(key, value)
        try:
            yield
        finally:
            self.configure(key, None)

    def gateway_status(self):
        return json.loads(self.sh("ovn-appctl -t ovn-controller gateway-status"))

    def counter(self, name):
        """A coverage counter of ovs-vswitchd."""
        return int(self.sh(f"ovs-appctl coverage/read-counter {name}"))
