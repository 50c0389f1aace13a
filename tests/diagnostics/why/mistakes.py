"""Common OVN configuration mistakes, modelled on questions from mailing lists and issue trackers."""

from __future__ import annotations

from typing import NamedTuple

PING = "node1# ip netns exec vm1 ping -c 2 -W 1 10.0.2.2"
PING_OUT = "node1# ip netns exec vm1 ping -c 2 -W 1 1.1.1.1"
PING_IN = "outside# ping -c 2 -W 1 172.16.0.2"
PING_VM3 = "node1# ip netns exec vm1 ping -c 2 -W 1 10.0.5.3"
LEASE = "node1# ip netns exec vm1 ip addr flush dev vm1 && ip netns exec vm1 dhclient vm1"
GET = "node1# ip netns exec vm1 curl http://10.0.9.9:80/"
NEW_LOCALNET = (
    "ovn-nbctl lsp-add-localnet-port outside outside-physical NETWORK"
    "  # with tag_request for a VLAN; if the next hop is a VM, add its port instead"
)


class Mistake(NamedTuple):
    """A mistake on the small network."""

    name: str
    commands: str
    """The commands that make the mistake: ovn-nbctl arguments, or any command after `HOST# `."""
    sentence: str
    """The expected sentence of the answer."""
    remedy: str = ""
    """The expected remedy, with each UUID replaced by `UUID`."""
    question: str = "vm1 vm2"
    works: str = PING
    """A command that fails with the mistake and succeeds after the remedy; empty if the remedy has a placeholder."""
    undo: str = ""
    """The commands that undo the changes inside VMs."""
    is_in_flows: bool = True
    """False if the logical flows would pass the packets, and the traffic fails only because of a VM or host; for
    example, a VM does not send them.
    """


FAR = (
    "lr-add r2 -- ls-add far -- lrp-add r2 r2-far 02:00:00:00:05:01 10.0.5.1/24 -- lsp-add-router-port far far-r2 "
    "r2-far -- lrp-add r2 r2-db 02:00:00:00:02:09 10.0.2.9/24 -- lsp-add-router-port db db-r2 r2-db -- lr-route-add r1 "
    "10.0.5.0/24 10.0.2.9 -- lsp-del vm3 -- lsp-add far vm3 -- lsp-set-addresses vm3 '02:00:00:00:01:03 10.0.5.3'"
)
"""vm3 moves to the network 10.0.5.0/24 behind another router."""
MOVE = (
    "node2# ip netns exec vm3 ip addr flush dev vm3\n"
    "node2# ip netns exec vm3 ip addr add 10.0.5.3/24 dev vm3\n"
    "node2# ip netns exec vm3 ip route add default via 10.0.5.1"
)
MOVE_BACK = MOVE.replace("10.0.5.", "10.0.1.")

MISTAKES = (
    # Mistakes in VMs and their ports
    Mistake(
        "misspelt iface-id",
        "node1# ovs-vsctl set Interface vm1 external_ids:iface-id=vm-1",
        "vm1 is not bound to a host: none has claimed it; its interface needs external_ids:iface-id=vm1, but "
        "interface vm1 has the iface-id vm-1",
        "ovs-vsctl set Interface vm1 external_ids:iface-id=vm1",
    ),
    Mistake(
        "no addresses",
        "lsp-set-addresses vm2",
        "vm2 has no addresses, so its switch sends it nothing",
        "ovn-nbctl lsp-set-addresses vm2 unknown",
    ),
    Mistake(
        "port security of another address",
        "lsp-set-port-security vm1 '02:00:00:00:01:02 10.0.1.9'",
        "port_security of vm1 does not let it send from 02:00:00:00:01:02 10.0.1.2, only 02:00:00:00:01:02 10.0.1.9",
        "ovn-nbctl lsp-set-port-security vm1 '02:00:00:00:01:02 10.0.1.9' '02:00:00:00:01:02 10.0.1.2'",
    ),
    Mistake(
        "port security of another MAC",
        "lsp-set-port-security vm1 02:00:00:00:01:99",
        "port_security of vm1 does not let it send from 02:00:00:00:01:02 10.0.1.2, only 02:00:00:00:01:99",
        "ovn-nbctl lsp-set-port-security vm1 02:00:00:00:01:99 '02:00:00:00:01:02 10.0.1.2'",
    ),
    Mistake(
        "receiver's port security",
        "lsp-set-port-security vm2 '02:00:00:00:02:02 10.0.2.22'",
        "port_security of vm2 does not let it receive for 02:00:00:00:02:02 10.0.2.2, only 02:00:00:00:02:02 10.0.2.22",
        "ovn-nbctl lsp-set-port-security vm2 '02:00:00:00:02:02 10.0.2.22' '02:00:00:00:02:02 10.0.2.2'",
    ),
    Mistake(
        "a virtual address that port security does not know",
        "lsp-set-port-security vm1 '02:00:00:00:01:02 10.0.1.2'",
        "port_security of vm1 does not let it send from 02:00:00:00:01:02 10.0.1.100, only 02:00:00:00:01:02 10.0.1.2",
        "ovn-nbctl lsp-set-port-security vm1 '02:00:00:00:01:02 10.0.1.2' '02:00:00:00:01:02 10.0.1.100'",
        question="vm1@10.0.1.100 vm2",
        works="",
    ),
    Mistake(
        "sender disabled",
        "lsp-set-enabled vm1 disabled",
        "vm1 is disabled",
        "ovn-nbctl lsp-set-enabled vm1 enabled",
    ),
    Mistake(
        "receiver disabled",
        "lsp-set-enabled vm2 disabled",
        "vm2 is disabled",
        "ovn-nbctl lsp-set-enabled vm2 enabled",
    ),
    Mistake(
        "requested on an unknown host",
        "set Logical_Switch_Port vm1 options:requested-chassis=hv7",
        "vm1 may only be on host hv7, but its interface is on node1",
        "ovn-nbctl set Logical_Switch_Port vm1 options:requested-chassis=node1",
    ),
    Mistake(
        "requested on another host",
        "set Logical_Switch_Port vm1 options:requested-chassis=node2",
        "vm1 may only be on host node2, but its interface is on node1",
        "ovn-nbctl set Logical_Switch_Port vm1 options:requested-chassis=node1",
    ),
    Mistake(
        "port of a machine that does not run",
        "lsp-add web vm4 -- lsp-set-addresses vm4 '02:00:00:00:01:04 10.0.1.4'",
        "vm4 is not bound to a host: none has claimed it; its interface needs external_ids:iface-id=vm4",
        "ovs-vsctl set Interface DEVICE external_ids:iface-id=vm4  # on its host; "
        "if that is already set, run pyovn doctor there",
        question="vm1 vm4",
        works="",
    ),
    Mistake(
        "container in an unknown VM",
        "lsp-add web c1 vm11 5 -- lsp-set-addresses c1 '02:00:00:00:01:05 10.0.1.5'",
        "c1 is a container in vm11, and there is no port vm11",
        "ovn-nbctl set Logical_Switch_Port c1 parent_name=vm1",
        question="vm2 c1",
        works="",
    ),
    Mistake(
        "two machines with one address",
        "set Logical_Switch_Port vm3 'addresses=\"02:00:00:00:01:03 10.0.1.2\"'",
        "vm1 and vm3 both have the address 10.0.1.2",
        "ovn-nbctl lsp-set-addresses vm3 02:00:00:00:01:03",
        question="vm2 vm1",
        works="",
        is_in_flows=False,
    ),
    Mistake(
        "DHCP without a router",
        "--id=@d create DHCP_Options cidr=10.0.1.0/24 options:server_id=10.0.1.1 options:server_mac=02:00:00:00:01:01 "
        "options:lease_time=3600 -- set Logical_Switch_Port vm1 dhcpv4_options=@d",
        "DHCP gives vm1 no router, so it has no route to 10.0.2.2",
        "ovn-nbctl set DHCP_Options UUID options:router=10.0.1.1",
        works=f"{LEASE} && ip netns exec vm1 ping -c 2 -W 1 10.0.2.2",
        is_in_flows=False,
    ),
    Mistake(
        "IPv4 to IPv6",
        "lsp-set-addresses vm2 '02:00:00:00:02:02 fd00::2'",
        "vm1 has only an IPv4 address, and vm2 only an IPv6 one",
        "ovn-nbctl lsp-set-addresses vm2 '02:00:00:00:02:02 fd00::2 IPV4'",
        works="",
    ),
    # Mistakes in switches and routers
    Mistake(
        "switch without a router",
        "lsp-del web-r1 -- lrp-del r1-web",
        "switch web has no router",
        "ovn-nbctl lrp-add ROUTER router-web 02:00:0a:00:01:01 IP/24 -- lsp-add-router-port web web-router router-web  "
        "# ROUTER may be r1: it is the router of vm2; IP may be 10.0.1.1: it is the first free address",
    ),
    Mistake(
        "router port without a switch port",
        "lsp-del web-r1",
        "switch web has no port for the router port r1-web",
        "ovn-nbctl lsp-add-router-port SWITCH to-r1-web r1-web  # SWITCH may be web: it has the subnet of r1-web, but "
        "another tenant may use that subnet too",
    ),
    Mistake(
        "the receiver's switch has no router",
        "lsp-del db-r1 -- lrp-del r1-db",
        "switch db has no router",
        "ovn-nbctl lrp-add ROUTER router-db 02:00:0a:00:02:01 IP/24 -- lsp-add-router-port db db-router router-db  "
        "# ROUTER may be r1: it is the router of vm1; IP may be 10.0.2.1: it is the first free address",
    ),
    Mistake(
        "misspelt router port",
        "lsp-set-options web-r1 router-port=r1-wbe",
        "Logical_Switch_Port web-r1: has the type router, but there is no router port r1-wbe",
        "ovn-nbctl set Logical_Switch_Port web-r1 options:router-port=ROUTERPORT  "
        "# ROUTERPORT may be r1-web: its name is similar, and nothing is connected to it",
    ),
    Mistake(
        "router on another network",
        "set Logical_Router_Port r1-web networks=10.0.3.1/24",
        "10.0.1.2 of vm1 is not on the network of its router: r1-web has 10.0.3.1/24",
        "ovn-nbctl add Logical_Router_Port r1-web networks '\"10.0.1.1/24\"'",
    ),
    Mistake(
        "router disabled",
        "set Logical_Router r1 enabled=false",
        "router r1 is disabled",
        "ovn-nbctl set Logical_Router r1 enabled=true",
    ),
    Mistake(
        "router port disabled",
        "lrp-set-enabled r1-web disabled",
        "the router port r1-web is disabled",
        "ovn-nbctl lrp-set-enabled r1-web enabled",
    ),
    Mistake(
        "the receiver's router port disabled",
        "lrp-set-enabled r1-db disabled",
        "the router port r1-db is disabled",
        "ovn-nbctl lrp-set-enabled r1-db enabled",
    ),
    Mistake(
        "next hop on no network",
        "lr-route-del r1 -- --id=@r create Logical_Router_Static_Route ip_prefix=0.0.0.0/0 nexthop=172.17.0.254 -- add "
        "Logical_Router r1 static_routes @r",
        "r1 does not use its route 0.0.0.0/0 via 172.17.0.254: no port of the router is on the network of the next hop",
        "ovn-nbctl --may-exist lr-route-add r1 0.0.0.0/0 172.16.0.254",
        question="vm1 internet",
        works=PING_OUT,
    ),
    Mistake(
        "no default route",
        "lr-route-del r1",
        "r1 has no route to 1.1.1.1",
        "ovn-nbctl lr-route-add r1 0.0.0.0/0 172.16.0.254",
        question="vm1 internet",
        works=PING_OUT,
    ),
    Mistake(
        "BFD without an answer",
        "lr-route-del r1 -- --bfd lr-route-add r1 0.0.0.0/0 172.16.0.254 r1-outside",
        "r1 does not use its route 0.0.0.0/0 via 172.16.0.254: BFD says that the next hop is down",
        "ovn-nbctl clear Logical_Router_Static_Route UUID bfd",
        question="vm1 internet",
        works=PING_OUT,
    ),
    Mistake(
        "route that discards",
        "lr-route-add r1 10.0.2.2/32 discard",
        "the route 10.0.2.2 of r1 discards packets to 10.0.2.2",
        "ovn-nbctl lr-route-del r1 10.0.2.2",
    ),
    Mistake(
        "next hop that nobody is",
        "lr-route-add r1 10.0.2.2/32 10.0.1.77",
        "no port has the address 10.0.1.77, the next hop of r1's route 10.0.2.2",
        "ovn-nbctl lr-route-del r1 10.0.2.2",
    ),
    Mistake(
        "policy that drops",
        "lr-policy-add r1 100 'ip4.src == 10.0.1.0/24 && ip4.dst == 10.0.2.0/24' drop",
        "the routing policy 100 of r1 drops it: ip4.src == 10.0.1.0/24 && ip4.dst == 10.0.2.0/24",
        "ovn-nbctl lr-policy-add r1 101 'ip4.src == 10.0.1.2 && ip4.dst == 10.0.2.2 && icmp4' allow",
    ),
    Mistake(
        "policy to nobody",
        "lr-policy-add r1 100 'ip4.dst == 10.0.2.0/24' reroute 10.0.1.77",
        "no port has the address 10.0.1.77, to which policy 100 of r1 reroutes it",
        "ovn-nbctl lr-policy-add r1 101 'ip4.src == 10.0.1.2 && ip4.dst == 10.0.2.2 && icmp4' allow",
    ),
    Mistake(
        "no route back",
        f"{FAR}\n{MOVE}",
        "r2 has no route to 10.0.1.2",
        "ovn-nbctl lr-route-add r2 10.0.1.0/24 10.0.2.1",
        question="vm1 vm3",
        works=PING_VM3,
        undo=MOVE_BACK,
    ),
    Mistake(
        "gateway router on an unknown host",
        f"{FAR} -- lr-route-add r2 0.0.0.0/0 10.0.2.1 -- set Logical_Router r2 options:chassis=gw7\n{MOVE}",
        "gateway router r2 is assigned to host gw7, which does not exist, or whose ovn-controller has been stopped; "
        "the hosts are node1, node2",
        "ovn-nbctl set Logical_Router r2 options:chassis=node1  # only if the name is wrong; "
        "otherwise run ovn-ctl start_controller there",
        question="vm1 vm3",
        works=PING_VM3,
        undo=MOVE_BACK,
    ),
    Mistake(
        "routes in a circle",
        f"{FAR} -- lr-route-add r2 0.0.0.0/0 10.0.2.1 -- lr-route-add r1 1.1.1.0/24 10.0.2.9",
        "it loops between r1, r2: r1 has the route 1.1.1.0/24 via 10.0.2.9",
        "ovn-nbctl lr-route-del r1 1.1.1.0/24",
        question="vm1 internet",
        works=PING_OUT,
    ),
    Mistake(
        "ssh to a router",
        "",
        "10.0.1.1 is router r1 itself, which answers only ping",
        question="vm1 10.0.1.1 tcp/22",
        works="",
    ),
    # Mistakes in NAT and external connectivity
    Mistake(
        "no snat",
        "lr-nat-del r1",
        "the packet leaves with its own address 10.0.1.2, to which external machines cannot reply: r1 has no snat rule",
        "ovn-nbctl lr-nat-add r1 snat 172.16.0.1 10.0.1.0/24",
        question="vm1 internet",
        works=PING_OUT,
    ),
    Mistake(
        "snat of another network",
        "lr-nat-del r1 -- lr-nat-add r1 snat 172.16.0.1 10.0.2.0/24",
        "the packet leaves with its own address 10.0.1.2, to which external machines cannot reply: "
        "the snat rule of r1 is "
        "for 10.0.2.0/24",
        "ovn-nbctl lr-nat-add r1 snat 172.16.0.1 10.0.1.0/24",
        question="vm1 internet",
        works=PING_OUT,
    ),
    Mistake(
        "nat without a gateway",
        "lrp-del-gateway-chassis r1-outside node1",
        "the packet leaves with its own address 10.0.1.2, to which external machines cannot reply: "
        "r1 has a snat rule for it, "
        "but NAT needs a router port with a gateway chassis",
        "ovn-nbctl lrp-set-gateway-chassis r1-outside node1",
        question="vm1 internet",
        works=PING_OUT,
    ),
    Mistake(
        "unknown gateway chassis",
        "lrp-del-gateway-chassis r1-outside node1 -- lrp-set-gateway-chassis r1-outside gw1",
        "no host is the gateway of r1-outside: it is assigned to gw1, which does not exist, or whose ovn-controller "
        "has been stopped; the hosts are node1, node2",
        "ovn-nbctl lrp-set-gateway-chassis r1-outside node1  # only if the name is wrong; "
        "otherwise run ovn-ctl start_controller there",
        question="vm1 internet",
        works=PING_OUT,
    ),
    Mistake(
        "no floating address",
        "",
        "vm1 has only the address 10.0.1.2, which is unreachable from outside: no NAT rule gives it an "
        "external address",
        "ovn-nbctl lr-nat-add r1 dnat_and_snat 172.16.0.2 10.0.1.2",
        question="internet vm1",
        works=PING_IN,
    ),
    Mistake(
        "floating address of nobody",
        "lr-nat-add r1 dnat_and_snat 172.16.0.2 10.0.1.77",
        "172.16.0.2 is translated to 10.0.1.77, which no port has",
        "ovn-nbctl set NAT UUID logical_ip=IP",
        question="172.16.0.254 172.16.0.2",
        works="",
    ),
    Mistake(
        "floating address at a port without a host",
        "lsp-add web vm4 -- lr-nat-add r1 dnat_and_snat 172.16.0.2 10.0.1.2 vm4 02:00:00:00:09:09",
        "172.16.0.2 is served by the host of vm4, but that port is not bound to a host",
        "ovn-nbctl set NAT UUID logical_port=vm1",
        question="internet vm1",
        works=PING_IN,
    ),
    Mistake(
        "misspelt physical network",
        "lsp-set-options outside-physical network_name=physnet",
        "node1 has no bridge mapping for the physical network physnet, which outside-physical needs; "
        "it maps only physnet1",
        "ovn-nbctl set Logical_Switch_Port outside-physical options:network_name=NETWORK  "
        "# NETWORK may be physnet1: its name is similar",
        question="vm1 internet",
        works=PING_OUT,
    ),
    Mistake(
        "host without a bridge mapping",
        "node1# ovs-vsctl remove Open_vSwitch . external_ids ovn-bridge-mappings",
        "node1 has no bridge mapping for the physical network physnet1, which outside-physical needs",
        "ovs-vsctl set Open_vSwitch . external_ids:ovn-bridge-mappings=physnet1:BRIDGE  # on node1; "
        "BRIDGE may be br-ex: other hosts use it",
        question="vm1 internet",
        works=PING_OUT,
    ),
    Mistake(
        "no localnet port",
        "lsp-del outside-physical",
        "switch outside has no port to a physical network",
        NEW_LOCALNET,
        question="vm1 internet",
        works="",
    ),
    # Mistakes in ACLs
    Mistake(
        "default deny",
        "acl-add db to-lport 1000 'outport == \"vm2\" && ip4' drop",
        'ACL to-lport 1000 of switch db drops it: outport == "vm2" && ip4',
        "ovn-nbctl acl-add db to-lport 1001 'outport == \"vm2\" && ip4.src == 10.0.1.2 && icmp4' allow-related",
    ),
    Mistake(
        "port group that denies",
        "pg-add web_pg vm1 -- acl-add web_pg from-lport 900 'inport == @web_pg && ip4' drop",
        "ACL from-lport 900 of port group web_pg drops it: inport == @web_pg && ip4",
        "ovn-nbctl acl-add web_pg from-lport 901 'inport == \"vm1\" && ip4.dst == 10.0.2.2 && icmp4' allow-related",
    ),
    Mistake(
        "reject",
        "acl-add db to-lport 1000 icmp4 reject",
        "ACL to-lport 1000 of switch db rejects it: icmp4",
        "ovn-nbctl acl-add db to-lport 1001 'outport == \"vm2\" && ip4.src == 10.0.1.2 && icmp4' allow-related",
    ),
    Mistake(
        "another port allowed",
        "acl-add db to-lport 1001 'tcp.dst == 8080' allow-related -- acl-add db to-lport 1000 tcp drop",
        "ACL to-lport 1000 of switch db drops it: tcp",
        "ovn-nbctl acl-add db to-lport 1001 'outport == \"vm2\" && ip4.src == 10.0.1.2 && tcp.dst == 80' allow-related",
        question="vm1 vm2 tcp/80",
        works="node1# ip netns exec vm1 curl http://10.0.2.2/",
    ),
    Mistake(
        "ARP dropped",
        'acl-add web from-lport 1000 \'inport == "vm1"\' drop -- acl-add web from-lport 1001 \'inport == "vm1" '
        "&& ip4' allow-related",
        'ACL from-lport 1000 of switch web drops it: inport == "vm1"',
        "ovn-nbctl acl-add web from-lport 1001 'inport == \"vm1\" && arp' allow",
    ),
    Mistake(
        "stateless request, reply dropped",
        "acl-add web from-lport 1001 ip4 allow-stateless -- acl-add web to-lport 1000 'outport == \"vm1\" && ip4' drop",
        "ACL to-lport 1000 of switch web drops the reply, because the request was allowed statelessly: ip4",
        "ovn-nbctl set ACL UUID action=allow-related",
    ),
    Mistake(
        "reply dropped",
        "acl-add web to-lport 1000 'ip4.src == 10.0.2.0/24' drop",
        "ACL to-lport 1000 of switch web drops it on the return path: ip4.src == 10.0.2.0/24",
        "ovn-nbctl acl-add web from-lport 1001 'inport == \"vm1\" && ip4.dst == 10.0.2.2 && icmp4' allow-related",
    ),
    Mistake(
        "default_acl_drop",
        "set NB_Global . options:default_acl_drop=true -- acl-add db to-lport 1000 'tcp.dst == 22' allow-related",
        "no ACL of switch db allows it, and NB_Global has default_acl_drop=true",
        'ovn-nbctl acl-add db from-lport 1 \'inport == "db-r1" && ip4.src == 10.0.1.2 && ip4.dst == 10.0.2.2 '
        "&& icmp4' allow",
    ),
    Mistake(
        "highest priority",
        "acl-add db to-lport 32767 icmp4 drop",
        "ACL to-lport 32767 of switch db drops it: icmp4",
        "ovn-nbctl set ACL UUID priority=32766 -- "
        "acl-add db to-lport 32767 'outport == \"vm2\" && ip4.src == 10.0.1.2 && icmp4' allow-related",
    ),
    Mistake(
        "later tier",
        "--tier=1 acl-add db to-lport 10 'outport == \"vm2\" && icmp4' drop "
        "-- --tier=0 acl-add db to-lport 10 tcp allow",
        'ACL to-lport 10 of switch db drops it: outport == "vm2" && icmp4',
        "ovn-nbctl --tier=1 acl-add db to-lport 11 'outport == \"vm2\" && ip4.src == 10.0.1.2 && icmp4' allow-related",
    ),
    Mistake(
        "the same ACL on another switch",
        "acl-add outside to-lport 7 ip4 drop -- acl-add db to-lport 7 ip4 drop",
        "ACL to-lport 7 of switch db drops it: ip4",
        "ovn-nbctl acl-add db to-lport 8 'outport == \"vm2\" && ip4.src == 10.0.1.2 && icmp4' allow-related",
    ),
    # Mistakes in load balancers
    Mistake(
        "load balancer on no switch",
        "lb-add lb1 10.0.9.9:80 10.0.2.2:80",
        "10.0.9.9 is load balancer lb1, which switch web does not have",
        "ovn-nbctl ls-lb-add web lb1",
        question="vm1 10.0.9.9 tcp/80",
        works=GET,
    ),
    Mistake(
        "load balancer without backends",
        "lb-add lb1 10.0.9.9:80 '' -- ls-lb-add web lb1",
        "load balancer lb1 has no backends for 10.0.9.9:80",
        "ovn-nbctl --may-exist lb-add lb1 10.0.9.9:80 IP:PORT",
        question="vm1 10.0.9.9 tcp/80",
        works="",
    ),
    Mistake(
        "load balancer for another port",
        "lb-add lb1 10.0.9.9:8080 10.0.2.2:80 -- ls-lb-add web lb1",
        "load balancer lb1 has 10.0.9.9 for tcp/8080, not for tcp/80",
        "ovn-nbctl lb-add lb1 10.0.9.9:80 10.0.2.2:80",
        question="vm1 10.0.9.9 tcp/80",
        works=GET,
    ),
    Mistake(
        "load balancer for another protocol",
        "lb-add lb1 10.0.9.9:80 10.0.2.2:80 udp -- ls-lb-add web lb1",
        "load balancer lb1 has 10.0.9.9 for udp/80, not for tcp/80",
        "ovn-nbctl lb-add lb1-tcp 10.0.9.9:80 10.0.2.2:80 tcp -- ls-lb-add web lb1-tcp",
        question="vm1 10.0.9.9 tcp/80",
        works=GET,
    ),
    Mistake(
        "ping of a load balancer",
        "lb-add lb1 10.0.9.9:80 10.0.2.2:80 -- ls-lb-add web lb1",
        "10.0.9.9 is an address of load balancer lb1, which does not answer ping",
        "",
        question="vm1 10.0.9.9",
        works="",
    ),
    Mistake(
        "backend that nobody is",
        "lb-add lb1 10.0.9.9:80 10.0.2.77:80 -- ls-lb-add web lb1",
        "no port has the address 10.0.2.77, a backend of load balancer lb1",
        "ovn-nbctl --may-exist lb-add lb1 10.0.9.9:80 IP:PORT",
        question="vm1 10.0.9.9 tcp/80",
        works="",
    ),
    Mistake(
        "health check that fails",
        "lb-add lb1 10.0.9.9:80 10.0.2.2:81 -- ls-lb-add web lb1 -- set Load_Balancer lb1 "
        "ip_port_mappings:10.0.2.2=vm2:10.0.2.250 -- --id=@h create Load_Balancer_Health_Check 'vip=\"10.0.9.9:80\"' "
        "-- add Load_Balancer lb1 health_check @h",
        "health checks say that all backends of load balancer lb1 are offline: 10.0.2.2:81",
        question="vm1 10.0.9.9 tcp/80",
        works="",
    ),
    Mistake(
        "health check from another machine's address",
        "lb-add lb1 10.0.9.9:80 10.0.1.3:81 -- ls-lb-add web lb1 -- set Load_Balancer lb1 "
        "ip_port_mappings:10.0.1.3=vm3:10.0.1.2 -- --id=@h create Load_Balancer_Health_Check 'vip=\"10.0.9.9:80\"' "
        "-- add Load_Balancer lb1 health_check @h",
        "health checks say that all backends of load balancer lb1 are offline: 10.0.1.3:81; Load_Balancer lb1: the "
        "health checks of 10.0.1.3 come from 10.0.1.2, which is the address of vm1, which its neighbors "
        "then cannot reach",
        "ovn-nbctl set Load_Balancer lb1 'ip_port_mappings:10.0.1.3=\"vm3:10.0.1.254\"'",
        question="vm1 10.0.9.9 tcp/80",
        works="",
    ),
    Mistake(
        "backend that calls its own load balancer",
        "lb-add lb1 10.0.9.9:80 10.0.1.2:80 -- lr-lb-add r1 lb1",
        "it returns to its sender with the sender's own address 10.0.1.2",
        "ovn-nbctl ls-lb-add web lb1",
        question="vm1 10.0.9.9 tcp/80",
        works=GET,
    ),
    Mistake(
        "allowing ACL that does not parse",
        "acl-add db to-lport 5 ip drop -- acl-add db to-lport 6 'icmp4.tpye == 8' allow",
        "ACL to-lport 5 of switch db drops it, and the ACL 6 that may be meant to allow it does not parse: "
        "icmp4.tpye == 8",
        """ovn-nbctl set ACL UUID 'match="icmp4.type == 8"'""",
        works="",
    ),
    Mistake(
        "snat without a gateway, to a neighbor",
        "lrp-del-gateway-chassis r1-outside node1",
        "only an external route can bring replies back to 10.0.1.2: r1 has a snat rule for it, but NAT needs a "
        "router port with a gateway chassis",
        "ovn-nbctl lrp-set-gateway-chassis r1-outside node1",
        question="vm1 172.16.0.254",
        works="node1# ip netns exec vm1 ping -c 2 -W 1 172.16.0.254",
        is_in_flows=False,
    ),
    Mistake(
        "reply past the load balancer",
        "lb-add lb1 10.0.9.9:80 10.0.1.3:80 -- lr-lb-add r1 lb1",
        "the reply comes from 10.0.1.3, not from 10.0.9.9, to which the request was sent: it bypasses load balancer "
        "lb1, which switch web does not have",
        "ovn-nbctl ls-lb-add web lb1",
        question="vm1 10.0.9.9 tcp/80",
        works=GET,
    ),
    # Mistakes in the settings of hosts
    Mistake(
        "hosts with other tunnels",
        "node2# ovs-vsctl set Open_vSwitch . external_ids:ovn-encap-type=vxlan",
        "no tunnel between node1 and node2: node1 has geneve and node2 has vxlan",
        "ovs-vsctl set Open_vSwitch . external_ids:ovn-encap-type=geneve  # on node2",
    ),
    Mistake(
        "tunnel endpoint at a loopback address",
        "node2# ovs-vsctl set Open_vSwitch . external_ids:ovn-encap-ip=127.0.0.1",
        "node1 cannot reach the tunnel endpoint of node2, which is the loopback address 127.0.0.1",
        "ovs-vsctl set Open_vSwitch . external_ids:ovn-encap-ip=ADDRESS  # on node2",
        works="",
        is_in_flows=False,
    ),
    Mistake(
        "hosts in other transport zones",
        "node2# ovs-vsctl set Open_vSwitch . external_ids:ovn-transport-zones=b\nnode1# ovs-vsctl set Open_vSwitch . "
        "external_ids:ovn-transport-zones=a",
        "no tunnel between node1 and node2: they have no transport zone in common (node1 is in a and node2 is in b)",
        "ovs-vsctl set Open_vSwitch . external_ids:ovn-transport-zones=a  # on node2",
    ),
    Mistake(
        "wrong address of a tunnel's end",
        "node2# ovs-vsctl set Open_vSwitch . external_ids:ovn-encap-ip=192.168.0.22\n"
        "lrp-set-gateway-chassis r1-outside node2",
        "BFD is down on the tunnel between node1 (192.168.0.1) and node2 (192.168.0.22): a host is down, its address "
        "is wrong, or a firewall drops geneve",
        "ovs-appctl bfd/show  # on node1",
        works="",
    ),
    Mistake(
        "mapping to a bridge that is not there",
        "node1# ovs-vsctl set Open_vSwitch . external_ids:ovn-bridge-mappings=physnet1:br-ext",
        "node1 has no bridge br-ext for the physical network physnet1",
        "ovs-vsctl set Open_vSwitch . external_ids:ovn-bridge-mappings=physnet1:BRIDGE  # on node1; "
        "BRIDGE may be br-ex: its name is similar",
        question="vm1 internet",
        works=PING_OUT,
    ),
)
