"""Adds less common northbound settings to the random networks (clouds) of `clouds.py`, a few to each."""

from __future__ import annotations

import re
from dataclasses import replace
from ipaddress import ip_address

from pyovn.packet.address import format_mac
from tests.diagnostics.reach.clouds import PROVIDER, PUBLIC, ROUTER, SECOND_SUBNET

PHYSICAL_ROUTER_MAC = 0x0200000000FE
PROBE_SOURCE = 250
"""The last byte of the address from which health checks come."""
CHANCE = 0.12
FOR_ONE_ROW = ("enabled", "options:snat-ct-zone")
BLOCK_MOST_TRAFFIC = ("enabled", "options:default_acl_drop")

OPTIONS = {
    "NB_Global": (
        "options:acl_ct_translation=true options:default_acl_drop=true options:ignore_lsp_down=false "
        "options:install_ls_lb_from_router=true options:use_common_zone=true options:use_ct_inv_match=false "
        "options:vxlan_mode=false"
    ),
    "Logical_Switch": "other_config:broadcast-arps-to-all-routers=false other_config:enable-stateless-acl-with-lb=true"
    " other_config:mcast_flood_unregistered=true other_config:mcast_snoop=true other_config:fdb_age_threshold=300",
    "Logical_Router": "enabled=false options:ct-commit-all=true options:mac_binding_age_threshold=300"
    " options:disable_garp_rarp=true options:snat-ct-zone=77",
    "Logical_Router_Port": "enabled=false options:gateway_mtu=1400 options:route_table=blue",
    "Load_Balancer": (
        "options:add_route=true options:affinity_timeout=60 options:event=true options:neighbor_responder=all "
        "options:neighbor_responder=none options:skip_snat=true options:use_stateless_nat=true selection_fields=ip_src"
    ),
    "machine": "options:disable_arp_nd_rsp=true options:force_fdb_lookup=true options:lsp_learn_fdb=false"
    " options:pkt_clone_type=mc_unknown options:disable_garp_rarp=true",
    "localnet": "options:localnet_learn_fdb=true options:mcast_flood=true",
    "router port": (
        "options:enable_router_port_acl=true options:exclude-router-ips-from-garp=true options:disable_garp_rarp=true"
    ),
}
"""Settings that need no other row, by table or by kind of switch port."""
NAMES = {
    "Logical_Switch": r"^ls-add (\S+)",
    "Logical_Router": r"^lr-add (\S+)",
    "Logical_Router_Port": r"^lrp-add \S+ (\S+)",
    "Load_Balancer": r"^lb-add (\S+)",
    "machine": r"^lsp-add \S+ (\S+)",
    "localnet": r"^lsp-add-localnet-port \S+ (\S+)",
    "router port": r"^lsp-add-router-port \S+ (\S+)",
}


def add_options(cloud):
    """Add random options and features to a cloud. Call this after the cloud's own commands have been planned."""
    for kind, settings in OPTIONS.items():
        for setting in settings.split():
            if cloud.chance(CHANCE / 4 if setting.startswith(BLOCK_MOST_TRAFFIC) else CHANCE):
                names = ["."] if kind == "NB_Global" else cloud.some(planned(cloud, NAMES[kind]))
                table = kind if kind[0].isupper() else "Logical_Switch_Port"
                cloud.run(
                    *(
                        f"set {table} {name} {setting}"
                        for name in (names[:1] if setting.startswith(FOR_ONE_ROW) else names)
                    )
                )
    for feature in FEATURES:
        if cloud.chance(CHANCE):
            feature(cloud)
    if cloud.has_dhcp:
        _second_subnet(cloud)
        _dhcp(cloud)


def _second_subnet(cloud):
    machine = cloud.add_machine(PROVIDER, 30)
    address = f"{SECOND_SUBNET}30"
    cloud.machines[-1] = replace(machine, v4=int(ip_address(address)))
    own = f"{format_mac(machine.mac)} {address} {str(ip_address(machine.v6)) * cloud.has_ipv6}".strip()
    cloud.run(f"lsp-set-addresses {machine.name} '{own}'", f"lsp-set-port-security {machine.name} '{own}'")


def _dhcp(cloud):
    """Give each VM the first address of its subnet as its router.

    On the provider network, that is the physical router.
    """
    for machine in cloud.machines:
        subnet = ip_address(machine.v4 >> 8 << 8)
        router = ip_address(machine.v4 >> 8 << 8 | 1)
        options = (
            f"options:router={router} options:server_id={router} options:lease_time=3600 "
            "options:server_mac='\"02:00:00:00:00:99\"'"
        )
        cloud.run(f"--id=@{machine.name} create DHCP_Options cidr={subnet}/24 {options}")
        cloud.run(f"set Logical_Switch_Port {machine.name} dhcpv4_options=@{machine.name}")


def planned(cloud, pattern):
    """All matches of `pattern` in the commands that have been planned so far."""
    return [found for command in cloud.commands for found in re.findall(pattern, command)]


def _tenant_machine(cloud):
    """A random VM behind a router, with the names of that router and of its port."""
    machine = cloud.random.choice([each for each in cloud.machines if each.switch != PROVIDER])
    return machine, *planned(cloud, rf"^lrp-add (\S+) (\S+-s{machine.switch}) ")[0]


def _uplink(cloud):
    """A random router on the physical network, and the name of its port there."""
    return cloud.random.choice(planned(cloud, rf"^lrp-add (\S+) (\S+-s{PROVIDER}) "))


def _next_hops(cloud, port):
    """Two addresses of the physical router. It answers ARP only for the first."""
    cloud.run(f"--may-exist static-mac-binding-add {port} {PUBLIC}2 {format_mac(PHYSICAL_ROUTER_MAC)}")
    return [ROUTER[0], f"{PUBLIC}2"]


def _address_set(cloud, name):
    chosen = (str(ip_address(each.v4)) for each in cloud.some(cloud.machines))
    addresses = ",".join([*chosen, *cloud.some([f"{PUBLIC}0/24", "8.0.0.0/8"], 0)])
    cloud.run(f"--id=@{name} create Address_Set name={name} addresses={addresses}")


def switch_acls(cloud):
    """Add a switch ACL with an address set, a label and a rate-limited log."""
    _address_set(cloud, "listed")
    switch = f"s{_tenant_machine(cloud)[0].switch}"
    verdict = cloud.random.choice(("drop", "reject", "allow-related"))
    label = "--label=7" * (verdict == "allow-related")
    cloud.run("meter-add logs drop 10 pktps")
    cloud.run(
        f"--log --severity=info --name=listed --meter=logs {label} acl-add {switch} to-lport 2000 'ip4.src == "
        f"$listed' {verdict}"
    )


def acl_options(cloud):
    option = cloud.random.choice(("persist-established", "log-related"))
    row = f"direction=to-lport priority=2001 match=tcp action=allow-related log=true label=8 options:{option}=true"
    cloud.run(f"--id=@acl create ACL {row}", f"add Logical_Switch s{_tenant_machine(cloud)[0].switch} acls @acl")


def marked_packets(cloud):
    """A QoS rule marks packets, and a routing policy drops them."""
    machine, router, _ = _tenant_machine(cloud)
    cloud.run(
        f"qos-add s{machine.switch} from-lport 100 udp mark=5 dscp=10",
        f"lr-policy-add {router} 900 'pkt.mark == 5' drop",
    )


def rerouting_policy(cloud):
    router, port = _uplink(cloud)
    machine = cloud.random.choice(cloud.machines)
    hops = ",".join(cloud.some(_next_hops(cloud, port)))
    row = (
        f"priority=800 action=reroute nexthops={hops} options:pkt_mark=6 match='\"{_from(machine)}\"' "
        f"{'output_port=@out' * cloud.chance()}"
    )
    cloud.run(*[f"--id=@out get Logical_Router_Port {port}"] * ("@out" in row))
    cloud.run(f"--id=@reroute create Logical_Router_Policy {row}", f"add Logical_Router {router} policies @reroute")


def _from(machine):
    return f"ip4.src == {ip_address(machine.v4)}"


def policy_chain(cloud):
    machine, router, _ = _tenant_machine(cloud)
    cloud.run(
        f"lr-policy-add {router} 700 '{_from(machine)}' jump web",
        f"--chain=web lr-policy-add {router} 10 'tcp.dst == 80' drop",
    )


def ecmp_routes(cloud):
    router, port = _uplink(cloud)
    symmetric = "--ecmp-symmetric-reply" * cloud.chance()
    cloud.run(*(f"--ecmp {symmetric} lr-route-add {router} 0.0.0.0/1 {hop} {port}" for hop in _next_hops(cloud, port)))


def route_options(cloud):
    """Add a route with BFD or selection fields. BFD never comes up, because the physical router does not run it."""
    router, port = _uplink(cloud)
    option = cloud.random.choice(("bfd=@bfd", "selection_fields=ip_src"))
    cloud.run(*[f"--id=@bfd create BFD logical_port={port} dst_ip={ROUTER[0]}"] * ("@bfd" in option))
    cloud.run(
        f"--id=@route create Logical_Router_Static_Route ip_prefix=0.0.0.0/2 nexthop={ROUTER[0]} "
        f"output_port={port} {option}"
    )
    cloud.run(f"add Logical_Router {router} static_routes @route")


def other_routes(cloud):
    """Add a route that discards the packets for one VM, sometimes in a route table that only some ports use."""
    router = _tenant_machine(cloud)[1]
    other = cloud.random.choice(cloud.machines)
    table = "--route-table=blue" * cloud.chance()
    cloud.run(f"--may-exist {table} lr-route-add {router} {ip_address(other.v4)}/32 discard")


def static_mac_bindings(cloud):
    machine, _, port = _tenant_machine(cloud)
    cloud.run(f"static-mac-binding-add {_uplink(cloud)[1]} {ROUTER[0]} {format_mac(PHYSICAL_ROUTER_MAC)}")
    mac = format_mac(cloud.random.choice((machine.mac, 0x02000000DEAD)))
    override = str(cloud.chance()).lower()
    cloud.run(
        f"create Static_MAC_Binding logical_port={port} ip={ip_address(machine.v4)} mac='\"{mac}\"' "
        f"override_dynamic_mac={override}"
    )


def snat_for_some_destinations(cloud):
    if rules := planned(cloud, r"^lr-nat-add (\S+) snat \S+ (10\S+)"):
        router, subnet = cloud.random.choice(rules)
        _address_set(cloud, "destinations")
        row = f"type=snat external_ip={cloud.public_address()} logical_ip={subnet.replace('/24', '/25')}"
        cloud.run(
            f"--id=@limited create NAT {row} {cloud.random.choice(('allowed', 'exempted'))}_ext_ips=@destinations"
        )
        cloud.run(f"add Logical_Router {router} nat @limited")


def nat_options(cloud):
    machine, router, _ = _tenant_machine(cloud)
    # Skip a VM that already has a NAT rule, because it is undefined which of two rules for one address applies.
    if planned(cloud, rf"lr-nat-add .* ({ip_address(machine.v4)})\b"):
        return
    router, port = next(iter(planned(cloud, rf"^lrp-add ({router}|gr{machine.switch}) (\S+-s{PROVIDER}) ")))
    kind = cloud.random.choice(("snat", "dnat", "dnat_and_snat"))
    options = [
        "match=tcp priority=100",
        "options:add_route=true",
        *["external_port_range=20000-30000"] * (kind == "snat"),
    ]
    options += [] if router.startswith("gr") else ["gateway_port=@uplink"]
    row = (
        f"type={kind} external_ip={cloud.public_address()} logical_ip={ip_address(machine.v4)} "
        f"{' '.join(cloud.some(options))}"
    )
    cloud.run(*[f"--id=@uplink get Logical_Router_Port {port}"] * ("@uplink" in row))
    cloud.run(f"--id=@nat create NAT {row}", f"add Logical_Router {router} nat @nat")


def forced_snat(cloud):
    for number in planned(cloud, r"^lr-add gr(\d)"):
        option = cloud.random.choice(("dnat_force_snat_ip", "lb_force_snat_ip"))
        cloud.run(f"set Logical_Router gr{number} options:{option}=10.0.8.{10 + int(number)}")


def load_balancer_group(cloud):
    machine, router, _ = _tenant_machine(cloud)
    cloud.addresses.append("10.97.0.1")
    row = f"name=grouped protocol=tcp vips:'\"10.97.0.1:80\"'='\"{ip_address(machine.v4)}:8080\"'"
    cloud.run(
        f"--id=@grouped create Load_Balancer {row}",
        "--id=@group create Load_Balancer_Group name=all load_balancer=@grouped",
    )
    cloud.run(
        f"add Logical_Switch s{machine.switch} load_balancer_group @group",
        f"add Logical_Router {router} load_balancer_group @group",
    )


def health_check(cloud):
    """Add a load balancer with a health check. The VMs answer no probes, so the backend is offline."""
    machine = _tenant_machine(cloud)[0]
    cloud.addresses.append("10.97.0.2")
    cloud.run(f"lb-add checked 10.97.0.2:80 {ip_address(machine.v4)}:8080 tcp", f"ls-lb-add s{machine.switch} checked")
    timers = "options:interval=1 options:timeout=1 options:failure_count=1"
    cloud.run(f"--id=@check create Load_Balancer_Health_Check vip='\"10.97.0.2:80\"' {timers}")
    mapping = f"{ip_address(machine.v4)}={machine.name}:10.0.{machine.switch}.{PROBE_SOURCE}"
    cloud.run(f"set Load_Balancer checked health_check=@check ip_port_mappings:{mapping}")


def unknown_addresses(cloud):
    """Give a VM `unknown` addresses, as Neutron does for a port without port security."""
    machine = cloud.random.choice(cloud.machines)
    cloud.run(f"add Logical_Switch_Port {machine.name} addresses unknown", f"lsp-set-port-security {machine.name}")


def _overlay_switches(cloud):
    return sorted(set(planned(cloud, NAMES["Logical_Switch"])) - set(planned(cloud, r"^lsp-add-localnet-port (\S+)")))


def vlan_passthru(cloud):
    cloud.run(*(f"set Logical_Switch {name} other_config:vlan-passthru=true" for name in _overlay_switches(cloud)))


def arp_proxy(cloud):
    ports = (
        port for name in _overlay_switches(cloud) for port in planned(cloud, rf"^lsp-add-router-port {name} (\S+)")
    )
    cloud.run(*[f"set Logical_Switch_Port {port} options:arp_proxy=10.0.0.0/16" for port in ports])


def dynamic_addresses(cloud):
    switch = _tenant_machine(cloud)[0].switch
    machine = cloud.add_machine(switch, 42)
    cloud.run(
        f"set Logical_Switch s{switch} other_config:subnet=10.0.{switch}.0/24 "
        f"other_config:exclude_ips=10.0.{switch}.1..10.0.{switch}.41"
    )
    own = [
        f"'{format_mac(machine.mac)} dynamic'",
        *[f"'{format_mac(machine.mac)} {ip_address(machine.v6)}'"] * cloud.has_ipv6,
    ]
    cloud.run(f"lsp-set-addresses {machine.name} {' '.join(own)}")


def trunk(cloud):
    """Add a nested VM that sends through another VM's device, with a VLAN tag."""
    parent = cloud.random.choice(cloud.machines)
    child = cloud.add_machine(_tenant_machine(cloud)[0].switch, 40, parent.node)
    cloud.run(f"set Logical_Switch_Port {child.name} parent_name={parent.name} tag_request=40")
    cloud.trunks[child.name] = parent.name, 40


def virtual_port(cloud):
    """Add a VM that uses only its virtual address, and claims it by ARP."""
    switch = _tenant_machine(cloud)[0].switch
    machine = cloud.add_machine(switch, 41)
    address = f"10.0.{switch}.141"
    cloud.machines[-1] = replace(machine, v4=int(ip_address(address)))
    cloud.run(
        f"lsp-set-port-security {machine.name}",
        f"lsp-add s{switch} vip",
        f"lsp-set-addresses vip 'fa:16:3e:00:ff:ff {address}'",
    )
    cloud.run(
        f"set Logical_Switch_Port vip type=virtual options:virtual-ip={address} options:virtual-parents={machine.name}"
    )
    cloud.announcing.append(cloud.machines[-1])


FEATURES = (
    switch_acls, acl_options, marked_packets, rerouting_policy, policy_chain, ecmp_routes, route_options, other_routes,
    static_mac_bindings, snat_for_some_destinations, nat_options, forced_snat, load_balancer_group, health_check,
    unknown_addresses, dynamic_addresses, trunk, virtual_port, vlan_passthru, arp_proxy,
)  # fmt: skip
