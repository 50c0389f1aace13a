"""The faults that a host stores can be read by earlier and later releases."""

import pytest

from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import Blank, blanks_of, command, line_of, nbctl
from pyovn.catalogue.kinds import Kind
from pyovn.catalogue.reports import decode, encode, report_of, unbound_ports

FAULTS = [
    Fault("any text", remedy=(nbctl("set", "T", "ROUTER", "a=" + Blank("NEW")),), kind=Kind.UNCLAIMED_PORT, port="vm1"),
    Fault("Not claiming lport vm2, chassis", remedy=(command("true", "a b", advice="and wait"),)),
    Fault("no bridge", remedy=(command("add", "br"),), kind=Kind.MISSING_BRIDGE, network="net:1"),
    Fault("no mapping", remedy=(command("map"),), kind=Kind.BRIDGE_MAPPING, port="ln"),
]
STORED = encode(list(map(report_of, FAULTS)))


def test_faults_are_read_back_with_their_blanks():
    assert decode(STORED) == FAULTS
    assert [blanks_of(fault.remedy) for fault in decode(STORED)] == [("NEW",), (), (), ()]
    assert [fault.fix.details.is_northbound for fault in decode(STORED)] == [True, False, False, False]
    assert unbound_ports(STORED) == {"vm1": FAULTS[:1]}


def test_keys_that_earlier_releases_read_keep_their_form():
    assert STORED["ovn-problems"].splitlines() == [fault.sentence for fault in FAULTS]
    assert STORED["ovn-remedies"] == "ovn-nbctl set T ROUTER a=NEW\ntrue 'a b'  # and wait\nadd br\nmap"
    assert STORED["ovn-subjects"] == "port:vm1\nhost\nnetwork:net:1\nuplink:ln"


@pytest.mark.parametrize("left_over", [{}, {"ovn-blanks": "00000000 OTHER"}], ids=["never upgraded", "downgraded"])
@pytest.mark.parametrize(
    ("line", "blanks"),
    [
        ("ovs-vsctl set Open_vSwitch . external_ids:ovn-encap-ip=ADDRESS", ("ADDRESS",)),
        ("ovs-vsctl set Open_vSwitch . external_ids:ovn-bridge-mappings=NETWORK:BRIDGE", ("NETWORK", "BRIDGE")),
        ("ovn-nbctl set Logical_Router ROUTER options:dynamic-routing-vrf-id=TABLE", ("ROUTER", "TABLE")),
        ("ovn-nbctl set Logical_Switch_Port VM-1 options:a=b", ()),
    ],
)
def test_commands_of_earlier_releases_get_their_blanks(line, blanks, left_over):
    (fault,) = decode({"ovn-problems": "one", "ovn-remedies": line} | left_over)
    assert line_of(fault.fix) == line
    assert blanks_of(fault.remedy) == blanks


def test_reports_of_earlier_releases_get_their_subjects():
    texts = (
        "Bridge 'br-ex' not found for network 'physnet1'\nNot claiming lport vm1, chassis a requested-chassis b\n"
        "Unknown tunnel type: gre"
    )
    faults = decode({"ovn-problems": texts})
    assert [(fault.network, fault.port) for fault in faults] == [("physnet1", ""), ("", "vm1"), ("", "")]


def test_damaged_command_is_only_a_comment():
    (fault,) = decode({"ovn-problems": "one", "ovn-remedies": "echo 'a"})
    assert line_of(fault.fix) == "# echo 'a"
