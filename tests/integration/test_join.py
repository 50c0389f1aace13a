"""`ovn-ctl join` succeeds only when the host is a chassis that other hosts can reach."""

import pytest

from tests.integration.readers import run
from tests.integration.tutorial_hosts import FIRST, SECOND
from tests.integration.tutorial_hosts import hosts as hosts
from tests.runtime.processes import Place

pytestmark = [pytest.mark.integration, pytest.mark.long, pytest.mark.essential]

REMOTE = "tcp:192.0.2.1:6642"
ENDPOINTS = "ovn-sbctl --bare --columns=ip list Encap"


def refusal(hosts, host, words):
    output = run(hosts, host, f"! ovn-ctl join {words} 2>&1")
    assert "VMs can be added" not in output
    return output.splitlines()[-1]


def test_ovn_ctl_join_fails_until_the_host_is_a_reachable_chassis(hosts):
    assert f"no connection to the southbound database at {REMOTE}" in refusal(hosts, SECOND, f"{REMOTE} --timeout=5")
    run(hosts, SECOND, f"ovn-ctl join {REMOTE} --timeout=0; ovn-ctl stop_controller")

    run(hosts, FIRST, "ovn-ctl start_northd --db-sb-create-insecure-remote=yes --db-nb-create-insecure-remote=yes")
    assert "no default route" in run(hosts, FIRST, "ovn-ctl join")
    run(hosts, FIRST, "ovn-sbctl chassis-add old geneve 192.0.2.2")
    taken = "not registered: 'old' already has encap ip '192.0.2.2'"
    assert taken in refusal(hosts, SECOND, REMOTE)
    assert taken in run(hosts, SECOND, "ovn-ctl status_controller")
    assert taken in run(hosts, SECOND, "ovn-nbctl --db=tcp:192.0.2.1:6641 problems")
    run(hosts, FIRST, "ovn-sbctl chassis-del old")
    run(
        hosts,
        SECOND,
        "until ovn-appctl -t ovn-controller chassis-status | grep -qx ready; do sleep 0.1; done; ovn-ctl join",
    )

    assert "which is the loopback address 127.0.0.1" in run(hosts, FIRST, "ovn-nbctl problems")
    assert "cannot reach the tunnel endpoint 127.0.0.1" in refusal(hosts, FIRST, "")
    run(hosts, FIRST, "ip route add default via 192.0.2.254; ovn-ctl join")
    assert sorted(run(hosts, FIRST, ENDPOINTS).split()) == ["192.0.2.1", "192.0.2.2"]
    assert run(hosts, FIRST, "ovn-nbctl problems") == ""

    assert "192.0.2.77 is not one of its addresses" in refusal(hosts, SECOND, "--encap-ip=192.0.2.77")
    assert "of the same IP version as fd00::2" in refusal(hosts, SECOND, "--encap-ip=fd00::2")
    assert "no other chassis uses the tunnel type vxlan" in refusal(
        hosts, SECOND, "--encap-ip=192.0.2.2 --encap-type=vxlan"
    )
    run(hosts, SECOND, "ovn-ctl join --encap-type=geneve,vxlan")


def test_join_with_a_new_remote_keeps_the_encap_ip_while_the_host_still_has_that_address(hosts):
    def endpoint_after(words):
        run(hosts, SECOND, f"ovn-ctl join {words} --timeout=0")
        return run(hosts, SECOND, "ovs-vsctl get Open_vSwitch . external_ids:ovn-encap-ip").strip('"\n')

    run(
        hosts,
        SECOND,
        "ip link add tunnels type veth; ip address add 203.0.113.2/24 dev tunnels; ip link set tunnels up",
    )
    assert endpoint_after(f"{REMOTE} --encap-ip=203.0.113.2") == "203.0.113.2"
    assert endpoint_after("tcp:192.0.2.1:16642") == "203.0.113.2"
    run(hosts, SECOND, "ip link delete tunnels")
    assert endpoint_after("") == "203.0.113.2"
    assert endpoint_after(REMOTE) == "192.0.2.2"

    # A list may have spaces, in one argument or between several.
    remotes = [REMOTE, *(f"tcp:192.0.2.{number}:6642" for number in (7, 8, 9))]
    endpoint_after("{}, {} '{} {}'".format(*remotes))
    stored = run(hosts, SECOND, "ovs-vsctl get Open_vSwitch . external_ids:ovn-remote")
    assert stored.strip('"\n') == ",".join(remotes)


@pytest.mark.parametrize(
    "word",
    ["192.0.2.1:6642", "ptcp:6642", "--encap-ip=eth0", "--encap-ip=0.0.0.0", "--encap-type=gre", "--timeout=soon"],
)
def test_join_with_a_bad_argument_starts_no_daemon(tmp_path, word):
    done = Place(tmp_path).run("ovn-ctl", "join", word)
    assert (done.returncode, done.stderr.count("\n")) == (1, 1) and not list(tmp_path.iterdir())
