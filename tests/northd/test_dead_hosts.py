"""`avoid_dead_hosts`: which reports of BFD sessions take a host's backends out of use."""

import pytest

from pyovn.northd.problems.finder import Finder
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.operation import Insert, Mutate, Mutation, Update, by_uuid
from pyovn.ovsdb.row import values_of
from pyovn.schemas import nb, sb
from tests.northd.compiled import port, router, router_port, switch, towards
from tests.northd.costs import cost, cost_of_news, growth
from tests.northd.standby import catch_up
from tests.northd.stores import Pair, restart_differences

HOSTS = ("gw1", "gw2", "gw3", "c1", "c2", "c3")
C1_IS_DEAD = {"gw1": "c1", "gw2": "c1"}


class Cloud(Pair):
    """Each host has one VM of its own name. The VMs of `backends` serve one VIP, and have passed their checks."""

    def __init__(self, hosts=HOSTS, gateways=("gw1", "gw2"), backends=None, *, is_on=True, tenants=0):
        super().__init__()
        self.addresses = {host: f"10.0.0.{number}" for number, host in enumerate(hosts, 10)}
        self.backends = backends or hosts
        rows = [
            nb.NBGlobal("global", options={"avoid_dead_hosts": "true"} if is_on else {}),
            *(nb.HAChassis(name, chassis_name=name) for name in gateways),
            nb.HAChassisGroup("group", name="group", ha_chassis=tuple(gateways)),
            *router(router_port("lrp", "02:00:00:00:00:01", "10.0.0.1/24", ha_chassis_group="group")),
            *switch(*map(port, hosts), towards("side", "lrp"), load_balancer=("lb",)),
            nb.LoadBalancerHealthCheck("check", vip="10.9.0.1:80"),
            nb.LoadBalancer(
                "lb",
                name="lb",
                vips={"10.9.0.1:80": ",".join(f"{self.addresses[host]}:80" for host in self.backends)},
                health_check=("check",),
                ip_port_mappings={self.addresses[host]: f"{host}:10.0.0.2" for host in self.backends},
            ),
        ]
        for number in range(tenants):
            rows += tenant(f"t{number}", gateways, hosts[-1])
        self.load(rows)
        for host in hosts:
            registration = (
                sb.Encap(f"encap-{host}", type="geneve", ip=self.addresses[host], chassis_name=host),
                sb.Chassis(f"chassis-{host}", name=host, encaps=(f"encap-{host}",)),
                sb.ChassisPrivate(f"private-{host}", name=host),
            )
            self.commit_sb(*(Insert(type(row), values_of(row), uuid=row.uuid) for row in registration))
        for row in self.southbound(sb.PortBinding):
            if not row.type:
                self.bind(row.logical_port, row.logical_port.rpartition("-")[2])
        self.pass_checks()

    def pass_checks(self):
        for row in self.southbound(sb.ServiceMonitor):
            self.set_status(row.logical_port, "online")

    def bind(self, name, host):
        (row,) = self.sb.find(sb.PortBinding, "logical_port", name)
        self.commit_sb(Update(sb.PortBinding, by_uuid(row.uuid), {"chassis": host and f"chassis-{host}", "up": True}))

    def set_status(self, name, status):
        (row,) = self.sb.find(sb.ServiceMonitor, "logical_port", name)
        self.commit_sb(Update(sb.ServiceMonitor, by_uuid(row.uuid), {"status": status}))

    def report(self, reports):
        self.commit_sb(*(report_of(author, hosts) for author, hosts in reports.items()))

    def out_of_use(self):
        """The hosts whose backends are missing from the VIP's logical flow."""
        flows = self.southbound(sb.LogicalFlow)
        (actions,) = (row.actions for row in flows if "backends=" in row.actions and "10.9.0.1" in row.match)
        return {host for host in self.backends if f"{self.addresses[host]}:80" not in actions}


def tenant(name, gateways, host):
    """A router with its own gateway chassis, a VM on `host`, and a load balancer that checks the VM."""
    members = [nb.GatewayChassis(f"{name}-{each}", name=f"{name}-{each}", chassis_name=each) for each in gateways]
    refs = tuple(member.uuid for member in members)
    ports = (port(f"{name}-{host}"), towards(f"{name}-side", f"{name}-lrp"))
    checked = {"health_check": (f"{name}-check",), "ip_port_mappings": {"10.1.0.9": f"{name}-{host}:10.1.0.2"}}
    return [
        *members,
        *ports,
        router_port(f"{name}-lrp", "02:00:00:00:00:02", "10.1.0.1/24", gateway_chassis=refs),
        nb.LogicalRouter(f"{name}-lr", ports=(f"{name}-lrp",)),
        nb.LogicalSwitch(f"{name}-ls", ports=tuple(sorted(row.uuid for row in ports)), load_balancer=(f"{name}-lb",)),
        nb.LoadBalancerHealthCheck(f"{name}-check", vip="10.9.0.2:80"),
        nb.LoadBalancer(f"{name}-lb", vips={"10.9.0.2:80": "10.1.0.9:80"}, **checked),
    ]


def report_of(author, hosts):
    """The update with which `author` reports some hosts, separated by spaces. A `?` after a name marks it as new."""
    down = ",".join(name.rstrip("?") for name in hosts.split())
    new = ",".join(name.rstrip("?") for name in hosts.split() if name.endswith("?"))
    ids = {"ovn-tunnels-down": down, "ovn-tunnels-newly-down": new}
    return Update(
        sb.ChassisPrivate, by_uuid(f"private-{author}"), {"external_ids": {key: ids[key] for key in ids if ids[key]}}
    )


RULES = {
    "two witnesses": (C1_IS_DEAD, {"c1"}),
    "one witness": ({"gw1": "c1"}, set()),
    "one report is new": ({"gw1": "c1", "gw2": "c1?"}, set()),
    "two dead hosts": ({"gw1": "c1 c2", "gw2": "c1 c2"}, {"c1", "c2"}),
    "a dead gateway": ({"gw2": "gw1", "c1": "gw1"}, {"gw1"}),
    "the host reports its witnesses": (C1_IS_DEAD | {"c1": "gw1 gw2"}, set()),
    "the host has only begun to report them": (C1_IS_DEAD | {"c1": "gw1? gw2?"}, set()),
    "a dead gateway has left a report on one of three witnesses": (
        {"gw1": "c1", "gw2": "gw1", "c1": "gw1", "c2": "gw1"},
        {"gw1"},
    ),
    "two gateways are cut off, and the others are silent": (dict.fromkeys(("gw1", "gw2"), "gw3 c1 c2 c3"), set()),
    "they have lost most hosts only just now": (dict.fromkeys(("gw1", "gw2"), "c1 c2? c3?"), set()),
    "two hosts are cut off from all gateways": (dict.fromkeys(("c1", "c2"), "gw1 gw2"), set()),
    "a witness has died, and left its report": (C1_IS_DEAD | {"c2": "gw1"}, set()),
    "a report that a witness returns does not discredit it": (
        {"gw1": "c1 c2", "gw2": "c1", "c2": "gw1"},
        {"c1"},
    ),
    "hosts that need no session with it": ({"c2": "c1", "c3": "c1"}, set()),
    "a host reports itself": ({"gw1": "c1", "c1": "c1"}, set()),
    "unknown names": ({"gw1": "c1 a b c d ,", "gw2": "c1"}, {"c1"}),
}


@pytest.mark.parametrize("case", RULES)
def test_reports_decide_which_backends_are_out_of_use(case):
    reports, expected = RULES[case]
    cloud = Cloud()
    cloud.report(reports)
    assert cloud.out_of_use() == expected
    assert not restart_differences(cloud)
    cloud.report(dict.fromkeys(reports, ""))
    assert cloud.out_of_use() == expected, "the backends wait for a new check"
    assert not restart_differences(cloud)
    cloud.pass_checks()
    assert cloud.out_of_use() == set()


def test_gateways_that_are_cut_off_with_half_of_the_hosts_are_no_witnesses():
    cloud = Cloud(hosts=("gw1", "gw2", "c1", "c2"))
    cloud.report(dict.fromkeys(("gw1", "gw2"), "c1 c2"))
    assert cloud.out_of_use() == set()


def test_host_that_has_applied_a_newer_nb_cfg_than_a_witness_is_alive():
    cloud = Cloud()
    cloud.report(C1_IS_DEAD)
    for host, expected in (("gw1", {"c1"}), ("c1", set()), ("gw2", {"c1"})):
        cloud.commit_sb(Update(sb.ChassisPrivate, by_uuid(f"private-{host}"), {"nb_cfg": 1}))
        cloud.pass_checks()
        assert cloud.out_of_use() == expected


def test_reports_of_evacuated_hosts_no_longer_count():
    cloud = Cloud()
    cloud.report({"c1": "gw1", "c2": "gw1"})
    assert cloud.out_of_use() == {"gw1"}
    cloud.bind("c1", "c3")
    cloud.pass_checks()
    assert cloud.out_of_use() == set()


def test_members_of_the_group_of_an_external_port_are_witnesses():
    cloud = Cloud(gateways=("gw1", "gw2", "gw3"))
    cloud.commit_nb(Update(nb.LogicalRouterPort, by_uuid("lrp"), {"ha_chassis_group": None}))
    cloud.report({"gw1": "gw3", "gw2": "gw3"})
    assert cloud.out_of_use() == set()
    cloud.commit_nb(
        Insert(nb.LogicalSwitchPort, {"name": "metal", "type": "external", "ha_chassis_group": "group"}, uuid="metal"),
        Mutate(nb.LogicalSwitch, by_uuid("sw"), [Mutation("ports", "insert", ("metal",))]),
    )
    assert cloud.out_of_use() == {"gw3"}


def test_backend_that_has_moved_to_a_live_host_is_used_again():
    cloud = Cloud()
    cloud.report(C1_IS_DEAD)
    cloud.bind("c1", "c2")
    cloud.pass_checks()
    assert cloud.out_of_use() == set()


def test_vip_keeps_its_backends_if_all_are_on_dead_hosts():
    cloud = Cloud(backends=("c1", "c2"))
    cloud.report(dict.fromkeys(("gw1", "gw2"), "c1 c2"))
    assert cloud.out_of_use() == set()
    assert not cloud.northd.problems


@pytest.mark.parametrize("status", ["offline", None])
def test_vip_keeps_its_last_online_backend(status):
    cloud = Cloud(backends=("c1", "c2"))
    cloud.report(C1_IS_DEAD)
    cloud.set_status("c2", status)
    assert cloud.out_of_use() == {"c2"}
    assert not cloud.northd.problems


@pytest.mark.parametrize(
    "change",
    [
        Update(nb.NBGlobal, by_uuid("global"), {"options": {}}),
        Update(nb.LoadBalancer, by_uuid("lb"), {"health_check": ()}),
        Update(nb.LoadBalancer, by_uuid("lb"), {"options": {"distributed": "true"}}),
        Update(
            nb.LoadBalancer,
            by_uuid("lb"),
            {"ip_port_mappings": {"10.0.0.13": "c1:10.0.0.2:west", "10.0.0.14": "c2:10.0.0.2"}},
        ),
    ],
    ids=["option off", "no health check", "distributed", "another zone"],
)
def test_other_backends_stay_in_use(change):
    cloud = Cloud(backends=("c1", "c2"))
    cloud.report(C1_IS_DEAD)
    cloud.commit_nb(change)
    assert cloud.out_of_use() == set()
    assert not cloud.northd.problems


def test_tools_warn_once_and_only_if_the_active_northd_obeys_the_option():
    cloud = Cloud()
    cloud.report(C1_IS_DEAD)
    finder = Finder(Local(cloud.nb_database), Local(cloud.sb_database))
    (warning,) = (problem for problem in finder.find() if "dead" in problem.text)
    assert warning.is_warning and cloud.northd.problems == [warning]
    assert warning.sentence == "the backend 10.0.0.13:80 of 10.9.0.1:80 is out of use, because its host c1 is dead"

    options = {"avoid_dead_hosts": "true", "northd_internal_version": "25.09.0-21.5.0-81.10"}
    cloud.nb.transact([Update(nb.NBGlobal, by_uuid("global"), {"options": options})])
    assert warning not in finder.find()


def test_standby_takes_over_without_a_write():
    cloud = Cloud()
    standby = cloud.another_northd()
    catch_up(standby)
    cloud.report(C1_IS_DEAD)
    catch_up(standby)
    cloud.hand_over(standby)
    standby.tick(0.0)
    assert cloud.out_of_use() == {"c1"}
    assert standby.transactions == 0


def test_reports_run_no_query_of_this_feature_without_the_option():
    cloud = Cloud(is_on=False)
    spent, _ = cost(cloud, cloud.sb, lambda: cloud.report(C1_IS_DEAD))
    assert [query for query in spent.runs if query.startswith(("dead_hosts", "backend_health"))] == []
    assert spent.rows == len(C1_IS_DEAD)


NEWS = {
    "a host dies": report_of("gw2", "c1 c2"),
    "a host returns": report_of("gw2", ""),
    "a report is new": report_of("gw2", "c1 c2?"),
    "the host answers": report_of("c1", "gw1 gw2"),
    "a witness is reported": report_of("c3", "gw1"),
    "a witness applies nb_cfg": Update(sb.ChassisPrivate, by_uuid("private-gw1"), {"nb_cfg": 7}),
}


@pytest.fixture(scope="module")
def clouds():
    """The second has twice as many further hosts, routers and load balancers. c1 is dead, and c2 has one witness."""
    made = []
    for size in (4, 8):
        hosts = (*HOSTS, *(f"more{number}" for number in range(size)))
        cloud = Cloud(hosts, backends=("c1", "c2", "c3"), tenants=size)
        cloud.report({"gw1": "c1 c2", "gw2": "c1"})
        made.append(cloud)
    return made


@pytest.mark.parametrize("news", NEWS)
def test_cost_of_a_report_does_not_grow_with_the_network(clouds, news):
    small, large = (cost_of_news(cloud, [NEWS[news]]) for cloud in clouds)
    assert any(query.startswith("dead_hosts") for query in small.runs)
    assert small.rows == large.rows
    assert growth(small, large) == {}
