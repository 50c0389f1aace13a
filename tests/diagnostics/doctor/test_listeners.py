"""`pyovn doctor` on a central node that other hosts cannot reach, as after a restore on a new machine. The databases are plain rows."""

import json

import pytest

from pyovn.diagnostics.doctor.listeners import southbound_listeners
from pyovn.diagnostics.doctor.node import Node
from pyovn.diagnostics.doctor.report import examine
from pyovn.diagnostics.doctor.system import CannotCheck

CA = "/etc/ovn/pki/switchca"
INVITED = {f"{CA}/index.txt": "V\t361225083811Z\t\tDE8A\tunknown\t/O=Open vSwitch/OU=Open vSwitch certifier/CN=host2\n"}
NO_LISTENER, NO_HOST = "does not listen on the network", "no other host is registered"


def chassis(name, address, **other_config):
    row = {"name": name, "hostname": f"{name}.example", "encaps": "encap", "other_config": other_config}
    return {"Chassis": [row], "Encap": [{"_uuid": "encap", "ip": address, "type": "geneve"}]}


def listener(target, **status):
    return {"Connection": [{"target": target, "status": status}]}


def unbound(kind="", **options):
    row = {
        "logical_port": "port1",
        "type": kind,
        "chassis": ["set", []],
        "options": {key.replace("_", "-"): each for key, each in options.items()},
    }
    return {"Port_Binding": [row]}


class Central:
    """A `System` for a central node with the address 192.0.2.1. `state` has the rows of tables, the text of files and the replies to
    commands.
    """

    def __init__(self, state):
        address = [{"ifname": "eth0", "addr_info": [{"local": "192.0.2.1"}]}]
        self.state = {"ip -j address": json.dumps(address), "ovsdb-server/list-remotes": "punix:/run/ovn/ovnsb_db.sock\n"} | state

    def database(self, name, remote, tls):
        return lambda table, conditions, columns: [self._rows(table, each) for each in conditions]

    def _rows(self, table, condition):
        return [
            row for row in self.state.get(table, []) if not condition or condition[2] in (row[condition[0]], ["uuid", row[condition[0]]])
        ]

    def read(self, key):
        if key not in self.state:
            raise CannotCheck(f"{key} is missing")
        return self.state[key]

    def run(self, *words):
        return self.read(" ".join(words))

    def ask(self, daemon, *words):
        return self.run(*words)

    def command_line(self, daemon):
        return ()

    def exists(self, path):
        return path.endswith(("/ovnnb_db.sock", "/ovnsb_db.ctl"))

    def now(self):
        return 0


LOCAL, REMOTE = chassis("host1", "192.0.2.1"), chassis("host2", "192.0.2.2")
ONLY_IPV6 = {"ip -j address": json.dumps([{"ifname": "eth0", "addr_info": [{"local": "127.0.0.1"}, {"local": "2001:db8::1"}]}])}
CASES = {
    "remote chassis": (REMOTE, NO_LISTENER),
    "loopback listener": (REMOTE | listener("ptcp:6642:127.0.0.1"), NO_LISTENER),
    "listener that cannot bind": (REMOTE | listener("pssl:6652:192.0.2.9", last_error="Cannot assign requested address"), NO_LISTENER),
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
    "IPv4 listener on the command line": (REMOTE | ONLY_IPV6 | {"ovsdb-server/list-remotes": "ptcp:6642:0.0.0.0\n"}, NO_LISTENER),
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
    (result,) = (each for each in examine(Node(Central(state), {}, {}), probe=False) if each.check == "southbound listeners")
    assert ([problem in finding.problem for finding in result.findings], result.not_checked) == ([True] * bool(problem), "")


@pytest.mark.parametrize(("addresses", "target"), [({}, "ptcp:PORT"), (ONLY_IPV6, "'ptcp:PORT:[::]'")])
def test_suggested_listener_accepts_the_ip_versions_of_the_machine(addresses, target):
    (finding,) = southbound_listeners(Node(Central(REMOTE | addresses), {}, {}))
    assert finding.fix.startswith(f"ovn-sbctl set-connection {target}  #")
