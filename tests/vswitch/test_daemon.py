"""Runs real daemons on two hosts in network namespaces, with simulated VMs on standalone bridges and a tunnel between
the hosts.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from pyovn.schemas.__main__ import write
from tests.integration.needs import need
from tests.vswitch.namespace_hosts import Lab

pytestmark = [pytest.mark.integration, pytest.mark.long, pytest.mark.essential]

HOSTS = ("a", "b")


@pytest.fixture
def lab(tmp_path: Path) -> Iterator[Lab]:
    need()
    write(tmp_path / "schemas")
    made = Lab(tmp_path)
    try:
        yield made
    finally:
        made.stop()


def test_vms_reach_each_other_on_one_bridge_and_through_geneve_gre_and_erspan(lab: Lab) -> None:
    for host in HOSTS:
        lab.namespace(host)
    ends = [word for host in HOSTS for word in ("wire", "netns", f"{lab.name}-{host}")]
    lab.run("ip", "link", "add", *ends[:3], "type", "veth", "peer", "name", *ends[3:])
    for number, host in enumerate(HOSTS, 1):
        lab.run("ip", "addr", "add", f"192.0.2.{number}/24", "dev", "wire", host=host)
        lab.run("ip", "link", "set", "wire", "up", host=host)
        lab.start(host)
        lab.vsctl(host, "add-br", "br0")
        remote = f"options:remote_ip=192.0.2.{3 - number}"
        lab.vsctl(
            host,
            "add-port",
            "br0",
            "tunnel",
            "--",
            "set",
            "interface",
            "tunnel",
            "type=geneve",
            remote,
            "options:key=7",
        )
    lab.machine("a", "m1", "10.0.0.1")
    lab.machine("a", "m2", "10.0.0.2")
    lab.machine("b", "m3", "10.0.0.3")
    # The first ping stays on one bridge, and the second also crosses the tunnel.
    assert "3 received" in lab.ping("m1", "10.0.0.2")
    assert "3 received" in lab.ping("m1", "10.0.0.3")
    for kind in ("gre", "erspan"):
        for host in HOSTS:
            lab.vsctl(host, "set", "interface", "tunnel", f"type={kind}")
        assert "3 received" in lab.ping("m1", "10.0.0.3")
    shown = lab.program("ovs_appctl", "-t", f"{lab.folder}/a/ovs-vswitchd.ctl", "fdb/show", "br0", host="a")
    assert len(shown.splitlines()) >= 4
    # Deleting an internal port deletes its device, even in another namespace.
    lab.vsctl("a", "del-port", "br0", "m2")
    assert "m2" not in lab.run("ip", "-o", "link", host="m2")
