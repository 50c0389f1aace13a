"""Rows that contradict the data that Neutron has copied into their `external_ids`.

Neutron writes a row and that copy in one transaction, so they differ only after a fault or a manual change. Each check
has its own advice, because `neutron-ovn-db-sync-util` compares neither port security nor the members of a port group.
"""

from __future__ import annotations

from collections.abc import Iterable

from pyovn.catalogue.fault import Fault, Row
from pyovn.catalogue.fix import Guess, Rewrite, atom, nbctl
from pyovn.core.listing import some_of
from pyovn.schemas import nb

SECURITY_GROUPS = "neutron:security_group_ids"
FLOATING_IP_PORT = "neutron:fip_port_id"
_OWNER = "neutron:device_owner"
_SERVICE_OWNERS = ("network:", "neutron:")
"""The prefixes of the owners of Neutron's own ports."""
_PORT = "Logical_Switch_Port"
_SYNC = "run neutron-ovn-db-sync-util in repair mode"


def fixed_ips(port: nb.LogicalSwitchPort) -> list[str]:
    return [cidr.partition("/")[0] for cidr in port.external_ids.get("neutron:cidrs", "").split()]


def _is_of_service(port: nb.LogicalSwitchPort) -> bool:
    return port.external_ids.get(_OWNER, "").startswith(_SERVICE_OWNERS)


def forbidden_fixed_ip(port: nb.LogicalSwitchPort, mac: str, address: str) -> Fault | None:
    """The fault if the addresses that port security has refused are the port's own in Neutron."""
    if address not in fixed_ips(port) or not any(entry.startswith(mac) for entry in port.addresses):
        return None
    sentence = (
        f"{address} is a fixed IP of {port.name} in Neutron, "
        f"but its port_security in OVN allows only {' or '.join(port.port_security)}"
    )
    need = Rewrite("update the port in any way, for example its description")
    fix = nbctl("lsp-set-port-security", port.name, *port.port_security, f"{mac} {address}", need=need)
    return Fault(sentence, Row(_PORT, port.name, "port_security", port.uuid), (fix,), is_row_wrong=True)


def expected_groups(port: nb.LogicalSwitchPort) -> list[str]:
    """The names of the port groups that should contain a port."""
    if not port.port_security or _is_of_service(port):
        return []
    return ["pg_" + group_id.replace("-", "_") for group_id in port.external_ids.get(SECURITY_GROUPS, "").split()]


def missing_member(port: nb.LogicalSwitchPort, group: nb.PortGroup) -> Fault:
    """The fault that one of a port's `expected_groups` lacks it."""
    group_id = group.name.removeprefix("pg_").replace("_", "-")
    sentence = f"{port.name} has security group {group_id} in Neutron, but that port group in OVN lacks it"
    need = Rewrite("remove the security group from the port, and add it again")
    fix = nbctl("add", "Port_Group", group.name, "ports", port.uuid, need=need)
    return Fault(sentence, Row("Port_Group", group.name, "ports", group.uuid), (fix,), is_row_wrong=True)


def misdirected_floating_ip(rule: nb.NAT, port: nb.LogicalSwitchPort) -> Fault | None:
    """The fault if a floating IP leads to an address that its port does not have."""
    own = [address for address in fixed_ips(port) if ":" not in address]
    # A floating IP keeps working if its fixed IP becomes an address pair.
    pairs = [word.removesuffix("/32") for entry in port.port_security for word in entry.split()]
    if not own or rule.logical_ip in (*fixed_ips(port), *pairs):
        return None
    sentence = (
        f"OVN translates {rule.external_ip} to {rule.logical_ip}, "
        f"but in Neutron that floating IP belongs to {port.name}, which has {some_of(own)}"
    )
    address = own[0] if len(own) == 1 else Guess(own[0], "IP", "it is the port's first fixed IP")
    need = Rewrite(f"disassociate the floating IP and associate it again, or {_SYNC}")
    fix = nbctl("set", "NAT", rule.uuid, "logical_ip=" + atom(address), need=need)
    row = Row("NAT", f"{rule.type} {rule.external_ip}", "logical_ip", rule.uuid)
    return Fault(sentence, row, (fix,), is_row_wrong=True)


def is_of_network(options: nb.DHCPOptions, switch_name: str) -> bool:
    """Whether DHCP options name the network of a switch. Those of older releases name none."""
    return options.external_ids.get("neutron:network_id") == switch_name.removeprefix("neutron-")


def left_out_of_dhcp(port: nb.LogicalSwitchPort, subnet_options: Iterable[nb.DHCPOptions]) -> Fault | None:
    """The cause if a port has no DHCP options, although Neutron has written some for its subnet.

    `problems` does not report this, because the port option `dhcp_disabled` leaves exactly the same rows.
    """
    options = next((row for row in subnet_options if row.options and "subnet_id" in row.external_ids), None)
    if options is None or not fixed_ips(port):
        return None
    version = 6 if ":" in options.cidr else 4
    row = Row(_PORT, port.name, f"dhcpv{version}_options", port.uuid)
    if _is_of_service(port):
        return Fault(f"Neutron gives {port.name} no DHCP options, as its owner is {port.external_ids[_OWNER]}", row)

    exception = "the port has the extra DHCP option dhcp_disabled"
    if port.external_ids.get("neutron:vnic_type") == "baremetal":
        exception += ", or disable_ovn_dhcp_for_baremetal_ports is set"
    need = Rewrite(f"update the port in any way, or {_SYNC}")
    note = f"that changes nothing if {exception}; OVN's rows do not show this"
    fix = nbctl(f"lsp-set-dhcpv{version}-options", port.name, options.uuid, need=need, notes=(note,))
    return Fault(f"{port.name} has no DHCPv{version} options, although DHCP is enabled in its subnet", row, (fix,))
