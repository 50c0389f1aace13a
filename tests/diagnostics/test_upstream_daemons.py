"""The answers for upstream's daemons agree with the packets on real hosts that run them."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from pyovn.lab import topology_file
from pyovn.lab.real.real_network import RealNetwork
from tests.diagnostics.doctor.test_outages import NAMESPACES
from tests.diagnostics.test_catalogue import EMPTY_GROUP, TRAPS, pings
from tests.diagnostics.why.small_network import build, type_in
from tests.integration import needs

PYOVN = Path(sys.executable).with_name("pyovn")


@pytest.mark.integration
@pytest.mark.long
@pytest.mark.reference
def test_acls_that_fail_open_and_traps_are_named_on_upstreams_daemons():
    needs.need("unshare", "nsenter", "ping")
    reference = os.environ["PYOVN_REFERENCE"]
    environment = os.environ | {"PATH": f"{reference}/bin:{reference}/sbin:{os.environ['PATH']}"}
    command = [*NAMESPACES, sys.executable, "-m", __name__]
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


def compare(net, commands, *, passes, problem):
    type_in(net, commands)
    why, listed = (net.sh("node1", f"{PYOVN} {words}") for words in ("why --no-preview --pipeline vm1 vm3", "problems"))
    assert pings(net, "10.0.1.3") == passes and why.status == (not passes), (commands, why)
    assert problem in listed.out and bool(listed.out) == bool(problem), listed


def main():
    net = RealNetwork(uses_own=False)
    topology_file.build(topology_file.read("hosts = 2"), net)
    build(net)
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
    main()
