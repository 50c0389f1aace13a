"""The tutorial works as it is written, on two hosts with default MTUs, and its network carries traffic."""

import shlex
import subprocess
import sys

import pytest

from tests.docs.pages import blocks
from tests.integration import needs
from tests.integration.readers import follow, follow_tutorial, run
from tests.integration.tutorial_hosts import (
    FIRST,
    SECOND,
    hosts,
)
from tests.waiting import PATIENCE_S

__all__ = ["hosts"]

pytestmark = [pytest.mark.integration, pytest.mark.long, pytest.mark.essential]


SERVER = """
import hashlib, os, socket
listener = socket.create_server(("", 8080))
if os.fork() == 0:
    os.closerange(0, 3)
    while True:
        with listener.accept()[0] as peer, peer.makefile("rb") as stream:
            data = stream.read()
            peer.sendall(hashlib.sha256(data).digest() + data[:1_000_000])
"""
CLIENT = f"""
import hashlib, os, socket
data = os.urandom(100_000_000)
with socket.create_connection(("10.0.1.100", 80), {PATIENCE_S}) as peer, peer.makefile("rb") as stream:
    for at in range(0, len(data), 1_000_000):
        peer.sendall(data[at : at + 1_000_000])
    peer.shutdown(socket.SHUT_WR)
    print("intact" if stream.read() == hashlib.sha256(data).digest() + data[:1_000_000] else "damaged")
"""


def in_vm(hosts, host, vm, code):
    return run(hosts, host, shlex.join(["ip", "netns", "exec", vm, sys.executable, "-c", code]))


def enlarge_mtus(hosts):
    """Give the VMs the default MTU, so that their TCP connections need path MTU discovery."""
    for host, vm in ((FIRST, "vm1"), (SECOND, "vm3")):
        run(hosts, host, f"ip -n {vm} link set {vm} mtu 1500")


def test_a_load_balancer_carries_tcp_between_the_hosts_also_after_restarts_and_with_tls(hosts):
    follow_tutorial(hosts)
    for host in (FIRST, SECOND):
        run(hosts, host, "pyovn doctor")
    enlarge_mtus(hosts)
    in_vm(hosts, SECOND, "vm3", SERVER)
    assert in_vm(hosts, FIRST, "vm1", CLIENT).strip() == "intact"

    for host in (FIRST, SECOND):
        run(hosts, host, "ovs-ctl restart")
    # Flush the VMs' cached path MTUs, so that they must learn the MTU from the restarted daemons.
    run(hosts, SECOND, "ip -n vm3 route flush cache")
    run(hosts, FIRST, "ip -n vm1 route flush cache; ovn-nbctl --wait=hv sync")
    assert in_vm(hosts, FIRST, "vm1", CLIENT).strip() == "intact"

    on_central, on_host = blocks("docs/guides/tls.md", "With your own certificates")
    follow(hosts, [on_central])
    for file in (f"/etc/ovn/{name}.pem" for name in ("host2-privkey", "host2-cert", "central-cacert")):
        run(hosts, SECOND, f"printf %s {shlex.quote(run(hosts, FIRST, f'cat {file}'))} >{file}")
    follow(hosts, [on_host])
    run(hosts, FIRST, f"ovn-nbctl --wait=hv sync; ip netns exec vm1 ping -c 1 -w {PATIENCE_S} 10.0.0.3")


def test_guide_works_on_the_module_with_open_vswitch_as_peer(hosts):
    if subprocess.run("modprobe -qa openvswitch geneve", shell=True, capture_output=True).returncode:
        pytest.skip("needs the openvswitch module: see docs/reference/datapath.md")
    needs.need(needs.OPEN_VSWITCH)
    follow_tutorial(hosts)
    enlarge_mtus(hosts)
    for host in (FIRST, SECOND):
        assert "Linux's openvswitch module" in run(hosts, host, "ovs-appctl dpif/show-provider")
    in_vm(hosts, SECOND, "vm3", SERVER)
    assert in_vm(hosts, FIRST, "vm1", CLIENT).strip() == "intact"

    run(
        hosts,
        SECOND,
        f"ovs-ctl --no-ovsdb-server stop; {needs.OPEN_VSWITCH} --pidfile --detach -vconsole:off; "
        "ip -n vm3 route flush cache",
    )
    assert "pyovn" not in run(hosts, SECOND, "ovs-appctl version")
    run(hosts, FIRST, "ip -n vm1 route flush cache; ovn-nbctl --wait=hv sync")
    assert in_vm(hosts, FIRST, "vm1", CLIENT).strip() == "intact"
