"""The life cycle of a three-host deployment under systemd, following the guides. Traffic is checked after each step.

To add a step, write a function that takes the deployment, and list it in `STEPS`. A `Workload` that it adds is checked
after all later steps.
"""

import json
import os
import subprocess
from contextlib import closing, contextmanager
from pathlib import Path

import pytest

from pyovn import __version__
from tests.clients.deployment import Deployment
from tests.clients.podman import LAYER as PODMAN_LAYER
from tests.clients.podman import set_up, set_up_podman
from tests.clients.roots import APT, Layer, root
from tests.docs.pages import ROOT
from tests.docs.steps import play

LAYER = Layer(
    "life",
    f"""{APT} nftables openssl\necho 'APT::Get::Assume-Yes "true"; """
    """APT::Install-Recommends "false";' >/etc/apt/apt.conf.d/unattended""",
)
EARLIER_RELEASE = "bed2a76"
TLS = "docs/guides/tls.md"
REPLACE = "docs/guides/replace-host.md"
BACKUP = "docs/guides/backup.md"
UPGRADE = "docs/guides/upgrade.md"
INSTALL = "apt-get install ./dist/pyovn_*.deb"
CHASSIS = "ovn-sbctl --bare --columns=hostname list Chassis | sort | xargs"
CONNECTIONS = "grep -c 'ssl:.*: connected' /var/log/ovn/ovn-controller.log"
SERIALS = "find /etc/ovn -name '*cert.pem' ! -name 'northbound-*' -exec openssl x509 -noout -serial -in {} ';'"
CNI_CONFIGURATION = "/etc/cni/net.d/00-net0.conflist"
REMOTE_NORTHBOUND = {
    "northbound": "ssl:192.0.2.1:6641",
    "privateKey": "/etc/ovn/northbound-privkey.pem",
    "certificate": "/etc/ovn/northbound-cert.pem",
    "caCert": "/etc/ovn/northbound-cacert.pem",
}
KERNEL = """
ls /sys/class/net | grep -v '^vm'; nft list ruleset
for nic in eth0 eth1; do tc qdisc show dev $nic root | cut -d ' ' -f 2; tc filter show dev $nic ingress; done
"""


@pytest.fixture(scope="module")
def earlier_package(package, tmp_path_factory):
    """The package file in `PYOVN_EARLIER_PACKAGE`, or else a package built from the commit `EARLIER_RELEASE`."""
    if file := os.environ.get("PYOVN_EARLIER_PACKAGE"):
        return Path(file)
    folder = tmp_path_factory.mktemp("earlier")
    archive = subprocess.run(["git", "-C", ROOT, "archive", EARLIER_RELEASE], capture_output=True)
    if archive.returncode:
        pytest.skip(f"needs the commit {EARLIER_RELEASE}")
    subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)
    subprocess.run(
        ["sh", folder / "debian/build.sh", folder / "dist"], env={**os.environ, "PYOVN_COMPILED": "0"}, check=True
    )
    return next(folder.glob("dist/pyovn_*.deb"))


@pytest.fixture
def site(package, earlier_package, tmp_path):
    with closing(Deployment(root(PODMAN_LAYER, LAYER), tmp_path, package, 3)) as made:
        made.package = package
        made.earlier_package = earlier_package
        for name in made.machines:
            made.boot(name)
        made.untouched = made["host1"].sh(KERNEL)
        yield made


@contextmanager
def no_loss(site):
    """Ping vm2 from vm1 during the block, and check that no ping is lost.

    Other pings between the two would disturb the count.
    """
    site["host1"].write("/root/paced_pings.py", (ROOT / "tests/integration/paced_pings.py").read_text())
    site["host1"].sh(
        "rm -f pings; ip netns exec vm1 python3 paced_pings.py 0.01 10.0.0.2 >pings 2>&1 & echo $! >pings.pid"
    )
    site["host1"].until("test -s pings")
    yield
    site["host1"].sh("kill $(cat pings.pid)")
    assert site["host1"].until("grep lost pings").startswith("0 of ")


def install_the_earlier_release(site):
    for name in ("host1", "host2"):
        site.provide(name, site.earlier_package)
        site[name].sh(INSTALL)
    site["host1"].sh("ovn-ctl --enable start_northd; ovn-ctl --enable join --encap-ip=192.0.2.1; ovn-nbctl ls-add sw0")
    site.add_vm(1)


def invite(site):
    """Invite host2, and create a token for host3, which is used only after an upgrade and a power cut."""
    site.follow(TLS, "Invite a host")
    site.add_vm(2)
    site.token = site["host1"].sh("ovn-ctl invite --db-sb-addr=192.0.2.1 --valid-for=86400 host3").strip()


def upgrade(site):
    for name in ("host2", "host1"):
        site.provide(name, site.package)
        site.follow(UPGRADE, "Debian package", on=name)
        assert __version__ in site[name].sh("ovn-appctl -t ovn-controller version")
    play(lambda step: site[step.host].sh(step.command), UPGRADE, "Check the daemons")
    # The upgrade must also have replaced the old invitation server, whose command line was `ovn-ctl invite`.
    assert site["host1"].run("pgrep -f 'ovn-ctl [i]nvite'").stdout == ""


def run_containers(site):
    """Start a container on each host, on a network that a router connects to the VMs."""
    set_up(site["host1"])
    site["host1"].sh(
        "ovn-nbctl lrp-add r0 r0-sw0 02:00:00:00:00:fe 10.0.0.254/24 -- lsp-add-router-port sw0 sw0-r0 r0-sw0"
    )
    token_of_host3 = site.token
    site.follow(TLS, "Invite a northbound client")
    site.token = token_of_host3
    set_up_podman(site["host2"])
    configuration = json.loads(site["host1"].path(CNI_CONFIGURATION).read_text())
    configuration["plugins"][0] |= REMOTE_NORTHBOUND
    site["host2"].write(CNI_CONFIGURATION, json.dumps(configuration))
    site.add_container(1)
    site.add_container(2)
    site["host2"].until("podman exec web2 ping -c 1 -W 1 web1")


def cut_the_power(site):
    for name in ("host1", "host2"):
        site[name].cut_power()
    for name in ("host2", "host1"):
        site.boot(name)
    for workload in site.workloads.values():
        site[workload.host].sh(workload.start)


def join_the_third_host(site):
    assert site["host1"].sh("ovn-ctl list-invitations").startswith("host3: valid until")
    site.provide("host3", site.package)
    site["host3"].sh(f"{INSTALL}; ovn-ctl --enable join {site.token}")
    site.add_vm(3)


def renew_certificates(site):
    before = {serial for machine in site.machines.values() for serial in machine.sh(SERIALS).split()}
    connections = int(site["host2"].sh(CONNECTIONS))
    with no_loss(site):
        site.follow(TLS, "Renew certificates")
        site["host3"].sh("ovn-ctl renew-host")
        site["host2"].until(f"test $({CONNECTIONS}) -gt {connections}")
        site["host1"].sh("ovn-nbctl --wait=hv sync")
    after = {serial for machine in site.machines.values() for serial in machine.sh(SERIALS).split()}
    assert len(before) == len(after) == 5 and not before & after
    assert site["host1"].sh("ovn-ctl list-certificates").count("valid until") == 6
    # Re-create a container, to check that the CNI plugin works with the new certificate.
    site.add_container(2)


def revoke_a_host(site):
    """Remove host2, and check that it cannot come back, even when it and the southbound server restart."""
    site.follow(REPLACE, "Remove the host")
    site.forget("host2")
    site["host1"].sh("ovn-ctl restart_sb_ovsdb")
    site["host2"].sh("systemctl restart ovn-host")
    site["host1"].until(
        "tac /var/log/ovn/ovsdb-server-sb.log | sed '/opened log file/q' | grep 'certificate of host2 has been revoked'"
    )
    assert site["host1"].sh(CHASSIS) == "host1 host3\n"
    site.check_traffic()
    assert site["host2"].run("ip netns exec vm2 ping -c 3 -W 1 10.0.0.1").returncode
    assert site["host2"].run("podman exec web2 ping -c 3 -W 1 10.5.0.201").returncode
    assert site["host2"].run("podman run --rm --network net0 busybox true").returncode


def back_up(site):
    site.follow(BACKUP, "Back up only the configuration", on="host1")


def restore(site):
    site["host1"].sh("ovn-nbctl --wait=hv ls-del sw0")
    site["host1"].until("! ip netns exec vm1 ping -c 1 -W 1 10.0.0.3")
    site.follow(BACKUP, "Restore with the original UUIDs", on="host1")


def uninstall(site):
    """Uninstall from each host while it has a NIC with QoS in a bridge.

    On host2 Open vSwitch is stopped, and host3 uses the Python datapath.
    """
    for name in ("host1", "host2"):
        site[name].sh("podman rm --force --time=0 --all")
    site["host3"].sh("ovs-vsctl set Open_vSwitch . other_config:datapath-provider=python")
    for machine in site.machines.values():
        machine.sh(
            "ovs-vsctl add-br br-ex -- add-port br-ex eth1 -- set Port eth1 qos=@q -- --id=@q create QoS type=linux-htb"
        )
    site["host2"].sh("systemctl stop ovn-host ovn-controller openvswitch-switch ovs-vswitchd ovsdb-server")
    for number, name in enumerate(reversed(site.machines), 2):
        site.follow(UPGRADE, "Remove the Debian package", "Delete the data", on=name)
        site.forget(name)
        assert site[name].sh(KERNEL) == site.untouched
        assert site[name].run("pgrep -af 'ov[ns]-'").stdout == ""
        site[name].sh(f"ip address add 198.51.100.{number}/24 dev eth1; ip link set eth0 down")
        site[name].until("ping -c 1 -W 1 198.51.100.1")


STEPS = (
    install_the_earlier_release, invite, upgrade, run_containers, cut_the_power, join_the_third_host,
    renew_certificates, revoke_a_host, back_up, restore, uninstall,
)  # fmt: skip


def test_traffic_flows_after_each_step_of_a_deployments_life_cycle(site):
    for step in STEPS:
        print(step.__name__, flush=True)
        step(site)
        site.check_traffic()
