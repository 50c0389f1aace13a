"""`pyovn doctor` on a central node that other hosts cannot reach, as after a restore on a new machine.

The databases are plain rows.
"""

import json

import pytest

from pyovn.catalogue.fix import line_of
from pyovn.diagnostics.tools.doctor.listeners import relay_listeners, southbound_listeners
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.report import examine
from pyovn.diagnostics.tools.monitoring import collectors
from pyovn.ovsdb.client.cluster_status import parse_cluster_status
from tests.diagnostics.doctor.central_node import FROM_TABLE, LOCAL, Central, chassis, remotes, unbound

CA = "/etc/ovn/pki/switchca"
INVITED = {f"{CA}/index.txt": "V\t361225083811Z\t\tDE8A\tunknown\t/O=Open vSwitch/OU=Open vSwitch certifier/CN=host2\n"}
NO_LISTENER = "does not listen on the network"
NO_HOST = "no other host is registered"
CLOSED = "does not listen at"
BEHIND = {"SB_Global": [{"nb_cfg": 2, "options": {}}], "Chassis_Private": [{"name": "host2", "nb_cfg": 1}]}


def listener(target, *, read_only=False, is_connected=False, **status):
    return {
        "Connection": [
            {"_uuid": "row", "target": target, "read_only": read_only, "is_connected": is_connected, "status": status}
        ]
    }


def listening(*own, others=()):
    """The output of `ss` if the southbound server and another program have listening sockets at these addresses."""
    sockets = [(end, 7) for end in own] + [(end, 77) for end in others]
    lines = [f'tcp LISTEN 0 10 {end} 0.0.0.0:* users:(("python 3",pid={pid},fd=9))' for end, pid in sockets]
    return {
        "ss -Hlnptx": "\n".join(
            ['u_str LISTEN 0 64 /run/ovn/ovnsb_db.ctl 65 * 0 users:(("python 3",pid=7,fd=4))', *lines]
        )
    }


REMOTE = chassis("host2", "192.0.2.2")
ONLY_IPV6 = {
    "ip -j address": json.dumps([{"ifname": "eth0", "addr_info": [{"local": "127.0.0.1"}, {"local": "2001:db8::1"}]}])
}
CASES = {
    "remote chassis": (REMOTE, NO_LISTENER),
    "loopback listener": (REMOTE | listener("ptcp:6642:127.0.0.1"), NO_LISTENER),
    "loopback listener behind a proxy": (REMOTE | listener("ptcp:6642:127.0.0.1", is_connected=True), ""),
    "proxy with a host that is off": (
        {"Chassis": [*REMOTE["Chassis"], *chassis("host3", "192.0.2.3")["Chassis"]], "Encap": REMOTE["Encap"]}
        | listener("ptcp:6642:127.0.0.1", is_connected=True),
        "",
    ),
    "loopback listener with other clients": (
        REMOTE | BEHIND | listener("ptcp:6642:127.0.0.1", is_connected=True),
        NO_LISTENER,
    ),
    "read-only listener": (REMOTE | listener("ptcp:6642", read_only=True) | listening("*:6642"), CLOSED),
    "read-only listener beside another": (
        REMOTE | listener("ptcp:6652", read_only=True) | remotes(FROM_TABLE, "ptcp:6642"),
        "",
    ),
    "listener that cannot bind": (
        REMOTE | listener("pssl:6652:192.0.2.9", last_error="Cannot assign requested address"),
        CLOSED,
    ),
    "listener that fails without an error in its status": (
        REMOTE | listener("ptcp:6642:192.0.2.9") | listening(),
        CLOSED,
    ),
    "listener whose address was removed later": (
        REMOTE | listener("ptcp:6642:192.0.2.9", bound_port="6642") | listening("192.0.2.9:6642"),
        CLOSED,
    ),
    "port of another program": (
        REMOTE | listener("ptcp:6642") | listening("192.0.2.1:6644", others=["0.0.0.0:6642"]),
        CLOSED,
    ),
    "table that the server does not read": (REMOTE | listener("ptcp:6642") | remotes(), CLOSED),
    "closed listener on the command line": (REMOTE | remotes("pssl:6642") | listening(), CLOSED),
    "closed listener beside an open one": (
        REMOTE | listener("pssl:6652") | remotes(FROM_TABLE, "ptcp:6642") | listening("*:6642"),
        "",
    ),
    "closed listener that the hosts need": (
        REMOTE | BEHIND | listener("pssl:6652") | remotes(FROM_TABLE, "ptcp:6642") | listening("*:6642"),
        CLOSED,
    ),
    "listeners with and without TLS for one port": (
        REMOTE | listener("pssl:6642:192.0.2.1") | remotes(FROM_TABLE, "ptcp:6642") | listening("*:6642"),
        "cannot listen at ptcp:6642 or pssl:6642:192.0.2.1",
    ),
    "second listener whose port another program has": (
        REMOTE | listener("pssl:6652") | remotes(FROM_TABLE, "ptcp:6642") | listening("*:6642", others=["*:6652"]),
        "cannot listen at pssl:6652",
    ),
    "two listeners for one port": (
        REMOTE
        | BEHIND
        | listener("ptcp:6642")
        | remotes(FROM_TABLE, "ptcp:6642:192.0.2.1")
        | listening("192.0.2.1:6642"),
        "",
    ),
    "IPv6 listener behind an IPv4 one": (
        REMOTE | BEHIND | listener("ptcp:6642:[::]") | remotes(FROM_TABLE, "ptcp:6642") | listening("0.0.0.0:6642"),
        CLOSED,
    ),
    "IPv4 listener behind an IPv6 one": (
        REMOTE | BEHIND | listener("ptcp:6642:[::]") | remotes(FROM_TABLE, "ptcp:6642") | listening("*:6642"),
        "",
    ),
    "two closed listeners for one port": (
        REMOTE | remotes("ptcp:6642:192.0.2.8", "ptcp:6642:192.0.2.9") | listening(),
        CLOSED,
    ),
    "open listener with a stale status": (
        REMOTE | listener("ptcp:6642", last_error="in use") | listening("0.0.0.0%vrf1:6642"),
        "",
    ),
    "default port": (REMOTE | listener("ptcp::[::]") | listening("[::]:6640"), ""),
    "port that the kernel chooses": (REMOTE | listener("ptcp:0") | listening("0.0.0.0:40000"), ""),
    "server in another namespace": (REMOTE | listener("ptcp:6642:198.51.100.1") | {"ss -Hlnptx": ""}, ""),
    "server that connects to its host": (REMOTE | listener("tcp:192.0.2.2:6642", state="ACTIVE") | listening(), ""),
    "tcp instead of ptcp": (REMOTE | listener("tcp:192.0.2.1:6642", state="BACKOFF") | listening(), NO_LISTENER),
    "invited host": (LOCAL | INVITED, NO_LISTENER),
    "host that was invited again": (LOCAL | INVITED | {f"{CA}/cacert.pem.revoked": "host2 5 DE8A\n"}, NO_LISTENER),
    "requested chassis": (LOCAL | unbound(requested_chassis="host1,host2"), NO_LISTENER),
    "gateway router": (LOCAL | unbound("l3gateway", l3gateway_chassis="host2"), NO_LISTENER),
    "gateway chassis": (LOCAL | {"Gateway_Chassis": [{"chassis_name": "host2"}]}, NO_LISTENER),
    "VMs and no chassis": (unbound(), NO_LISTENER),
    "listener on the wrong port": (LOCAL | INVITED | listener("pssl:6642"), NO_HOST),
    "wrong port without names": (unbound() | listener("ptcp:6643"), NO_HOST),
    "healthy": (REMOTE | INVITED | listener("pssl:6652:[2001:db8::1]"), ""),
    "listener on the command line": (REMOTE | {"ovsdb-server/list-remotes": "ptcp:6642:0.0.0.0\n"}, ""),
    "IPv4 listener on an IPv6 network": (REMOTE | ONLY_IPV6 | listener("pssl:6642"), NO_LISTENER),
    "IPv4 listener on the command line": (
        REMOTE | ONLY_IPV6 | {"ovsdb-server/list-remotes": "ptcp:6642:0.0.0.0\n"},
        NO_LISTENER,
    ),
    "IPv6 listener on an IPv6 network": (REMOTE | ONLY_IPV6 | listener("pssl:6642:[::]"), ""),
    "listener for both versions on an IPv4 network": (REMOTE | listener("pssl:6642:[::]"), ""),
    "new central node": ({}, ""),
    "single machine": (LOCAL | unbound(requested_chassis="host1.example"), ""),
    "removed host": (LOCAL | INVITED | {f"{CA}/cacert.pem.revoked": "host2 5\n"}, ""),
    "chassis of another zone": (chassis("far", "192.0.2.7", **{"is-remote": "true"}), ""),
}


@pytest.mark.parametrize("name", CASES)
def test_southbound_database_that_hosts_cannot_reach_is_reported(name):
    state, problem = CASES[name]
    (result,) = (
        each for each in examine(Node(Central(state), {}, {}), probe=False) if each.check == "southbound listeners"
    )
    assert ([problem in finding.sentence for finding in result.findings], result.not_checked) == (
        [True] * bool(problem),
        "",
    )


@pytest.mark.parametrize(("addresses", "target"), [({}, "ptcp:PORT"), (ONLY_IPV6, "'ptcp:PORT:[::]'")])
def test_suggested_listener_accepts_the_ip_versions_of_the_machine(addresses, target):
    (finding,) = southbound_listeners(Node(Central(REMOTE | addresses), {}, {}))
    assert line_of(finding.fix).startswith(f"ovn-sbctl set-connection {target}  #")


@pytest.mark.parametrize(
    ("state", "fix"),
    [
        (listener("ptcp:6642:192.0.2.9"), """ovn-sbctl set Connection row 'target="ptcp:6642:192.0.2.1"'"""),
        (
            listener("ptcp:6642") | remotes(),
            f"ovs-appctl -t /var/run/ovn/ovnsb_db.ctl ovsdb-server/add-remote {FROM_TABLE}",
        ),
        (listener("ptcp:6642") | listening(others=["*:6642"]), "ss -ltnp sport = :6642"),
        (listener("ptcp:192.0.2.1:6642"), """ovn-sbctl set Connection row 'target="ptcp:6642:192.0.2.1"'"""),
        (listener("ptcp:6642", read_only=True), "ovn-sbctl set Connection row read_only=false"),
        (listener("pssl:6642"), "ovn-ctl restart_sb_ovsdb"),
        (remotes("ptcp:6642:192.0.2.9"), "ovn-ctl restart_sb_ovsdb --db-sb-addr=192.0.2.1"),
    ],
)
def test_fix_for_a_closed_listener_depends_on_the_cause(state, fix):
    (finding,) = southbound_listeners(Node(Central(REMOTE | listening() | state), {}, {}))
    assert line_of(finding.fix).partition("  #")[0] == fix


@pytest.mark.parametrize("hosts", [{}, BEHIND])
def test_cluster_member_may_lack_the_shared_address_of_its_listener_while_hosts_keep_up(hosts):
    node = Node(Central(REMOTE | hosts | listener("ptcp:6642:192.0.2.9") | listening()), {}, {})
    node.settled_clusters = {
        "OVN_Southbound": parse_cluster_status("Address: tcp:192.0.2.1:6644\nStatus: cluster member\n")
    }
    assert len(list(southbound_listeners(node))) == bool(hosts)


def relay(state, own_remotes):
    """A node with a relay that has the sockets of `listening` and reads the table Connection.

    The source has `own_remotes`.
    """
    system = Central(REMOTE | state | {"ss -Hlnptx": state["ss -Hlnptx"].replace("ovnsb_db", "ovnsb_relay_db")})
    system.ask = lambda daemon, command: (own_remotes if daemon == "ovnsb_db" else system.state)[command]
    node = Node(system, {}, {})
    vars(node).update(has_relay=True, settled_clusters={})
    return node


def test_relay_on_the_same_machine_may_listen_instead_of_the_server():
    assert list(southbound_listeners(relay(listener("ptcp:6642") | listening("*:6642"), remotes()))) == []


@pytest.mark.parametrize(
    ("state", "fixes"),
    [
        ({}, ["""ovn-sbctl set Connection row 'target="ptcp:6642"'"""]),
        (remotes(), []),
        (remotes(FROM_TABLE, "ptcp:6652") | listening("*:6652"), []),
    ],
)
def test_relay_is_reported_if_it_can_open_none_of_its_listeners(state, fixes):
    node = relay(listener("ptcp:6642:192.0.2.9", bound_port="6642") | listening() | state, {})
    assert [line_of(finding.fix).partition("  #")[0] for finding in relay_listeners(node)] == fixes


@pytest.mark.parametrize(("sockets", "is_lost"), [(["*:16642"], True), (["*:16642", "*:6652"], False)])
def test_lost_listener_in_the_options_of_a_relay_is_a_fault_and_a_metric(sockets, is_lost):
    node = relay(listener("pssl:16642") | remotes(FROM_TABLE, "pssl:6652") | listening(*sockets), {})
    assert ["pssl:6652" in finding.sentence for finding in relay_listeners(node)] == [True] * is_lost
    assert f"\novn_relay_closed_listeners {int(is_lost)}\n" in collectors.exposition(collectors.relay(node))
