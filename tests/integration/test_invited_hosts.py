"""Hosts that have joined by invitations bind ports under RBAC, and carry packets."""

import pytest

from tests.integration.test_getting_started import FIRST, SECOND, run
from tests.integration.test_getting_started import hosts as hosts
from tests.waiting import PATIENCE_S

pytestmark = [pytest.mark.integration, pytest.mark.slow]

VM = """
ip netns add vm{0}
ip link add vm{0} up type veth peer name eth0 address 02:00:00:00:00:0{0} netns vm{0}
ip -n vm{0} address add 10.0.0.{0}/24 dev eth0
ip -n vm{0} link set eth0 up
ovs-vsctl add-port br-int vm{0} -- set interface vm{0} external_ids:iface-id=vm{0}
"""


def test_invited_hosts_bind_their_ports(hosts):
    run(hosts, FIRST, "ip route add default via 192.0.2.2; ovn-ctl start_northd; ovn-nbctl --wait=sb ls-add net0")
    for number, host in enumerate((FIRST, SECOND), 1):
        token = run(hosts, FIRST, f"ovn-ctl invite compute{number} 2>/dev/null").strip()
        run(hosts, host, f"echo {token} | ovn-ctl join - {VM.format(number)}")
        run(hosts, FIRST, f"ovn-nbctl lsp-add net0 vm{number} -- lsp-set-addresses vm{number} '02:00:00:00:00:0{number} 10.0.0.{number}'")
        run(hosts, FIRST, f"ovn-nbctl wait-until Logical_Switch_Port vm{number} up=true")
    run(hosts, FIRST, f"ovn-nbctl --wait=hv sync; ip netns exec vm1 ping -c 1 -w {PATIENCE_S} 10.0.0.2")
    assert sorted(run(hosts, FIRST, "ovn-sbctl --bare --columns=name list Chassis").split()) == ["compute1", "compute2"]
    assert run(hosts, FIRST, "ovn-sbctl get-connection").strip() == 'read-write role="ovn-controller" pssl:6642'

    token = run(hosts, FIRST, "ovn-ctl invite compute3 2>/dev/null").strip()
    assert "this host is the chassis compute2" in run(hosts, SECOND, f"! ovn-ctl join {token} 2>&1")
    run(hosts, SECOND, "ovs-ctl restart; ovn-ctl join")
    kept = run(hosts, SECOND, "ovs-vsctl get open_vswitch . external_ids:system-id external_ids:ovn-remote")
    assert kept.split() == ["compute2", '"ssl:192.0.2.1:6642"']
