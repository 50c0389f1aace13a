"""The answers for upstream's daemons agree with the packets on real hosts that run them."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from pyovn.lab import topology_file
from pyovn.lab.real.real_network import RealNetwork
from tests.diagnostics.faulty_labs import EMPTY_GROUP, TRAPS, pings
from tests.diagnostics.why.small_network import build, type_in
from tests.integration import needs
from tests.integration.needs import NAMESPACES

PYOVN = Path(sys.executable).with_name("pyovn")


pytestmark = [pytest.mark.integration, pytest.mark.long, pytest.mark.reference]


def test_acls_that_fail_open_and_traps_are_named_on_upstreams_daemons():
    run_on_upstream("traps")


@pytest.mark.parametrize("own", ["nothing", "ovn-northd", "ovn-controller"])
def test_faulty_rules_fail_closed_with_pyovns_daemons_and_the_answers_agree(own, tmp_path):
    if own != "nothing":
        (tmp_path / own).symlink_to(PYOVN.with_name(own))
    run_on_upstream("faulty_rules", own, first_in_path=f"{tmp_path}:")


def run_on_upstream(*arguments, first_in_path=""):
    """Call a function of this module in namespaces, with upstream's programs."""
    needs.need("unshare", "nsenter", "ping")
    reference = os.environ["PYOVN_REFERENCE"]
    environment = os.environ | {"PATH": f"{first_in_path}{reference}/bin:{reference}/sbin:{os.environ['PATH']}"}
    command = [*NAMESPACES, sys.executable, "-m", __name__, *arguments]
    done = subprocess.run(
        command,
        cwd=Path(__file__).parents[2],
        env=environment,
        capture_output=True,
        text=True,
        timeout=300,
        check=False,
    )
    assert done.returncode == 0, done.stderr


def compare(net, commands, *, passes, problem, is_known=True):
    type_in(net, commands)
    why, listed = (net.sh("node1", f"{PYOVN} {words}") for words in ("why --no-preview --pipeline vm1 vm3", "problems"))
    status = int(not passes) if is_known else 2
    assert pings(net, "10.0.1.3") == passes and why.status == status, (commands, why)
    assert problem in listed.out and bool(listed.out) == bool(problem), listed


def started():
    net = RealNetwork(uses_own=False)
    topology_file.build(topology_file.read("hosts = 2"), net)
    build(net)
    return net


def faulty_rules(own):
    net = started()
    is_open = own != "ovn-northd"
    type_in(net, """create Address_Set name=mixed 'addresses=["10.0.1.2","fd00::66"]' -- pg-add targets vm3""")
    for match, problem in (
        ("ip4.src == $mixed", "does not fit"),
        ("icmp4.tpye == 8", "does not parse"),
        ("icmp4 && ip4.src != $gone", "does not exist"),
    ):
        commands = f"acl-del targets -- acl-add targets to-lport 9 '{match}' drop"
        # pyovn's controller reports the flows that it leaves out, and the answer on its host then has a doubt.
        compare(net, commands, passes=is_open, problem=problem, is_known=own != "ovn-controller")
    type_in(net, "acl-del targets")
    mac = net.must("node1", "ovn-nbctl lsp-get-addresses vm1").split()[0]
    for addresses, passes in (("10.0.1", own == "nothing"), ("10.0.1.300", False), ("10.0.1.2 10.0.1.2.", True)):
        compare(net, f"lsp-set-port-security vm1 '{mac} {addresses}'", passes=passes, problem="port_security")


def traps():
    net = started()
    # Upstream's ovn-controller must remove the key, as it does after a migration from pyovn.
    compare(
        net,
        f"node1# ovn-sbctl set Chassis node1 other_config:is-pyovn=true\n{EMPTY_GROUP}",
        passes=True,
        problem="ignores a whole ACL",
    )
    compare(net, "pg-set-ports nobody vm2", passes=True, problem="ignores a whole ACL")
    compare(net, "pg-set-ports nobody vm3", passes=False, problem="")
    compare(
        net,
        "acl-del web -- acl-add web to-lport 9 'inport == @guests && icmp' drop",
        passes=True,
        problem="only senders on the",
    )
    compare(net, f"acl-del web -- {TRAPS}", passes=True, problem="every host answer")
    compare(net, "", passes=True, problem="may see a conflict")


if __name__ == "__main__":
    globals()[sys.argv[1]](*sys.argv[2:])
