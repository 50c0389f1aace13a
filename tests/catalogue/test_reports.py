"""The faults that a host stores can be read by earlier and later releases."""

from typing import get_args
from zlib import crc32

import pytest

from pyovn.catalogue import host_facts as facts
from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import blanks_of, line_of
from pyovn.catalogue.kinds import Kind
from pyovn.catalogue.reports import decode, encode, report_of, unbound_ports

REPORTED = [
    (Fault("any text", kind=Kind.UNCLAIMED_PORT, port="vm1"), facts.DisputedPort("vm1")),
    (Fault("Not claiming lport vm2, chassis"), facts.StoppedIpsecMonitor()),
    (Fault("no bridge", kind=Kind.MISSING_BRIDGE, network="net:1"), facts.MissingBridge("a b")),
    (Fault("no name", kind=Kind.BRIDGE_MAPPING, port="ln"), facts.UnnamedNetwork("ln")),
]
FAULTS = [fault.with_fix(facts.fix_for(fact)) for fault, fact in REPORTED]
STORED = encode([report_of(fault, fact) for fault, fact in REPORTED])
STORED_FACTS = [
    '{"fact":"NoEndpoint"}',
    '{"fact":"ForeignDefaultEndpoint"}',
    '{"fact":"NoCommonTunnelType","types":["vxlan"]}',
    '{"fact":"WrongEntry","key":"ovn-encap-type","entries":["gre"],"wrong":"gre"}',
    '{"fact":"IgnoredSetting","key":"ovn-monitor-al"}',
    '{"fact":"OldNorthd"}',
    '{"fact":"PinnedVersion"}',
    '{"fact":"MissingIpsecFiles","keys":["ca_cert"]}',
    '{"fact":"StoppedIpsecMonitor"}',
    '{"fact":"ExpiringCertificate"}',
    '{"fact":"SharedVni","switch":"ls"}',
    '{"fact":"MissingEvpnDevice","switch":"ls","key":"dynamic-routing-bridge-ifname"}',
    '{"fact":"MissingEvpnAddress","addresses":[]}',
    '{"fact":"MissingEvpnPort","ports":["4789"],"missing":4790}',
    '{"fact":"MissingBridge","bridge":"br-ex"}',
    '{"fact":"UnmappedNetwork","mappings":["a:br-a"],"network":"b"}',
    '{"fact":"UnnamedNetwork","port":"ln"}',
    '{"fact":"WrongInterfaceVersion","interface":"tap0","wanted":"2"}',
    '{"fact":"DisputedPort","port":"vm1"}',
    '{"fact":"BfdWithoutTunnels"}',
    '{"fact":"DrainedGateway"}',
    '{"fact":"BlockedDrain"}',
    '{"fact":"LostCarrier","card":"eth1"}',
    '{"fact":"SilentNextHop"}',
    '{"fact":"RecoveringUplink"}',
    '{"fact":"AwaitedCopies"}',
    '{"fact":"StandbyWithoutCopies"}',
    '{"fact":"MissingCopies"}',
    '{"fact":"SharedChassisName"}',
    '{"fact":"SharedRoutingTable"}',
]
"""One fact of each kind, as hosts store it."""


def fix_of(fact):
    (fault,) = decode({"ovn-problems": "one", "ovn-facts": f"{crc32(b'one'):08x} {fact}"})
    assert fault.sentence == "one"
    return fault.fix


def test_faults_are_read_back_with_their_blanks():
    assert decode(STORED) == FAULTS
    assert [blanks_of(fault.remedy) for fault in decode(STORED)] == [("CHASSIS",), (), (), ("NETWORK",)]
    assert unbound_ports(STORED) == {"vm1": FAULTS[:1]}


def test_keys_that_the_previous_release_reads_keep_their_form():
    assert STORED["ovn-problems"].splitlines() == [fault.sentence for fault in FAULTS]
    assert STORED["ovn-subjects"] == "port:vm1\nhost\nnetwork:net:1\nuplink:ln"


def test_no_fact_alone_gives_a_complete_change_of_the_northbound_database():
    assert len(STORED_FACTS) == len(get_args(facts.HostFact))
    for fix in map(fix_of, STORED_FACTS):
        assert fix.words
        assert blanks_of([fix]) or not fix.is_nbctl, line_of(fix)


@pytest.mark.parametrize(
    "fact",
    [
        "",
        "ovn-nbctl acl-del bank",
        '{"fact":"OfALaterRelease"}',
        '{"fact":"MissingBridge"}',
        '{"fact":"MissingBridge","bridge":7}',
        '{"fact":"MissingBridge","bridge":"--"}',
        '{"fact":"MissingBridge","bridge":"--db=tcp:192.0.2.1:6640"}',
        r'{"fact":"MissingBridge","bridge":"br\n"}',
        '{"fact":"WrongEntry","key":"ovn-remote","entries":["tcp:192.0.2.9:6642"],"wrong":""}',
        '{"fact":"MissingEvpnDevice","switch":"ls","key":"vlan-passthru=true other_config:x"}',
        '{"fact":"MissingIpsecFiles","keys":["other"]}',
        pytest.param('{"fact":"NoEndpoint","deep":' + "[" * 100_000, id="deep"),
    ],
)
def test_invalid_fact_leaves_the_finding_without_a_fix(fact):
    assert fix_of(fact) is None


def test_further_field_of_a_later_release_is_ignored():
    assert line_of(fix_of('{"fact":"MissingBridge","bridge":"br","new":1}')) == "ovs-vsctl add-br br"


@pytest.mark.parametrize("left_over", [{}, {"ovn-facts": STORED["ovn-facts"]}], ids=["never upgraded", "downgraded"])
def test_command_of_an_earlier_release_is_no_fix(left_over):
    assert decode({"ovn-problems": "one", "ovn-remedies": "ovs-vsctl add-br br"} | left_over) == [Fault("one")]
