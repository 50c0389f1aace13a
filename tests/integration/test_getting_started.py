"""The first page that a new user follows works as it is written, on two hosts with default MTUs, and its network does its job."""

import re
import shlex
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

from pyovn.lab.real.real_network import RealNetwork
from tests.integration import needs
from tests.waiting import PATIENCE_S

pytestmark = [pytest.mark.integration, pytest.mark.slow]

PAGE = Path(__file__).parents[2] / "docs/tutorials/getting-started.md"
FIRST, SECOND = "host1", "host2"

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


@pytest.fixture
def hosts():
    """Two machines with nothing running, on one Ethernet."""
    needs.need("unshare", "nsenter")
    with closing(RealNetwork(uses_own=True)) as made:
        for host in (FIRST, SECOND):
            made.machine(host)
        made.lan("lan", (FIRST, "eth0"), (SECOND, "eth0"))
        for number, host in enumerate((FIRST, SECOND), 1):
            made.must(host, f"ip address add 192.0.2.{number}/24 dev eth0")
        yield made


def run(hosts, host, script):
    """Run lines of shell, each of which must succeed; /run/ovn is a host's own."""
    return hosts.must(host, shlex.join(["timeout", str(2 * PATIENCE_S), "sh", "-ec", script.replace("/etc/ovn", "/run/ovn")]))


def follow(hosts, text):
    """Type the commands of a part of the page."""
    for block in re.findall(r"^```sh\n(.*?)^```", text, re.M | re.S):
        run(hosts, SECOND if block.startswith("# On the second machine") else FIRST, block)


def in_vm(hosts, host, vm, code):
    return run(hosts, host, shlex.join(["ip", "netns", "exec", vm, sys.executable, "-c", code]))


def test_a_load_balancer_carries_tcp_between_the_hosts_also_after_restarts_and_with_tls(hosts):
    plain, tls = PAGE.read_text().split("## With TLS")
    follow(hosts, plain)
    in_vm(hosts, SECOND, "vm3", SERVER)
    assert in_vm(hosts, FIRST, "vm1", CLIENT).strip() == "intact"

    for host in (FIRST, SECOND):
        run(hosts, host, "ovs-ctl restart")
    # The VMs have to learn the MTU from the new daemons.
    run(hosts, SECOND, "ip -n vm3 route flush cache")
    run(hosts, FIRST, "ip -n vm1 route flush cache; ovn-nbctl --wait=hv sync")
    assert in_vm(hosts, FIRST, "vm1", CLIENT).strip() == "intact"

    follow(hosts, tls)
    run(hosts, FIRST, "cd /etc/ovn; ovs-pki --dir=/etc/ovn/pki req+sign host2 switch")
    files = [f"/etc/ovn/{name}.pem" for name in ("host2-privkey", "host2-cert", "pki/controllerca/cacert")]
    for file in files:
        run(hosts, SECOND, f"mkdir -p {Path(file).parent}; printf %s {shlex.quote(run(hosts, FIRST, f'cat {file}'))} >{file}")
    run(hosts, SECOND, f"ovs-vsctl set-ssl {' '.join(files)}; ovn-ctl join ssl:192.0.2.1:6642")
    run(hosts, FIRST, f"ovn-nbctl --wait=hv sync; ip netns exec vm1 ping -c 1 -w {PATIENCE_S} 10.0.0.3")


def test_on_the_module_also_with_open_vswitch_on_the_second_host(hosts):
    if subprocess.run("modprobe -qa openvswitch geneve", shell=True, capture_output=True).returncode:
        pytest.skip("needs the openvswitch module: see docs/reference/datapath.md")
    needs.need(needs.OPEN_VSWITCH)
    follow(hosts, PAGE.read_text().partition("## With TLS")[0])
    for host in (FIRST, SECOND):
        assert "Linux's openvswitch module" in run(hosts, host, "ovs-appctl dpif/show-provider")
    in_vm(hosts, SECOND, "vm3", SERVER)
    assert in_vm(hosts, FIRST, "vm1", CLIENT).strip() == "intact"

    run(
        hosts, SECOND, f"ovs-ctl --no-ovsdb-server stop; {needs.OPEN_VSWITCH} --pidfile --detach -vconsole:off; ip -n vm3 route flush cache"
    )
    assert "pyovn" not in run(hosts, SECOND, "ovs-appctl version")
    run(hosts, FIRST, "ip -n vm1 route flush cache; ovn-nbctl --wait=hv sync")
    assert in_vm(hosts, FIRST, "vm1", CLIENT).strip() == "intact"
