"""The command that each check of the catalogue gives for some rows. An empty one means that they have no fault."""

from ipaddress import ip_interface

import pytest

from pyovn.catalogue import (
    acls,
    binding,
    health_checks,
    hosts,
    links,
    neutron,
    placement,
    ports,
    releases,
    tunnels,
    upstream,
)
from pyovn.catalogue.fault import Row
from pyovn.catalogue.fix import line_of
from pyovn.schemas import nb, sb
from tests.catalogue.hosts import MAC, host


def command_of(fault):
    """The arguments of a fault's fix, and its host."""
    if fault is None:
        return ""
    where = fault.fix.details.host
    return " ".join([*fault.fix.words[1:], *(["on", where] if where else [])])


@pytest.mark.parametrize(
    ("direction", "match", "senders", "paired"),
    [
        ("to-lport", "inport == @a && outport == @b", ["a"], (["a"], ["b"])),
        ("from-lport", "inport == @a", [], (["a"], [])),
        ("to-lport", "inport == @a || outport == @a", ["a"], ([], [])),
        ("to-lport", "outport == @b", [], ([], ["b"])),
    ],
)
def test_groups_of_the_senders_of_an_acl(direction, match, senders, paired):
    acl = nb.ACL("u", direction=direction, match=match)
    assert (acls.sender_groups(acl), acls.paired_groups(acl)) == (senders, paired)


@pytest.mark.parametrize(
    ("match", "action", "wanted", "is_guess"),
    [
        ("inport == @a && tcp", "allow", "(inport == @a || ip4.src == $a_ip4 || ip6.src == $a_ip6) && tcp", False),
        ("udp && inport == @a", "drop", "udp && (inport == @a || ip4.src == $a_ip4 || ip6.src == $a_ip6)", True),
    ],
)
def test_acl_matches_its_senders_by_address(match, action, wanted, is_guess):
    fix = acls.only_local_senders(nb.ACL("u", match=match, action=action), "a").fix
    assert (fix.words[-1], bool(fix.details.guess)) == (f'match="{wanted}"', is_guess)


@pytest.mark.parametrize(
    ("address", "routers", "mapping"),
    [
        ("10.0.0.2", ["10.0.0.254/24"], '10.0.0.2="p:10.0.0.252"'),
        ("10.0.0.2", ["10.0.1.1/24"], '10.0.0.2="p:IP"'),
        ("fd00::2", ["fd00::1/120"], '"[fd00::2]"="p:[fd00::fe]"'),
    ],
)
def test_health_checks_get_an_address_that_no_port_has(address, routers, mapping):
    backend = health_checks.Backend(
        Row("", "", ""), "lb", address, "p", list(map(ip_interface, routers)), {"10.0.0.253": "other"}.get
    )
    assert health_checks.unmapped_backend(backend).fix.words[-1] == f"ip_port_mappings:{mapping}"


@pytest.mark.parametrize(
    ("source", "rival", "is_fault"), [("10.0.0.9", "", False), ("10.0.0.9", "vm", True), ("10.0.0.2", "", True)]
)
def test_source_of_health_checks_must_be_free(source, rival, is_fault):
    backend = health_checks.Backend(Row("", "", ""), "lb", "10.0.0.2")
    assert bool(health_checks.unusable_source(backend, source, rival)) is is_fault


@pytest.mark.parametrize(
    ("kind", "options", "command"),
    [
        ("", {"network_name": "a"}, "lsp-set-type p localnet"),
        ("", {"router-port": "a"}, "lsp-set-type p router"),
        ("l2gateway", {"network_name": "a"}, ""),
        ("router", {"router-port": "a"}, ""),
        ("", {}, ""),
    ],
)
def test_port_with_the_options_of_another_type(kind, options, command):
    assert command_of(links.missing_type(nb.LogicalSwitchPort("u", name="p", type=kind, options=options))) == command


def test_shared_route_stays_as_it_is_for_the_other_router():
    route = nb.LogicalRouterStaticRoute("u", ip_prefix="::/0", nexthop="fd00::1", policy="src-ip", route_table="t")
    own, shared = (command_of(links.foreign_output_port(route, "r", "r", is_shared=each)) for each in (False, True))
    assert own == "clear Logical_Router_Static_Route u output_port"
    assert shared == (
        "remove Logical_Router r static_routes u -- --route-table=t --policy=src-ip --may-exist "
        "lr-route-add r ::/0 fd00::1"
    )


def mapping(name, mappings):
    return host(name)._replace(other_config={"ovn-bridge-mappings": mappings})


MAPPINGS = "set Open_vSwitch . external_ids:ovn-bridge-mappings="


@pytest.mark.parametrize(
    ("own", "others", "unused", "command", "hint"),
    [
        ("public:br-ex", "", [], "", ""),
        ("a:br-a", "public:br-ex", [], f"{MAPPINGS}a:br-a,public:BRIDGE on h1", "may be br-ex"),
        ("a:br-ex", "public:br-ex", [], f"{MAPPINGS}a:br-ex,public:BRIDGE on h1", ""),
        ("a:br-a,pubilc:br-p", "public:br-ex", ["pubilc"], f"{MAPPINGS}a:br-a,public:BRIDGE on h1", "may be br-p"),
        ("pubilc:br-ex", "", [], "set Logical_Switch_Port ln options:network_name=NETWORK", "may be pubilc"),
    ],
)
def test_unmapped_network_keeps_the_other_mappings_and_joins_none_by_a_guess(own, others, unused, command, hint):
    both = [mapping("h1", own), mapping("h2", others)]
    fault = hosts.unmapped(both[0], {"public": "ln"}, both, unused)
    assert command_of(fault) == command
    advice = fault.fix.details.advice if fault else ""
    assert hint in advice if hint else not advice


@pytest.mark.parametrize(
    ("existing", "command"),
    [([], "add-br br-exx -- add-port br-exx DEVICE on h1"), (["br-ex"], f"{MAPPINGS}a:br-a,public:BRIDGE on h1")],
)
def test_missing_bridge_is_added_unless_its_name_is_misspelled(existing, command):
    assert command_of(hosts.missing_bridge(mapping("h1", "a:br-a,public:br-exx"), "public", existing)) == command


@pytest.mark.parametrize(
    ("table", "column", "was_up", "command"),
    [
        ("Logical_Router", "options", False, "set Logical_Router r options:chassis=gw2"),
        ("Logical_Router_Port", "gateway_chassis", False, "lrp-set-gateway-chassis r gw2"),
        ("Logical_Router_Port", "ha_chassis_group", False, "ha-chassis-group-add-chassis r gw2 1"),
        ("Logical_Router_Port", "gateway_chassis", True, "start_controller on gw1"),
    ],
)
def test_gateway_moves_to_the_most_similar_host_unless_it_has_worked(table, column, was_up, command):
    gateway = placement.Gateway(Row(table, "r", column), "r", was_up)
    assert command_of(placement.without_host([gateway], ["gw1"], [host("compute"), host("gw2")])) == command


INTERFACE = "set Interface {} external_ids:iface-id=p"


@pytest.mark.parametrize(
    ("options", "device", "command"),
    [
        ({}, "tap0", INTERFACE.format("tap0")),
        ({}, "", INTERFACE.format("DEVICE") + " on its host"),
        (
            {"requested-chassis": "h1,h2", "iface-id-ver": "2"},
            "",
            INTERFACE.format("DEVICE") + " external_ids:iface-id-ver=2 on h1",
        ),
    ],
)
def test_unplugged_port(options, device, command):
    facts = binding.Facts([host("h1")])
    facts.unnamed_interface = lambda port: binding.Unnamed(device) if device else None
    assert command_of(binding.why_unbound(ports.Port("p", options), facts)) == command


@pytest.mark.parametrize(
    ("requested", "command"),
    [("", "doctor on h1"), ("h1", "doctor on h1"), ("h2", INTERFACE.format("DEVICE") + " on h2")],
)
def test_lagging_host_is_blamed_only_if_the_port_may_be_there(requested, command):
    port = ports.Port("p", {"requested-chassis": requested})
    facts = binding.Facts([host("h1"), host("h2")])
    facts.lagging_hosts = lambda: [binding.Lagging(host("h1"), is_cut_off=True)]
    assert command_of(binding.why_unbound(port, facts)) == command


@pytest.mark.parametrize(
    ("wanted", "found", "command"), [("", "1", ""), ("2", "2", ""), ("2", "1", "external_ids:iface-id-ver=2")]
)
def test_version_of_an_interface(wanted, found, command):
    fault = ports.wrong_version(ports.Port("p", {"iface-id-ver": wanted}), "tap0", {"iface-id-ver": found})
    assert command_of(fault).removeprefix("set Interface tap0 ") == command


def test_remote_port_needs_its_chassis_or_a_request():
    unplaced, placed = (ports.Port("p", options) for options in ({}, {"requested-chassis": "far"}))
    assert command_of(ports.without_remote_host(unplaced)).endswith(" p options:requested-chassis=HOST")
    assert command_of(ports.without_remote_host(placed)).startswith("--may-exist chassis-add far geneve IP")


@pytest.mark.parametrize(
    ("ips", "entries"),
    [
        ([], (f"{MAC} 10.0.0.5", "02:00:00:00:00:99 10.0.0.9")),
        (["10.0.0.9"], ("02:00:00:00:00:55 10.0.0.5", f"{MAC} 10.0.0.9")),
    ],
)
def test_wrong_one_of_several_mac_addresses_is_a_guess(ips, entries):
    addresses = ("02:00:00:00:00:55 10.0.0.5", "02:00:00:00:00:99 10.0.0.9")
    fix = ports.wrong_mac(ports.Port("p", {}), addresses, (), 0x020000000001, ips).fix
    assert fix.words[-2:] == entries
    assert fix.details.guess


def test_port_is_found_by_its_mac_address():
    bindings = [
        sb.PortBinding("1", logical_port="a", mac=("unknown",)),
        sb.PortBinding("2", logical_port="b", mac=(MAC,)),
    ]
    assert [ports.port_with_mac(bindings, mac) for mac in (0x020000000001, 0x020000000002, None)] == ["b", "", ""]


def test_virtual_port_is_a_guess_with_all_its_parents():
    fix = ports.not_virtual(ports.Port("p", {}), "10.0.0.9", ["a", "b"]).fix
    assert line_of(fix).endswith("""type=virtual options:virtual-ip=10.0.0.9 'options:virtual-parents="a,b"'""")
    assert fix.details.guess


@pytest.mark.parametrize(
    ("kind", "key", "command"),
    [
        ("", 2048, ""),
        ("", 2049, "set Logical_Switch_Port p options:requested-tnl-key=KEY"),
        ("chassisredirect", 2049, "destroy Port_Binding p"),
    ],
)
def test_key_of_a_port_that_is_too_large_for_vxlan(kind, key, command):
    port = sb.PortBinding("u", logical_port="p", type=kind, tunnel_key=key)
    assert command_of(tunnels.large_port_key(port, sb.DatapathBinding("d"))) == command


@pytest.mark.parametrize(
    ("kind", "endpoint", "size"), [("geneve", "192.0.2.1", 58), ("vxlan", "192.0.2.1", 50), ("geneve", "fd00::1", 78)]
)
def test_overhead_of_a_tunnel(kind, endpoint, size):
    assert tunnels.tunnel_overhead(kind, endpoint) == size


def neutron_port(owner="compute:nova", security=(f"{MAC} 10.0.0.7",)):
    ids = {"neutron:cidrs": "10.0.0.2/24", "neutron:device_owner": owner, neutron.SECURITY_GROUPS: "a-1 b-2"}
    return nb.LogicalSwitchPort("u", name="p", addresses=(f"{MAC} 10.0.0.2",), port_security=security, external_ids=ids)


@pytest.mark.parametrize(
    ("mac", "address", "command"),
    [
        (MAC, "10.0.0.2", f"lsp-set-port-security p {MAC} 10.0.0.7 {MAC} 10.0.0.2"),
        (MAC, "10.0.0.3", ""),
        ("02:00:00:00:00:02", "10.0.0.2", ""),
    ],
)
def test_port_security_is_widened_only_by_a_fixed_ip_of_the_port(mac, address, command):
    assert command_of(neutron.forbidden_fixed_ip(neutron_port(), mac, address)) == command


@pytest.mark.parametrize(
    ("port", "groups"),
    [(neutron_port(), ["pg_a_1", "pg_b_2"]), (neutron_port("network:dhcp"), []), (neutron_port(security=()), [])],
)
def test_groups_that_neutron_gives_a_port(port, groups):
    assert neutron.expected_groups(port) == groups


@pytest.mark.parametrize(
    ("address", "command"), [("10.0.0.2", ""), ("10.0.0.7", ""), ("10.0.0.9", "set NAT n logical_ip=10.0.0.2")]
)
def test_floating_ip_leads_to_a_fixed_ip_or_an_address_pair(address, command):
    assert command_of(neutron.misdirected_floating_ip(nb.NAT("n", logical_ip=address), neutron_port())) == command


def test_only_ports_of_instances_get_the_dhcp_options_of_their_subnet():
    options = nb.DHCPOptions("d", cidr="10.0.0.0/24", options={"mtu": "1442"}, external_ids={"subnet_id": "s"})
    assert command_of(neutron.left_out_of_dhcp(neutron_port(), [options])) == "lsp-set-dhcpv4-options p d"
    assert neutron.left_out_of_dhcp(neutron_port("network:dhcp"), [options]).fix is None
    assert neutron.left_out_of_dhcp(neutron_port(), []) is None


@pytest.mark.parametrize(
    ("version", "is_supported", "needs_current"),
    [
        ("23.09.1-20.29.0-71.6", False, False),
        ("24.03.6-20.33.0-76.8", True, False),
        ("26.03.1-21.8.0-82.12", True, True),
    ],
)
def test_releases_of_ovn_northd(version, is_supported, needs_current):
    release = releases.release_of(version)
    assert (not releases.unsupported_northd(release)) is is_supported
    assert releases.needs_current_controllers(release) is needs_current


@pytest.mark.parametrize(("version", "is_outdated"), [("20.33.0", True), (sb.VERSION, False), ("junk", False)])
def test_outdated_schema(version, is_outdated):
    assert bool(releases.outdated_schema(version)) is is_outdated


PIN = "ovn-match-northd-version"


@pytest.mark.parametrize(
    ("settings", "key"),
    [({}, ""), ({PIN: "true"}, PIN), ({PIN: "true", f"{PIN}-h1": "false"}, ""), ({f"{PIN}-h1": "true"}, f"{PIN}-h1")],
)
def test_pin_of_a_host_overrides_the_general_one(settings, key):
    assert releases.pin_of({"system-id": "h1"} | settings) == key


@pytest.mark.parametrize(
    ("match", "groups"),
    [("inport == @a && tcp", []), ("inport == @a && (tcp || udp)", []), ("inport == @a || outport == @b", ["a", "b"])],
)
def test_groups_without_which_a_match_still_selects_packets(match, groups):
    assert sorted(upstream.optional_groups(match)) == groups
