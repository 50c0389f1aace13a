"""Neutron starts on an older upstream OVN, which `pyovn replace` changes to pyovn's daemons step by step.

The tests of openstack/scenarios.py then run on the result, and at last the cloud goes back with its changes.
`PYOVN_OLDER` names installations, and the last one is used.
"""

import json
import os
import shutil

import pytest

from tests.clouds import probes
from tests.clouds.openstack import services
from tests.clouds.openstack.cloud import OpenStack
from tests.clouds.openstack.scenarios import *  # noqa: F403
from tests.clouds.openstack.scenarios import shop as upstream_shop  # noqa: F401
from tests.clouds.site import WORLD
from tests.waiting import eventually

OLDER = os.environ.get("PYOVN_OLDER", "").rpartition(":")[2]
pytestmark = [
    pytest.mark.skipif(not services.is_installed(), reason="needs tests/clouds/openstack/install.sh"),
    pytest.mark.skipif(not OLDER, reason="needs PYOVN_OLDER"),
]

# The logs also have the lines of upstream's daemons, and of the restarts.
del globals()["test_normal_start_logs_no_warning"]


@pytest.fixture(scope="module")
def cloud(site, tmp_path_factory):
    """Each machine has its own copy of the installation."""
    folder = tmp_path_factory.mktemp("installations")

    def install(name):
        return shutil.copytree(OLDER, folder / name, ignore=shutil.ignore_patterns("*.a", "include", "man"))

    site.outside.complete_checksums("public")
    yield OpenStack(site, install)
    shutil.rmtree(folder)


def take_step(node, verb, program, *options):
    line = f"pyovn {verb} --prefix={node.upstream} --json"
    for command in json.loads(node.sh(f"{line} {program} {' '.join(options)}"))["restart"]:
        node.sh(command)
    running = {step["program"]: step["running"] for step in json.loads(node.sh(line))["steps"]}
    assert running[program] == ["pyovn" if verb == "replace" else "upstream"]


def replace_switch(host):
    """Without the kernel module, the bridges' devices do not outlast the switch."""
    # A real network card would do this, and the userspace datapath of the other hosts relies on it.
    host.complete_checksums("tunnel")
    take_step(host, "replace", "ovs-vswitchd", "--force")
    host.sh(f"ip address replace {host.tunnel_address}/24 dev br-tunnel; ip link set br-tunnel up")


@pytest.fixture(scope="module")
def shop(site, cloud, upstream_shop):  # noqa: F811
    paths = upstream_shop.paths

    def check_new_connections():
        cloud.await_events()
        for client, address in paths:
            site.reaches(client, address, "tcp/22")

    steps = [(cloud.hosts[0], verb, "ovn-controller") for verb in ("replace", "restore")]
    steps += [(host, "replace", program) for host in cloud.hosts for program in ("ovn-controller", "ovsdb-server")]
    steps += [(cloud.central, "replace", program) for program in ("ovn-northd", "ovsdb-server")]
    check_new_connections()
    with probes.lasting_traffic(paths) as silences:
        for step in steps:
            take_step(*step)
            check_new_connections()
    print(f"the longest silences during {len(steps)} steps: {silences}")

    for host in cloud.hosts:
        replace_switch(host)
        check_new_connections()
    eventually(lambda: all(map(cloud.is_alive, cloud.hosts)))
    return upstream_shop


def test_neutron_works_after_the_way_back_that_keeps_the_changes(site, cloud, shop):
    central = cloud.central
    _, h2, h3 = cloud.hosts
    # Neutron uses newer columns only if they exist at its start.
    services.start_neutron(central, cloud.api)
    router = cloud.router("late")
    network = cloud.network("late", "10.0.7.0/24", router)
    group = cloud.group("late")
    cloud.allow(group, "tcp", 22)
    cloud.allow(group, "udp", 5000)
    web_rule = cloud.allow(group, "tcp", 80)
    first = cloud.boot("late1", network, h3, (group,))
    public = cloud.floating_ip(first.port).address
    paths = [*shop.paths, (site.outside, public)]
    site.reaches(site.outside, public, "tcp/80", first)

    with probes.lasting_traffic(paths) as silences:
        central.sh("ovn-ctl stop_northd")
        print(central.sh(f"pyovn restore --prefix={central.upstream} --keep-changes ovn-northd"))
        central.sh("ovn-ctl start_northd")
        central.sync()
        for host in cloud.hosts:
            take_step(host, "restore", "ovn-controller")
            central.sync()
    print(f"the longest silences on the way back: {silences}")
    assert "pyovn" not in central.sh("ovn-appctl -t ovn-northd version")

    services.start_neutron(central, cloud.api)
    cloud.await_events()
    for client, address in paths:
        site.reaches(client, address, "tcp/22")
    second = cloud.boot("late2", network, h2, (group,))
    site.reaches(second, first.ip, "tcp/80", first, seen_as=second.ip)
    site.reaches(second, WORLD, "tcp/80", site.outside)
    site.reaches(site.outside, cloud.floating_ip(second.port).address, "tcp/22", second)
    cloud.api.call("DELETE", web_rule.path)
    central.sync()
    site.blocks(site.outside, public, "tcp/80")
    assert first.neutron.read()["status"] == "ACTIVE"
    eventually(lambda: all(map(cloud.is_alive, cloud.hosts)))
