"""`pyovn doctor` on a host beside a gateway to other availability zones. The databases are plain rows."""

import pytest

from pyovn.catalogue.fix import line_of
from pyovn.diagnostics.tools.doctor import tunnels
from tests.diagnostics.doctor.plain_nodes import DEVICE, binding, node_with, problems

NO_TUNNEL = "there is no tunnel to the other availability zones"
OTHER_TYPE = "no tunnel between far and this host: far has vxlan and this host has geneve"


def link(router, switch, gateway="", kind="patch"):
    """The port bindings between a router and a switch."""
    port = f"{router}-{switch}"
    side = f"{switch}-{router}"
    owner = gateway * (kind == "l3gateway")
    redirect = {"chassis-redirect-port": f"cr-{port}"} if gateway and not owner else {}
    rows = [binding(port, kind, router, owner, peer=side, **redirect), binding(side, kind, switch, owner, peer=port)]
    return rows + [binding(f"cr-{port}", "chassisredirect", router, gateway)] * bool(redirect)


VM = binding("vm", "", "web", "here")
BY_OVN_IC = binding("ts-far", "remote", "ts", "far")
BY_CMS = BY_OVN_IC | {"options": {"requested-chassis": "far"}}
NEEDS_TUNNEL = {
    "gateway port": [BY_OVN_IC, *link("r", "ts", "here")],
    "gateway router": [BY_OVN_IC, *link("r", "ts", "here", "l3gateway")],
    "VM on the transit switch": [BY_OVN_IC, VM | {"datapath": "ts"}],
    "ovn-kubernetes": [BY_CMS, VM, *link("r", "ts"), *link("r", "web", "here")],
    "distributed router": [BY_CMS, VM, *link("r", "ts"), *link("r", "web")],
    "transit router": [BY_CMS | {"datapath": "r"}, VM, *link("r", "web")],
}
NEEDS_NONE = {
    "compute host": [BY_OVN_IC, VM, *link("r", "ts", "gateway"), *link("r", "web")],
    "compute host of a CMS": [BY_CMS, VM, *link("r", "ts", "gateway"), *link("r", "web")],
    "Neutron gateway to the internet only": [
        BY_OVN_IC,
        VM,
        *link("r", "ts", "gateway"),
        *link("r", "web"),
        *link("r", "public", "here"),
    ],
    "behind a gateway router": [
        BY_CMS,
        VM,
        *link("r", "ts", "gateway", "l3gateway"),
        *link("r", "web", "gateway", "l3gateway"),
    ],
    "VM on the provider network": [BY_CMS, VM, *link("r", "ts"), *link("r", "web", "gateway")],
    "other tenant": [BY_CMS, VM, *link("r", "ts"), *link("r2", "web")],
    "transit switch with a localnet port": [BY_OVN_IC, VM | {"datapath": "ts"}, binding("physical", "localnet", "ts")],
    "router that lacks its gateway chassis": [BY_OVN_IC, VM, *link("r", "ts"), *link("r", "web")],
}


def findings(*arguments, **state):
    return problems(tunnels.endpoint, host(*arguments, **state))


def host(bindings, *, flag="false", ends=("192.0.2.2",), types=("geneve",), zones=()):
    hosts = [
        ("here", "192.0.2.1", {"geneve"}, {"is-interconn": flag}, []),
        ("gateway", "192.0.2.2", {"geneve", "vxlan"}, {"is-interconn": "true"}, []),
        ("far", "192.0.2.7", set(types), {"is-remote": "true"}, list(zones)),
    ]
    chassis = [
        dict(zip(("_uuid", "name", "ips", "types", "other_config", "transport_zones"), (name, name, {ip}, *rest)))
        for name, ip, *rest in hosts
    ]
    return node_with(
        {"Port_Binding": bindings, "Chassis": chassis},
        all_chassis=chassis,
        bridges={
            "br-int": [{"type": "geneve", "options": {"remote_ip": ip}, "error": [], "bfd_status": {}} for ip in ends]
        },
        settings={"system-id": "here", "ovn-encap-ip": "192.0.2.1", "ovn-encap-type": "geneve"},
        devices={"eth0": DEVICE},
        is_host=False,
    )


@pytest.mark.parametrize("name", NEEDS_TUNNEL | NEEDS_NONE)
def test_missing_tunnel_to_another_zone_is_reported_only_if_the_host_needs_it(name):
    bindings = (NEEDS_TUNNEL | NEEDS_NONE)[name]
    is_needed = name in NEEDS_TUNNEL
    assert findings(bindings) == [NO_TUNNEL] * is_needed
    assert findings(bindings, flag="true", types=["vxlan"]) == [OTHER_TYPE] * is_needed
    assert findings(bindings, types=["vxlan"]) == [NO_TUNNEL, OTHER_TYPE] * is_needed


@pytest.mark.parametrize("name", NEEDS_TUNNEL)
@pytest.mark.parametrize(
    "state",
    [
        {"flag": "true"},
        {"ends": ["192.0.2.7"]},
        {"ends": ["flow"]},
        {"flag": "true", "types": ["geneve", "vxlan"]},
        {"zones": ["apart"]},
    ],
)
def test_host_that_has_its_tunnel_or_is_kept_apart_on_purpose_passes(name, state):
    assert findings(NEEDS_TUNNEL[name], **state) == []


def test_fix_for_another_tunnel_type_adds_geneve_because_vxlan_has_too_few_keys():
    (finding,) = tunnels.endpoint(host(NEEDS_TUNNEL["gateway port"], flag="true", types=["vxlan"]))
    assert line_of(finding.fix) == """ovs-vsctl set Open_vSwitch . external_ids:ovn-encap-type=geneve,vxlan  # on far"""
