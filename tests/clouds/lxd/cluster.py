"""An LXD cluster of three hosts, from the unpacked packages, and its containers."""

import json
import os
import shlex

from tests.clients.machine import HARMLESS
from tests.clouds import probes
from tests.clouds.machines import Machine
from tests.clouds.ovn import NORTHBOUND, Central, Host
from tests.clouds.site import UPLINK, UPLINK6, WORLD
from tests.integration.needs import DEBIAN
from tests.waiting import eventually

ROUTED = "203.0.113.0/24"
"""The addresses that the physical router expects behind the uplink, besides those of the uplink's own subnet."""
_PASSWORD = "cluster"
_UPLINK_SETTINGS = f"""
    ipv4.gateway={UPLINK}/24 ipv4.ovn.ranges=172.24.4.100-172.24.4.120 ipv4.routes={ROUTED} dns.nameservers={WORLD}
    ipv6.gateway={UPLINK6}/64 ipv6.routes=2001:db8:a00::/48
"""
_IMAGE = f"""
    mkdir -p rootfs/sbin rootfs/proc rootfs/sys rootfs/dev rootfs/etc
    cp {DEBIAN.parent}/bin/busybox rootfs/sbin/init
    echo '::respawn:/sbin/sleep 1000000' >rootfs/etc/inittab; ln -s init rootfs/sbin/sleep
    printf 'architecture: %s\\ncreation_date: 1\\n' $(uname -m) >metadata.yaml
    tar -cf image.tar metadata.yaml rootfs
    lxc image import image.tar --alias idle
"""
"""A script that imports an image whose containers do nothing. The harness runs its own programs in their network
namespaces.
"""


def is_installed():
    return (DEBIAN / "bin/lxd").exists()


class Member(Host):
    """A host with an LXD server, which has a cgroup of its own for its containers."""

    def __init__(self, parent, fabric, number):
        super().__init__(parent, fabric, number)
        self.address = f"10.255.0.{number}:8443"
        self.environment["PATH"] += f":{DEBIAN}/bin"
        self.environment |= {"LXD_DIR": str(self.directory / "run/lxd"), "LXD_CONF": str(self.directory / "etc/lxc")}
        self._cgroup = f"/sys/fs/cgroup/pyovn-lxd-{os.getpid()}-{self.name}"
        mount = "mount -t cgroup2 none /sys/fs/cgroup"
        server = f"unshare --cgroup --ipc --uts sh -ec 'umount /sys/fs/cgroup; {mount}; exec lxd'"
        self.start(
            "lxd",
            f"{mount}; mkdir {self._cgroup}; echo $$ >{self._cgroup}/cgroup.procs; "
            f"exec {shlex.join(HARMLESS)} {server}",
        )
        self.sh("lxd waitready")

    def initialize(self, first):
        """Create the cluster, or join that of the member `first`."""
        cluster = {"server_name": self.name, "enabled": True}
        settings = {"core.https_address": self.address, "core.trust_password": _PASSWORD}
        if first is not self:
            certificate = (first.directory / "run/lxd/cluster.crt").read_text()
            cluster |= {"server_address": self.address, "cluster_address": first.address}
            cluster |= {"cluster_certificate": certificate, "cluster_password": _PASSWORD}
            settings = {}
        self.sh(f"lxd init --preseed <<<{shlex.quote(json.dumps({'config': settings, 'cluster': cluster}))}")

    def remove(self):
        self.run(
            f"mount -t cgroup2 none /sys/fs/cgroup; echo 1 >{self._cgroup}/cgroup.kill; sleep 1; "
            f"find {self._cgroup} -type d -delete"
        )
        super().remove()


class Container(Machine):
    """The network namespace of a running container, with an address from DHCP."""

    def __init__(self, cluster, name):
        state = cluster.query(f"instances/{name}/state")
        super().__init__(cluster.site.directory, name, process=state["pid"])
        self.sh("ip link set eth0 up")
        self.lease = probes.lease(self)
        self.ip = self.lease["ip_address"]
        instance = cluster.query(f"instances/{name}")["config"]["volatile.uuid"]
        self.port = next(
            port
            for port in cluster.central.nbctl("--bare --columns=name list Logical_Switch_Port").split()
            if instance in port
        )
        self.serve()

    @property
    def ip6(self):
        """The address from router advertisements; empty until there is one."""
        lines = self.sh("ip -6 -brief address show dev eth0 scope global -tentative").split()
        return lines[2].partition("/")[0] if lines else ""


class Cluster:
    """LXD on a site, with the uplink network `public`. Each member can be a gateway."""

    def __init__(self, site):
        self.site = site
        self.central = site.central = site.add(Central(site.directory, site.fabric))
        self.hosts = [site.add(Member(site.directory, site.fabric, number)) for number in (1, 2, 3)]
        for host in self.hosts:
            host.initialize(self.hosts[0])
        for host in self.hosts:
            self.lxc(f"storage create default dir --target {host.name}")
            self.lxc(f"network create public --type physical parent=br-ex --target {host.name}")
        self.lxc("storage create default dir")
        self.lxc("profile device add default root disk path=/ pool=default")
        self.lxc("profile set default security.privileged=true raw.lxc=lxc.cgroup.relative=1")
        self.lxc(f"config set network.ovn.northbound_connection {NORTHBOUND}")
        self.lxc(f"network create public --type physical {_UPLINK_SETTINGS}")
        self.hosts[0].sh(_IMAGE)

    def lxc(self, words):
        return self.hosts[0].sh("lxc " + " ".join(words.split()))

    def query(self, path):
        return json.loads(self.lxc(f"query /1.0/{path}"))

    def network(self, name, settings, uplink="public"):
        """Create an OVN network. Returns its settings, with those that LXD has chosen."""
        self.lxc(f"network create {name} --type ovn network={uplink} {settings}")
        return self.query(f"networks/{name}")["config"]

    def launch(self, name, network, host):
        self.lxc(
            f"launch -q idle {name} --network {network} --target {host.name} || {{ lxc info --show-log {name}; false; "
            "}"
        )
        return self.site.add(Container(self, name))

    def gateway_of(self, network):
        """The host that has claimed the network's gateway port; None if there is none."""
        name = self.query(f"networks/{network}/state")["ovn"]["chassis"]
        return next((host for host in self.hosts if host.hostname == name), None)

    def await_preferred_gateway(self, network):
        """Wait until a network's gateway port is on the host with the highest priority, and return that host.

        LXD creates the uplink's bridge after the port. A host that notices this leaves the port to another for a while.
        """
        nbctl = self.central.nbctl
        address = self.query(f"networks/{network}")["config"]["volatile.network.ipv4.address"]
        port = f"Logical_Router_Port 'networks{{>=}}{address}/24'"
        group = nbctl(f"--bare --columns=ha_chassis_group find {port}")
        members = nbctl(f"--bare --columns=ha_chassis list HA_Chassis_Group {group}").split()
        best = max(members, key=lambda member: int(nbctl(f"get HA_Chassis {member} priority")))
        chassis = nbctl(f"--bare --columns=chassis_name list HA_Chassis {best}")
        host = next(host for host in self.hosts if host.chassis == chassis)
        eventually(lambda: self.gateway_of(network) is host)
        return host
