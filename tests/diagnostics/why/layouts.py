"""Commands and topologies for the networks that several tests of `pyovn why` ask about."""

from __future__ import annotations

SEPARATE_UPLINK = """
lsp-del outside-r2 -- ls-add uplink -- lsp-add-router-port uplink uplink-r2 r2-outside -- lsp-add-localnet-port uplink wire outside
"""  # noqa: E501
"""Gives the second router its own switch on the physical network, as Incus and ovn-kubernetes do."""
DROP = """acl-add blue to-lport 1 'outport == "b" && ip' drop"""
ROUTER = (
    '[[router]]\nname = "uplink"\ninterfaces = [{ address = "172.16.0.254/24", network = "physnet1" }]\n'
    "complete = true\n"
)
SECOND_ROUTER = (
    "lr-add r2 -- ls-add far -- lsp-add-localnet-port far far-ln physnet1 -- lrp-add r2 r2-far 02:00:00:00:09:01 "
    "172.16.0.2/24 -- lsp-add-router-port far far-r2 r2-far -- lrp-set-gateway-chassis r2-far node1 "
    "-- lr-route-add r2 0.0.0.0/0 172.16.0.254"
)
PLAN = """
hosts: 2
switch:
  red: {subnet: 10.0.1.0/24}
  blue: {subnet: 10.0.2.0/24}
vm:
  a: {switch: red, host: node1, address: 10.0.1.2}
  b: {switch: blue, host: node2, address: 10.0.2.2}
router:
  r1: {switches: [red], outside: 172.16.0.10/24, gateway: node1}
  r2: {switches: [blue], outside: 172.16.0.11/24, gateway: node2}
"""
SERVER = "options:server_id=10.0.1.1 options:server_mac=02:00:00:00:01:01 options:lease_time=3600"
ROUTED = f"{SERVER} options:router=10.0.1.1"
ROUTES = """'options:classless_static_route="{{169.254.169.254/32,10.0.1.9, 0.0.0.0/0,{}}}"'""".format
PORT = "Logical_Switch_Port"


def dhcp(options, cidr="10.0.1.0/24", version=4):
    return (
        f"""-- --id=@d create DHCP_Options 'cidr="{cidr}"' {options} """
        f"""-- set Logical_Switch_Port vm1 dhcpv{version}_options=@d"""
    )


def port(name, addresses, more="", switch="db"):
    """The commands that add a port without the duplicate test of `lsp-set-addresses`."""
    return f"""lsp-add {switch} {name} -- set {PORT} {name} 'addresses="{addresses}"' {more}"""
