"""Rows that contradict Neutron's own data in `external_ids`."""

import pytest

from pyovn.cli.nbctl.problems import examined
from pyovn.diagnostics.model.database.scratch import rows_of
from pyovn.northd.problems.finder import problems_of
from pyovn.schemas import nb
from tests.diagnostics.clouds.northbound import Northbound, ids, port
from tests.diagnostics.clouds.recorded_clouds import RECORDINGS
from tests.diagnostics.clouds.recorded_zone import rows_in

CLIENTS = "11111111-1111-4111-8111-111111111111"
SERVERS = "22222222-2222-4222-8222-222222222222"
WEB_MAC = "02:00:0a:00:00:05"
SYNC = "neutron-ovn-db-sync-util"
WRONG_SECURITY = f"lsp-set-port-security web '{WEB_MAC} 10.0.0.50'"
WRONG_NAT = "set NAT {nat} logical_ip=10.0.0.60"
NO_OPTIONS = "clear Logical_Switch_Port web dhcpv4_options"


def group(group_id):
    return "pg_" + group_id.replace("-", "_")


def emptied(group_id):
    return f"clear Port_Group {group(group_id)} ports"


def instance(name, number, group_id):
    address = f"10.0.0.{number}"
    return (
        port("neutron-net", name, address, neutron_cidrs=f"{address}/24", neutron_security_group_ids=group_id),
        f"lsp-set-port-security {name} '02:00:0a:00:00:0{number} {address}'",
        f"pg-add {group(group_id)} {name}",
        f"set Port_Group {group(group_id)} {ids(neutron_security_group_id=group_id)}",
    )


def cloud(*changes):
    """`web` may reach port 5432 of `db`, which has a floating IP."""
    rule = f"outport == @{group(SERVERS)} && ip4 && ip4.src == ${group(CLIENTS)}_ip4 && tcp && tcp.dst == 5432"
    northbound = Northbound(
        *instance("web", 5, CLIENTS),
        *instance("db", 6, SERVERS),
        "pg-add neutron_pg_drop web db",
        "acl-add neutron_pg_drop to-lport 1001 'outport == @neutron_pg_drop && ip' drop",
        f"acl-add {group(SERVERS)} to-lport 1002 '{rule}' allow-related",
        "--id=@d create DHCP_Options cidr=10.0.0.0/24 options:lease_time=60 options:server_id=10.0.0.1 "
        f"""options:router=10.0.0.1 options:server_mac='"02:00:00:00:00:01"' """
        f"{ids(subnet_id='subnet', neutron_network_id='net')} -- set Logical_Switch_Port web dhcpv4_options=@d",
        "lr-add r -- lrp-add r in 02:00:00:00:00:01 10.0.0.1/24 -- lsp-add-router-port neutron-net to-in in",
        "ls-add public -- lsp-add-localnet-port public uplink physnet",
        "lrp-add r out 02:00:00:00:00:02 203.0.113.2/24 -- lsp-add-router-port public to-out out",
        "lrp-set-gateway-chassis out gateway -- lr-route-add r 0.0.0.0/0 203.0.113.1",
        "--id=@n create NAT type=dnat_and_snat external_ip=203.0.113.6 logical_ip=10.0.0.6 logical_port=db "
        f"{ids(neutron_fip_id='fip', neutron_fip_port_id='db')} -- add Logical_Router r nat @n",
    )
    (nat,) = northbound.store.rows(nb.NAT)
    (dhcp,) = northbound.store.rows(nb.DHCPOptions)
    return northbound.add(*(change.format(nat=nat, dhcp=dhcp) for change in changes))


def problems(northbound):
    findings = examined(list(rows_of(nb, northbound.store)), [], [], is_for_people=True)
    return [f"{each.text} {each.fix}" for each in findings]


@pytest.mark.parametrize(
    ("change", "question", "fact", "advice"),
    [
        (WRONG_SECURITY, "web db tcp/5432", "10.0.0.5 is a fixed IP of web in Neutron", "update the port"),
        (WRONG_SECURITY, "web dhcp", "10.0.0.5 is a fixed IP of web in Neutron", "update the port"),
        (emptied(CLIENTS), "web db tcp/5432", f"web has security group {CLIENTS} in Neutron", "add it again"),
        (emptied(SERVERS), "web db tcp/5432", f"db has security group {SERVERS} in Neutron", "add it again"),
        (WRONG_NAT, "internet 203.0.113.6 tcp/80", "belongs to db, which has 10.0.0.6", SYNC),
        (
            """set NAT {nat} logical_ip=10.0.0.5 external_mac='"02:00:00:00:00:09"'""",
            "internet 203.0.113.6 tcp/80",
            "belongs to db, which has 10.0.0.6",
            SYNC,
        ),
    ],
)
def test_why_and_problems_name_the_same_contradiction_and_repair(change, question, fact, advice):
    northbound = cloud(change)
    answer = northbound.why(question)
    (problem,) = problems(northbound)
    assert answer.startswith("no: ") and "fix:" not in answer
    for text in (answer, problem):
        assert fact in text and advice in text


def test_owner_of_a_port_group_is_its_security_group():
    assert f"owner:   security group {CLIENTS}, in Neutron" in cloud(emptied(CLIENTS)).why("web db tcp/5432")


@pytest.mark.parametrize("question", ["web db tcp/22", "db web tcp/5432", "web 10.0.0.99"])
def test_missing_member_is_not_blamed_for_traffic_that_its_group_would_not_allow(question):
    answer = cloud(emptied(CLIENTS)).why(f"--no-preview {question}")
    assert answer.startswith("no: ") and "add it again" not in answer


@pytest.mark.parametrize(
    ("changes", "phrases"),
    [
        ([], ["although DHCP is enabled in its subnet", "dhcp_disabled", SYNC]),
        ([f"set Logical_Switch_Port web {ids(neutron_device_owner='network:dhcp')}"], ["owner is network:dhcp"]),
        (["destroy DHCP_Options {dhcp}"], ["DHCP is disabled"]),
        ([f"set DHCP_Options {{dhcp}} {ids(neutron_network_id='other')}"], ["DHCP is disabled"]),
        (
            ["set DHCP_Options {dhcp} external_ids={{subnet_id=old}}", "lsp-set-dhcpv4-options db {dhcp}"],
            ["although DHCP is enabled in its subnet"],
        ),
    ],
)
def test_dhcp_is_called_disabled_only_if_the_subnet_has_no_options(changes, phrases):
    answer = cloud(NO_OPTIONS, *changes).why("web dhcp")
    assert all(phrase in answer for phrase in phrases), answer


@pytest.mark.parametrize(
    "changes",
    [
        pytest.param([], id="healthy"),
        pytest.param([NO_OPTIONS], id="dhcp_disabled"),
        pytest.param([emptied(CLIENTS), "lsp-set-port-security web"], id="no port security"),
        pytest.param(
            [emptied(CLIENTS), f"set Logical_Switch_Port web {ids(neutron_device_owner='network:dhcp')}"], id="trusted"
        ),
        pytest.param([WRONG_NAT, "lsp-set-port-security db '02:00:0a:00:00:06 10.0.0.6 10.0.0.60'"], id="address pair"),
        pytest.param(["lsp-set-addresses db"], id="port of a VIP"),
    ],
)
def test_state_that_neutron_may_intend_is_no_problem(changes):
    assert problems(cloud(*changes)) == []


@pytest.mark.parametrize("number", [14, 24])
def test_recorded_cloud_has_no_contradiction(number):
    rows = rows_in(nb, str(RECORDINGS / f"openstack/databases/{number}/central-ovnnb_db.db.gz"))
    assert [problem.sentence for problem in problems_of(rows, "") if "Neutron" in problem.sentence] == []
