"""Only the members of an HA chassis group download its `ref_chassis`, and BFD sessions and gateway ports do not suffer
from that.
"""

from contextlib import nullcontext

import pytest

from pyovn.controller.ref_chassis import PARTS, ListingGroup, OwnGroup
from pyovn.ovsdb.operation import Delete, Insert, Mutate, Mutation, Named, Update, by_uuid
from pyovn.ovsdb.protocol.jsonrpc import Framer
from pyovn.ovsdb.serving import request
from pyovn.schemas import sb, vswitch
from pyovn.schemas.vswitch_settings import HostIds, PortIds
from tests.controller.host import database
from tests.controller.remote_host import Remote, without_extension
from tests.ovsdb.wires import new_server

GATEWAYS = {"gw1", "gw2"}
COMPUTES = {"c1", "c2"}


class Site(Remote):
    """The host hv1 among two gateways and two compute hosts.

    It gets one message at a time, and `history` has its states in between.
    """

    def __init__(self):
        super().__init__(database(sb, 1))
        self.server = new_server(self.sb.database, remembers=True)
        self.history = []
        self.received = b""
        self.count = 0
        for number, name in enumerate(sorted(GATEWAYS | COMPUTES), 1):
            encap = Insert(sb.Encap, {"type": "geneve", "ip": f"192.0.2.{number}", "chassis_name": name}, "e")
            self.write(encap, Insert(sb.Chassis, {"name": name, "encaps": (Named("e"),)}))
        router = Insert(sb.DatapathBinding, {"tunnel_key": 7, "type": "logical-router"}, "d")
        port = Insert(
            sb.PortBinding, {"logical_port": "cr", "type": "chassisredirect", "datapath": Named("d"), "tunnel_key": 1}
        )
        self.write(router, port)
        self.start()
        self.run()

    def start(self):
        super().start()
        receive = self.replica.receive
        framer = Framer()

        def one_by_one(port, data, now):
            self.received += data if isinstance(data, bytes) else b""
            for message in framer.feed(data) if isinstance(data, bytes) else [data]:
                receive(port, message, now)
                self.agent.tick(now)
                self.history.append((self.sessions, self.is_active))

        self.replica.receive = one_by_one

    def run(self, count=12):
        """Play ovs-vswitchd too: number the tunnels, and report their BFD sessions as up."""
        for _ in self.turns(count):
            for number, row in enumerate(list(self.near.ovs.rows(vswitch.Interface).values()), 1):
                state = {"ofport": number, "bfd_status": {"state": "up"} if row.bfd else {}}
                self.near.configure(Update(vswitch.Interface, by_uuid(row.uuid), state))

    def write(self, *operations):
        assert self.sb.transact(operations).error is None

    def refs(self, names):
        return tuple(sorted(row.uuid for row in self.sb.rows(sb.Chassis).values() if row.name in names))

    def group(self, members, listed):
        """Give the gateway port a new group instead of its old one. The first member has the highest priority."""
        self.count += 1
        rows = [
            Insert(sb.HAChassis, {"chassis": self.refs([name])[0], "priority": 9 - rank}, name)
            for rank, name in enumerate(members)
        ]
        columns = {"name": f"g{self.count}", "ha_chassis": tuple(map(Named, members)), "ref_chassis": self.refs(listed)}
        use = Update(sb.PortBinding, [], {"ha_chassis_group": Named("g")})
        self.write(Delete(sb.HAChassisGroup, []), *rows, Insert(sb.HAChassisGroup, columns, "g"), use)
        self.history.clear()
        self.run()

    def list_hosts(self, names):
        self.write(Update(sb.HAChassisGroup, [], {"ref_chassis": self.refs(names)}))
        self.run()

    def monitor_all(self):
        self.near.configure(
            Mutate(
                vswitch.OpenvSwitch, [], [Mutation("external_ids", "insert", {str(HostIds.ovn_monitor_all): "true"})]
            )
        )
        self.run()

    @property
    def sessions(self):
        interfaces = self.near.ovs.rows(vswitch.Interface)
        ports = [port for port in self.near.ovs.rows(vswitch.Port).values() if interfaces[port.interfaces[0]].bfd]
        return {PortIds.ovn_chassis_id(port.external_ids).partition("@")[0] for port in ports}

    @property
    def is_active(self):
        return tuple(row.chassis for row in self.sb.rows(sb.PortBinding).values()) == self.refs(["hv1"])


@pytest.fixture(params=["conditions", "monitor-all", "monitor-all on upstream's server"])
def site(request):
    with without_extension() if "upstream" in request.param else nullcontext():
        made = Site()
        if "monitor-all" in request.param:
            made.monitor_all()
        yield made


def monitors(site):
    """The classes whose monitors the server has for this host, besides the main one."""
    (session,) = site.server.sessions.values()
    return {part for part in PARTS if part.__name__ in repr(list(session.watches))}


def test_compute_host_shares_all_its_updates_with_others_on_a_server_that_caches_only_those_without_conditions():
    site = Site()
    site.monitor_all()
    site.group(["gw1", "gw2"], {"hv1", *COMPUTES})
    assert monitors(site) == {ListingGroup}
    with without_extension():
        site.wire.cut()
        site.run(30)
        assert monitors(site) == {OwnGroup} and len(site.replica.rows(OwnGroup)) == 1
    site.wire.cut()
    site.history[:] = site.history[[sessions for sessions, _ in site.history].index(GATEWAYS) :]
    site.run(30)
    assert monitors(site) == {ListingGroup} and not site.replica.rows(OwnGroup)
    assert all(sessions == GATEWAYS for sessions, _ in site.history)


def test_compute_host_has_the_right_sessions_on_a_server_without_conditional_monitors():
    site = Site()
    site.server.conditional = False
    site.start()
    site.run(30)
    site.group(["gw1", "gw2"], COMPUTES)
    assert site.sessions == set()
    site.list_hosts({"hv1"})
    assert site.sessions == GATEWAYS


@pytest.mark.parametrize("site", ["conditions", "monitor-all"], indirect=True)
def test_compute_host_learns_only_whether_it_is_listed(site):
    site.received = b""
    site.group(["gw1", "gw2"], COMPUTES)
    assert site.sessions == set()
    site.list_hosts({"hv1", *COMPUTES})
    assert site.sessions == GATEWAYS
    site.list_hosts(COMPUTES)
    assert site.sessions == set()
    assert b"ref_chassis" not in site.received


def test_new_gateway_has_sessions_with_all_listed_hosts_before_it_takes_over(site):
    site.group(["gw1", "gw2"], {"hv1", *COMPUTES})
    (ours,) = site.refs(["hv1"])
    member = Insert(sb.HAChassis, {"chassis": ours, "priority": 100}, "m")
    site.history.clear()
    site.write(member, Mutate(sb.HAChassisGroup, [], [Mutation("ha_chassis", "insert", (Named("m"),))]))
    for _ in site.turns(12):
        assert not site.is_active or site.replica.rows(OwnGroup)
    site.run()
    assert site.is_active and site.sessions == GATEWAYS | COMPUTES
    assert all(sessions >= GATEWAYS for sessions, _ in site.history)


def test_new_gateway_starts_no_session_with_other_members_before_those_with_listed_hosts(site):
    site.group(["hv1", "gw1"], COMPUTES)
    assert site.is_active
    assert {frozenset(sessions) for sessions, _ in site.history} == {frozenset(), frozenset({"gw1", *COMPUTES})}


@pytest.mark.parametrize("members", [["gw1", "gw2"], ["hv1", "gw1"]], ids=["compute host", "gateway"])
def test_sessions_and_ports_survive_a_replaced_group_a_reconnection_and_a_restart(site, members):
    site.group(members, {"hv1", *COMPUTES})
    before = site.sessions, site.is_active
    assert before[0]
    site.group(members, {"hv1", *COMPUTES})
    site.wire.cut()
    site.run(20)
    site.start()
    site.run(30)
    assert all(state == before for state in site.history)


def test_recreated_chassis_row_gets_its_sessions_back(site):
    site.group(["gw1", "gw2"], {"hv1"})
    (old,) = site.refs(["hv1"])
    site.write(Delete(sb.Chassis, by_uuid(old)))
    site.run(30)
    assert site.refs(["hv1"]) not in ((), (old,)) and site.sessions == set()
    site.list_hosts({"hv1"})
    assert site.sessions == GATEWAYS


def test_all_monitors_resume_after_a_cut(site):
    site.group(["hv1", "gw1"], COMPUTES)
    copied = request.COPIED.count
    resumed = request.RESUMED.count
    count = 1 + len(monitors(site))
    site.wire.cut()
    site.list_hosts({"c1"})
    site.run(20)
    assert (request.COPIED.count - copied, request.RESUMED.count - resumed) == (0, count)
    assert site.sessions == {"gw1", "c1"}


@pytest.mark.parametrize("members", [["gw1", "gw2"], ["hv1", "gw1"]], ids=["compute host", "gateway"])
def test_sessions_survive_an_empty_database(site, members):
    site.group(members, {"hv1", *COMPUTES})
    before = site.sessions
    site.replace_database(database(sb, 3))
    site.run(30)
    assert site.replica.connected and site.sessions == before


@pytest.mark.xfail(
    strict=True,
    reason="The monitor of `ListingGroup` may report the deletion first, which looks as if the host had left the list",
)
def test_sessions_survive_a_database_that_is_emptied_without_a_reconnection():
    """A relay does this when its source was created anew."""
    site = Site()
    site.group(["gw1", "gw2"], {"hv1"})
    site.write(Delete(sb.PortBinding, []), Delete(sb.HAChassisGroup, []), Delete(sb.SBGlobal, []))
    site.run()
    assert site.sessions == GATEWAYS
