"""A packet that passes `ct` twice in one zone, on the eBPF and on the Python datapath."""

import pytest

from tests.integration import traffic
from tests.integration.conversations import raw_socket
from tests.integration.ebpf_hosts import hosts, set_flows  # noqa: F401
from tests.integration.two_switches import appctl, silent_port
from tests.integration.veths import veths  # noqa: F401
from tests.vswitch.board import udp

pytestmark = [pytest.mark.integration, pytest.mark.long]


@pytest.mark.parametrize("provider", ["ebpf", "python"])
def test_second_ct_pass_with_swapped_addresses_sees_an_established_reply(hosts, provider):  # noqa: F811
    """A logical router swaps the addresses in this way when it answers a ping."""
    hosts.vsctl("a", "set", "open_vswitch", ".", f"other_config:datapath-provider={provider}")
    for number in (1, 2):
        silent_port(hosts, f"p{number}")
    turn = "mod_nw_src:10.0.0.2,mod_nw_dst:10.0.0.1"
    flows = [
        f"udp actions=ct(commit,zone=1),ct_clear,{turn},ct(zone=1,table=1)",
        "table=1,priority=2,udp,ct_state=+trk+est+rpl actions=mod_tp_dst:1,output:p2",
        "table=1,priority=1,udp actions=mod_tp_dst:2,output:p2",
    ]
    set_flows(hosts, "a", flows)
    with traffic.inside(f"{hosts.name}-a"), raw_socket("p1-peer") as near, raw_socket("p2-peer") as far:
        # The first packet takes the slow path; the second uses the megaflows that it installed.
        for _ in range(2):
            appctl(hosts, "a", "dpctl/flush-conntrack")
            near.send(udp("10.0.0.1", "10.0.0.2", 7, 7))
            assert int.from_bytes(far.recv(2000)[36:38]) == 1
