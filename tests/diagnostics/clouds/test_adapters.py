"""The names, causes and commands for recorded states of real clouds.

`tests/clouds/test_*_mistakes.py` run such commands for real.
"""

import json

import pytest

from pyovn.catalogue.fault import row_fault
from pyovn.core.value import replace
from pyovn.diagnostics.model.database.fetch import fetch_in
from pyovn.diagnostics.model.database.scratch import scratch
from pyovn.diagnostics.model.endpoints.problems import with_readable_names
from pyovn.diagnostics.model.network.liveness import CHECK_COMMAND
from pyovn.schemas import nb
from tests.commands.running import run_pyovn
from tests.diagnostics.clouds.recorded_clouds import NEUTRON, RECORDINGS, edit_northbound
from tests.diagnostics.clouds.recorded_zone import Zone, rows_in

KUBERNETES = Zone(RECORDINGS / "kubernetes/databases/27", "n1")
LXD, LXD_FORWARD = (Zone(RECORDINGS / f"lxd/databases/{number}", "central") for number in (12, 6))


def answer(zone, question):
    return json.loads(zone.why(f"--json {question}").text)


def test_every_id_of_an_instance_is_accepted_and_json_keeps_the_port():
    port = next(row for row in NEUTRON.rows(nb.LogicalSwitchPort) if " 10.0.2.220 " in row.addresses[0])
    for name in (
        port.external_ids["neutron:device_id"],
        f"tap{port.name[:11]}",
        port.addresses[0][:17].upper(),
        port.name,
    ):
        assert NEUTRON.why(f"web1 {name} tcp/22").text.startswith("yes: the configuration lets web1 reach db1\n")
    assert answer(NEUTRON, "web1 db1 tcp/22")["destination"] == port.name
    router = NEUTRON.rows(nb.LogicalRouter)[0].name.removeprefix("neutron-")
    for group in (
        port.external_ids["neutron:project_id"],
        port.external_ids["neutron:security_group_ids"][:36],
        "shop",
        router,
    ):
        assert port.name in NEUTRON.why(f"--json {group} web1 tcp/22").text


@pytest.mark.parametrize(
    ("zone", "question", "phrases"),
    [
        (
            NEUTRON,
            "internet 3389d210-c8c6-45e1-9e98-77b449fbf3b5 tcp/80",
            ["yes:", "floating IP 3389d210", "of security group 03a23e0c"],
        ),
        (
            NEUTRON,
            "app1 db1 tcp/5432",
            ["security groups of db1", "10.0.2.77/32 21c72f93", "is not in security group 03a23e0c"],
        ),
        (NEUTRON, "internet web3 tcp/443", ["--remote-ip CIDR 03a23e0c", "the group has 3 ports"]),
        (NEUTRON, "fast1 web1 tcp/22", ["stateless security groups of fast1", "--dst-port 32768:65535"]),
        (NEUTRON, "web1@10.0.0.250 web3 tcp/22", ["openstack port set --allowed-address ip-address=10.0.0.250"]),
        (NEUTRON, "internet db1@10.0.2.220 tcp/22", ["db1 has no floating IP", "openstack floating ip set"]),
        (NEUTRON, "internet db1 tcp/5432", ["--ethertype IPv6", "by IPv4: db1 has no floating IP"]),
        (KUBERNETES, "web-n1 dhcp", ["none for an ordinary pod"]),
        (
            NEUTRON,
            "db1 dhcp",
            ["yes: according to the configuration, db1 gets 10.0.2.220 by DHCP and 2001:db8:a02::3af by DHCPv6"],
        ),
        (NEUTRON, "web1 dns", ["yes: the configuration lets web1 reach 198.51.100.53, its DNS server"]),
        (NEUTRON, "web1 metadata", ["unknown", "metadata/front on h1.cloud.test", "ask there"]),
        (
            KUBERNETES,
            "client-n1 web-n1 tcp/8080",
            ["shop/client-n1 on n1", "ingress[0] of NetworkPolicy shop/web", "kubectl apply"],
        ),
        (KUBERNETES, "client-n1 web-n1 icmp", ["change:", "a rule without ports"]),
        (
            KUBERNETES,
            "client-n1 service/shop/web-n2 tcp/443",
            ["no: Service shop/web-n2", "kubectl patch -n shop service web-n2"],
        ),
        (KUBERNETES, "node/n1 namespace/shop tcp/22", ["yes:", "shop/web-n1"]),
        (
            LXD,
            "web db tcp/5432",
            ["network ACLs of db", "lxc network acl rule add ACL ingress action=allow source=10.1.0.2"],
        ),
        (LXD, "backup web tcp/80", ["change:  egress rules do not apply between hosts", "backup is on another host"]),
        (LXD, "db dhcp", ["yes: according to the configuration, db gets 10.1.0.3 by DHCP and an IPv6 prefix"]),
        (
            LXD_FORWARD,
            "internet 203.0.113.200 tcp/22",
            ["no: network forward or load balancer 203.0.113.200", "change:  add the port"],
        ),
    ],
)
def test_answer_is_in_the_words_of_the_cloud(zone, question, phrases):
    text = zone.why(f"--no-preview {question}").text
    assert [phrase for phrase in phrases if phrase not in text] == [], text
    assert "ovn-nbctl" not in text.replace(CHECK_COMMAND, "") and "set that MTU" not in text


@pytest.mark.long
@pytest.mark.parametrize(
    ("zone", "question", "opened"),
    [
        (NEUTRON, "app1 web3 tcp/443", "web1"),
        (KUBERNETES, "client-n1 web-n1 tcp/8080", "10.96.180.13"),
        (LXD, "db internet tcp/22", "db → backup"),
    ],
)
def test_command_of_the_cloud_is_tested_with_all_that_it_opens(zone, question, opened):
    effect, _, opens = zone.why(question).text.partition("  opens:")
    assert (
        "the traffic passes in a test copy" in effect
        and "assuming that the cloud writes" in effect
        and opened in opens.splitlines()[0]
    )


@pytest.mark.parametrize(("zone", "name"), [(NEUTRON, "db1"), (KUBERNETES, "shop/web-n1"), (LXD, "backup")])
def test_graph_shows_the_names_of_instances(zone, name, capsys):
    run_pyovn("graph", [f"--nb={zone.file('nb')}", f"--sb={zone.file('sb')}"])
    assert f" {name} " in capsys.readouterr().out


def test_json_has_the_command_of_the_cloud_in_owner_too():
    found = answer(NEUTRON, "--no-preview app1 db1 tcp/5432")
    assert found["owner"][1:] == found["remedy"] and found["owner"][1].startswith(
        "openstack security group rule create"
    )


@pytest.mark.parametrize(("zone", "name"), [(NEUTRON, "db1"), (KUBERNETES, "shop/web-n1"), (LXD, "backup")])
def test_problems_name_instances_but_keep_the_ids_in_settings(zone, name):
    problems = [
        row_fault("Logical_Switch_Port", row.name, f"iface-id={row.name}") for row in zone.rows(nb.LogicalSwitchPort)
    ]
    shown = with_readable_names(problems, fetch_in(scratch(nb, rows_in(nb, zone.file("nb")))))
    assert name in [each.row.name for each in shown] and [each.sentence for each in shown] == [
        each.sentence for each in problems
    ]


def test_change_that_is_not_compiled_gives_one_verdict_that_is_unknown(monkeypatch):
    edit_northbound(monkeypatch, nb.ACL, lambda row: replace(row, match="ip") if row.action == "allow-related" else row)
    verdict, *details = NEUTRON.why("app1 db1 tcp/5432").text.splitlines()
    assert verdict.startswith("unknown: the southbound database lacks ACL") and all(
        line.startswith("  ") for line in details if line
    )
    assert any(line.startswith("  note:    according to the logical flows: ") for line in details)


@pytest.mark.long
def test_fix_opens_every_backend_of_a_service(monkeypatch):
    vips = {"10.96.180.13:80": "10.244.0.4:8080,10.244.0.4:8081"}
    edit_northbound(
        monkeypatch, nb.LoadBalancer, lambda row: replace(row, vips=vips) if "10.96.180.13:80" in row.vips else row
    )
    found = json.loads(KUBERNETES.why("--json client-n1 10.96.180.13 tcp/80", ["nb"]).text)
    assert all(f"allow-tcp-{port}" in " ".join(found["remedy"]) for port in (8080, 8081))
    assert found["effect"].startswith("the traffic passes")


def mark_app1(monkeypatch, key, value):
    def edit(row):
        return replace(row, external_ids={**row.external_ids, key: value}) if " 10.0.2.77 " in row.addresses[0] else row

    edit_northbound(monkeypatch, nb.LogicalSwitchPort, edit)


@pytest.mark.parametrize("key", ["neutron:port_name", "neutron:device_id"])
@pytest.mark.parametrize("name", ["db1", "shop"])
def test_name_that_another_port_takes_too_is_ambiguous(monkeypatch, key, name):
    assert NEUTRON.why(f"web1 {name} tcp/22").status == 0
    mark_app1(monkeypatch, key, name)
    reply = NEUTRON.why(f"web1 {name} tcp/22")
    assert reply.status == 2 and "name one of the" in reply.text and "(10.0.2.77)" in reply.text, reply.text


def ids_of_db1():
    port = next(row for row in NEUTRON.rows(nb.LogicalSwitchPort) if " 10.0.2.220 " in row.addresses[0])
    ids = port.external_ids
    group = port.external_ids["neutron:security_group_ids"][:36]
    return {
        "project": ids["neutron:project_id"],
        "security group": group,
        "port group": f"pg_{group.replace('-', '_')}",
        "instance": ids["neutron:device_id"],
        "tap": f"tap{port.name[:11]}",
        "MAC": port.addresses[0][:17],
        "network": ids["neutron:network_name"],
        "router": NEUTRON.rows(nb.LogicalRouter)[0].name.removeprefix("neutron-"),
        "floating IP": "3389d210-c8c6-45e1-9e98-77b449fbf3b5",
        "list": "db1,web3",
    }


@pytest.mark.parametrize("key", ["neutron:port_name", "neutron:device_id"])
@pytest.mark.parametrize("kind", ids_of_db1())
def test_no_tenant_takes_over_an_id(monkeypatch, kind, key):
    question = f"--json --no-preview web1 {ids_of_db1()[kind]} tcp/22"
    before = NEUTRON.why(question)
    mark_app1(monkeypatch, key, ids_of_db1()[kind])
    after = NEUTRON.why(question)
    assert "fits 2 ports" in after.text if (kind, key) == ("instance", "neutron:device_id") else after == before
    assert before.text.startswith("{")


def test_unknown_name_gets_the_names_in_dns_as_suggestions():
    assert "did you mean web1" in NEUTRON.why("web11 db1").text
    assert "`pyovn graph` shows the names" in NEUTRON.why("zzz db1").text


@pytest.mark.long
def test_nat_fix_lists_the_servers_that_only_an_acl_names():
    found = answer(Zone(RECORDINGS / "lxd/databases/without_nat", "central"), "app 198.51.100.1 tcp/22")
    assert any("→ 198.51.100.1  tcp/53,443" in line for line in found["opens"])
