"""Answers with the user's facts about the outside, compared with the packets of simulated machines that behave as
stated.
"""

from __future__ import annotations

import json

import pytest

from pyovn.core.file_text import text_of
from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.model.outside.file import parse_outside
from tests.diagnostics.twin.servers import serving
from tests.diagnostics.why.segments import configure
from tests.diagnostics.why.verdicts import TENANTS, change
from tests.docs.pages import blocks

UPLINK = """
[[router]]
name = "uplink"
interfaces = [{ address = "172.16.0.1/24", network = "outside" }]
complete = true
"""
ROUTES = 'routes = [{ prefix = "10.0.1.0/24", via = "172.16.0.10" }, { prefix = "10.0.2.0/24", via = "172.16.0.11" }]\n'


@pytest.fixture
def lab():
    made = serving(TENANTS)
    made.must("outside", "sysctl -w net.ipv4.ip_forward=1")
    return made


def run(lab, facts, command):
    lab.nodes["node1"].shell.files.write("/outside.toml", facts)
    return lab.sh("node1", command.replace("FACTS", "--outside=/outside.toml"))


def statuses(lab, facts, question):
    """The exit statuses of `why`, of `why` through the hosts' pipeline, and of a `must` line."""
    commands = [f"pyovn why FACTS --no-preview {option} {question}" for option in ("", "--pipeline")]
    return {run(lab, facts, command).status for command in (*commands, f"echo must {question} | pyovn check FACTS -")}


def ping(lab, machine, address):
    return lab.sh(machine, f"ping -c 3 {address}").status


def add_routes(lab):
    lab.must("outside", "ip route add 10.0.1.0/24 via 172.16.0.10 && ip route add 10.0.2.0/24 via 172.16.0.11")


@pytest.mark.long
def test_routes_of_the_physical_router_connect_networks_without_nat(lab):
    change(lab, "lr-nat-del r1 -- lr-nat-del r2")
    assert (
        "that no physical router behind outside-wire has a route to 10.0.2.2"
        in lab.sh("node1", "pyovn why --no-preview a b").out
    )
    assert statuses(lab, UPLINK, "a b") == {ping(lab, "a", "10.0.2.2")} == {1}
    assert statuses(lab, UPLINK, "a 172.16.0.1") == {ping(lab, "a", "172.16.0.1")} == {1}
    add_routes(lab)
    assert statuses(lab, UPLINK + ROUTES, "a b") == {ping(lab, "a", "10.0.2.2")} == {0}
    assert statuses(lab, UPLINK + ROUTES, "172.16.0.1 b") == {ping(lab, "outside", "10.0.2.2")} == {0}
    assert (
        "the route to 10.0.2.0/24 via 172.16.0.11 of the physical router uplink"
        in run(lab, UPLINK + ROUTES, "pyovn why FACTS a b").out
    )
    assert [statuses(lab, UPLINK + ROUTES + nat, "a internet") for nat in ("", "nat = true")] == [{1}, {0}]


@pytest.mark.long
def test_vms_without_dhcp_use_the_stated_router_of_their_subnet(lab):
    interfaces = []
    for name, vlan in (("x", 7), ("y", 8)):
        change(
            lab,
            f"ls-add {name} -- lsp-add-localnet-port {name} {name}-wire outside "
            f"-- set Logical_Switch_Port {name}-wire tag_request={vlan}",
        )
        change(lab, f"lsp-add {name} {name}1 -- lsp-set-addresses {name}1 '02:00:00:00:0{vlan}:02 10.0.{vlan}.2'")
        interfaces.append(f'{{ address = "10.0.{vlan}.1/24", network = "outside", vlan = {vlan} }}')
    for stated, status in ((interfaces, 0), (interfaces[:1], 1)):
        facts = UPLINK.replace("}]", f"}}, {', '.join(stated)}]")
        questions = "pyovn why FACTS --no-hosts x1 y1", "echo must x1 y1 | pyovn check FACTS --no-hosts -"
        assert [run(lab, facts, question).status for question in questions] == [status, status]


@pytest.mark.long
def test_never_line_names_the_routes_that_it_assumes_absent_and_fails_with_them(lab):
    line = "echo never a b | pyovn check FACTS -"
    guessed, complete, routed = (run(lab, facts, line) for facts in ("", UPLINK, UPLINK + ROUTES))
    assert (guessed.status, complete.status, routed.status) == (0, 0, 1)
    assert "routes of the physical router on outside" in guessed.out and "physical router" not in complete.out
    change(lab, "lr-nat-del r2")
    assert [run(lab, facts, line).status for facts in ("", UPLINK)] == [2, 0]


@pytest.mark.long
def test_unknown_answer_names_the_missing_fact(lab):
    change(lab, "lr-route-add r1 10.0.2.0/24 10.0.1.3")
    answer = json.loads(lab.sh("node1", "pyovn why --json --no-preview a b").out)
    assert (answer["certain"], answer["missing"]) == (
        False,
        ["all addresses of the [[guest]] c, and that it forwards nothing"],
    )
    assert statuses(lab, '[[guest]]\nport = "c"\ncomplete = true', "a b") == {ping(lab, "a", "10.0.2.2")} == {1}


@pytest.mark.long
def test_guest_has_a_further_address_and_a_route(lab):
    change(lab, "lsp-set-port-security c")
    lab.must("c", "ip addr add 10.0.1.9/24 dev c && ip route add 172.16.0.0/24 via 10.0.1.77")
    guest = (
        '[[guest]]\nport = "c"\naddresses = ["10.0.1.9"]\nroutes = [{ prefix = "172.16.0.0/24", via = "10.0.1.77" }]'
    )
    assert [statuses(lab, "", question) for question in ("a 10.0.1.9", "c 172.16.0.1")] == [{1}, {0}]
    assert statuses(lab, guest, "a 10.0.1.9") == {ping(lab, "a", "10.0.1.9")} == {0}
    assert statuses(lab, guest, "c 172.16.0.1") == {ping(lab, "c", "172.16.0.1")} == {1}


@pytest.mark.long
@pytest.mark.parametrize(("prefix", "status"), [("172.16.0.0/16", 0), ("172.16.0.0/24", 1), ("172.16.0.0/28", 1)])
def test_guest_uses_the_longest_prefix_of_its_stated_routes_and_those_from_dhcp(lab, prefix, status):
    configure(
        lab, "c", "10.0.1.3", "10.0.1.1", """classless_static_route='"{0.0.0.0/0,10.0.1.1, 172.16.0.0/24,10.0.1.1}"'"""
    )
    lab.must("c", f"ip route add 172.16.0.0/24 via 10.0.1.1 && ip route replace {prefix} via 10.0.1.77")
    guest = f'[[guest]]\nport = "c"\nroutes = [{{ prefix = "{prefix}", via = "10.0.1.77" }}]'
    assert statuses(lab, guest, "c 172.16.0.1") == {ping(lab, "c", "172.16.0.1")} == {status}


def test_only_a_stated_mac_address_confirms_a_static_mac_binding(lab):
    mac = "02:00:00:00:de:ad"
    change(lab, f"static-mac-binding-add r1-outside 172.16.0.1 {mac}")
    lab.must("node1", "ovn-sbctl --all destroy MAC_Binding")
    with_mac = UPLINK.replace('"outside"', f'"outside", mac = "{mac}"')
    on_other_vlan = f'{{ address = "172.17.0.1/24", network = "outside", vlan = 7, mac = "{mac}" }}'
    elsewhere = UPLINK.replace("}]", "}, " + on_other_vlan + "]")
    for facts, verdict in (("", "unknown"), (UPLINK, "unknown"), (elsewhere, "unknown"), (with_mac, "yes")):
        assert run(lab, facts, "pyovn why FACTS --no-preview a 172.16.0.1").out.startswith(verdict), facts


def test_check_accepts_a_new_next_hop_only_if_it_is_stated(lab):
    command = "echo must a internet | ovn-nbctl --check=- FACTS --may-exist lr-route-add r1 0.0.0.0/0 172.16.0.2"
    assert "it would need a machine with the address 172.16.0.2" in run(lab, "", command).err
    assert run(lab, '[[machine]]\naddress = "172.16.0.2"\nnetwork = "outside"', command).status == 0


@pytest.mark.long
def test_printed_model_reads_back_and_a_mistake_gets_one_line(lab):
    printed = lab.must("node1", "pyovn outside")
    assert '{ address = "172.16.0.1/24", network = "outside", vlan = 0 }' in printed
    assert run(lab, printed, "pyovn outside FACTS").out == printed
    assert json.loads(lab.must("node1", "pyovn outside --json"))["router"][0]["complete"] is False
    assert "no logical switch is on a network" in run(lab, UPLINK.replace("outside", "typo"), "pyovn why FACTS a c").err
    for command, status in (("pyovn why FACTS a c", 2), ("ovn-nbctl --preview FACTS ls-add x", 1)):
        done = run(lab, "[[routers]]", command)
        assert (done.status, done.out, done.err.count("\n")) == (status, "", 1) and "unknown key routers" in done.err


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("[[router", "Expected"),
        (UPLINK.replace("/24", ""), "with a prefix length"),
        (UPLINK + ROUTES.replace("172.16.0.10", "172.17.0.10"), "no interface for the route"),
        (UPLINK.replace("true", '"yes"'), "must be true or false"),
        ('[[machine]]\naddress = "10.0.0.1"', "either a network or a port"),
        ('[[machine]]\naddress = "10.0.0.1"\nnetwork = "n"\nvlan = 4096', "out of range"),
        ('[[guest]]\nport = "a"\n' * 2, "a has two entries"),
    ],
)
def test_invalid_file_is_refused(text, message):
    with pytest.raises(Unclear, match=f"^file: .*{message}"):
        parse_outside("file", text)


def test_example_of_the_manual_is_valid_also_as_windows_saves_it():
    (example,) = blocks("docs/reference/outside.md", "A physical router between two VLANs", language="toml")
    assert (
        parse_outside("", text_of(example.replace("\n", "\r\n").encode("utf-8-sig"))).router[0].interfaces[1].vlan == 20
    )


def router(name, interfaces, routes, complete="true"):
    interfaces = ", ".join(
        f'{{ address = "{address}/24", network = "{network}" }}' for network, address in interfaces.items()
    )
    routes = ", ".join(f'{{ prefix = "{prefix}", via = "{via}" }}' for prefix, via in routes.items())
    return f'[[router]]\nname = "{name}"\ninterfaces = [{interfaces}]\nroutes = [{routes}]\ncomplete = {complete}\n'


@pytest.mark.long
def test_replies_follow_the_routes_of_every_router_in_a_chain(lab):
    change(lab, "lr-nat-del r1")
    lab.machine("far")
    lab.lan("core", ("outside", "eth1"), ("far", "eth0"))
    lab.must("outside", "ip addr add 172.17.0.1/24 dev eth1 && ip route add 10.0.1.0/24 via 172.16.0.10")
    lab.must("far", "ip addr add 172.17.0.2/24 dev eth0")
    near = router("near", {"outside": "172.16.0.1", "core": "172.17.0.1"}, {"10.0.1.0/24": "172.16.0.10"})
    without, routed = (
        near + router("far", {"core": "172.17.0.2"}, routes) for routes in ({}, {"10.0.0.0/8": "172.17.0.1"})
    )
    assert statuses(lab, without, "a 172.17.0.2") == {ping(lab, "a", "172.17.0.2")} == {1}
    assert (
        "the physical router far has no route that leads to 10.0.1.2"
        in run(lab, without, "pyovn why FACTS a 172.17.0.2").out
    )
    lab.must("far", "ip route add 10.0.0.0/8 via 172.17.0.1")
    assert statuses(lab, routed, "a 172.17.0.2") == {ping(lab, "a", "172.17.0.2")} == {0}


@pytest.mark.long
def test_routing_loop_between_physical_routers_loses_requests_and_replies(lab):
    change(lab, "lr-nat-del r1 -- lr-nat-del r2")
    near = router("near", {"outside": "172.16.0.1", "core": "172.17.0.1"}, {"10.0.0.0/8": "172.17.0.2"})
    far = router("far", {"core": "172.17.0.2"}, {"10.0.0.0/8": "172.17.0.1"})
    assert statuses(lab, near + far, "a b") == statuses(lab, near + far, "a 172.17.0.2") == {1}


@pytest.mark.long
def test_default_route_does_not_lead_back_but_may_lead_to_another_provider_network(lab):
    near = router("near", {"outside": "172.16.0.1", "core": "172.17.0.1"}, {"0.0.0.0/0": "172.17.0.2"})
    change(lab, "lr-nat-add r1 snat 203.0.113.6 10.0.1.3")
    assert statuses(lab, near, "c internet") == {1}
    change(
        lab,
        "lr-nat-del r2 -- ls-add other -- lsp-add-localnet-port other wire other "
        "-- lrp-add r2 r2-other 02:00:00:00:07:01 172.18.0.9/24",
    )
    change(lab, "lsp-add-router-port other side r2-other -- lrp-set-gateway-chassis r2-other node2")
    far = [router("far", {"core": "172.17.0.2", "other": "172.18.0.1"}, {}, complete) for complete in ("false", "true")]
    assert [run(lab, near + more, "echo never a b | pyovn check FACTS -").status for more in ("", *far)] == [2, 2, 0]


def test_check_refuses_snat_to_the_address_of_a_stated_machine(lab):
    refused = run(
        lab, UPLINK, "echo must a 172.16.0.99 | ovn-nbctl --check=- FACTS lr-nat-add r1 snat 172.16.0.1 10.0.1.2"
    )
    assert refused.status == 1 and "a machine outside has the address 172.16.0.1" in refused.err


@pytest.mark.long
def test_machine_uses_only_its_stated_gateway(lab):
    change(lab, "lr-nat-del r1")
    machine = UPLINK + ROUTES + '[[machine]]\naddress = "172.16.0.99"\nnetwork = "outside"\ngateway = "%s"'
    assert [statuses(lab, machine % f"172.16.0.{last}", "a 172.16.0.99") for last in (1, 10, 77)] == [{0}, {0}, {1}]


@pytest.mark.long
def test_routed_address_is_not_replaced_by_its_floating_ip(lab):
    add_routes(lab)
    change(
        lab, "lr-nat-add r2 dnat_and_snat 172.16.0.22 10.0.2.2 -- acl-add outside from-lport 10 ip4.dst==10.0.2.2 drop"
    )
    for address, status in (("10.0.2.2", 1), ("172.16.0.22", 0)):
        assert statuses(lab, UPLINK + ROUTES, f"172.16.0.1 {address}") == {ping(lab, "outside", address)} == {status}
