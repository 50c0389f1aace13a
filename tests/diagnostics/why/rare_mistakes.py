"""Mistakes that resemble one in `mistakes.py` but have a different cause, or need a different remedy."""

from __future__ import annotations

from tests.diagnostics.why.mistakes import GET, PING_IN, PING_OUT, Mistake

BALANCER = "lb-add lb1 10.0.9.9:80 10.0.2.2:80 -- ls-lb-add web lb1"
PEERS = (
    "lrp-del r1-db -- lr-add r2 -- lrp-add r2 r1-db 02:00:00:00:02:01 10.0.2.1/24 -- lr-route-add r2 0.0.0.0/0 "
    "10.7.0.1 -- lrp-add r1 r1-r2 02:00:00:00:07:01 10.7.0.1/30 peer=r2-r1 "
    "-- lrp-add r2 r2-r1 02:00:00:00:07:02 10.7.0.2/30"
)
"""Commands that move the switch db behind another router. That router's port to r1 comes last, so that a caller can
append options.
"""
OUT = {"question": "vm1 internet", "works": PING_OUT}
BALANCED = {"question": "vm1 10.0.9.9 tcp/80", "works": GET}

RARE_MISTAKES = (
    # Mistakes in VMs and their ports
    Mistake(
        "dynamic address without a subnet",
        "lsp-set-addresses vm2 '02:00:00:00:02:02 dynamic'",
        "vm2 was assigned no dynamic address: switch db has no other_config:subnet, or it is full",
        "ovn-nbctl set Logical_Switch db other_config:subnet=10.0.2.0/24",
    ),
    Mistake(
        "unused address beside a VM",
        "lsp-del web-r1 -- lrp-del r1-web",
        "no port on switch web has the address 10.0.1.77; "
        "if a VM has added it, as keepalived does, ask about VM@10.0.1.77",
        question="vm1 10.0.1.77",
        works="",
    ),
    Mistake(
        "VM with another MAC",
        "node1# ovs-vsctl set Interface vm1 external_ids:attached-mac=02:00:00:00:01:02\n"
        "lsp-set-addresses vm1 '02:00:00:00:01:77 10.0.1.2'",
        "vm1 has the MAC address 02:00:00:00:01:77, but its VM has 02:00:00:00:01:02",
        "ovn-nbctl lsp-set-addresses vm1 '02:00:00:00:01:02 10.0.1.2'",
        is_in_flows=False,
    ),
    Mistake(
        "two machines with one MAC",
        "lsp-set-addresses vm3 '02:00:00:00:01:02 10.0.1.3'",
        "vm1 and vm3 both have the MAC address 02:00:00:00:01:02",
        "ovn-nbctl lsp-set-addresses vm3 'MAC 10.0.1.3'",
        question="vm1 vm3",
        works="",
    ),
    Mistake(
        "container without a tag",
        "lsp-add db c1 -- lsp-set-addresses c1 unknown -- set Logical_Switch_Port c1 parent_name=vm3",
        "c1 is a container in vm3, and has no VLAN tag",
        "ovn-nbctl set Logical_Switch_Port c1 tag_request=VLAN",
        question="vm2 c1",
        works="",
        is_in_flows=False,
    ),
    Mistake(
        "port on the wrong switch",
        "lsp-del vm3 -- lsp-add db vm3 -- lsp-set-addresses vm3 '02:00:00:00:01:03 10.0.1.3'",
        "10.0.1.2 and 10.0.1.3 are in one subnet, but on two switches: web and db",
        "ovn-nbctl remove Logical_Switch db ports UUID -- add Logical_Switch SWITCH ports UUID  "
        "# SWITCH may be web: it is the sender's switch",
        question="vm1 vm3",
        works="node1# ip netns exec vm1 ping -c 2 -W 1 10.0.1.3",
    ),
    # Mistakes in links between switches, routers and physical networks
    Mistake(
        "port for a router without a type",
        "lsp-set-type web-r1 ''",
        "web-r1 has options:router-port, but not the type router",
        "ovn-nbctl lsp-set-type web-r1 router",
    ),
    Mistake(
        "port for a router with another MAC",
        "lsp-set-addresses web-r1 '02:00:00:00:01:77 10.0.1.1'",
        "web-r1 has the MAC address 02:00:00:00:01:77, but its router port r1-web has 02:00:00:00:01:01",
        "ovn-nbctl lsp-set-addresses web-r1 router",
    ),
    Mistake(
        "the receiver's router port misspelt",
        "lsp-set-options db-r1 router-port=r1-bd",
        "Logical_Switch_Port db-r1: has the type router, but there is no router port r1-bd",
        "ovn-nbctl set Logical_Switch_Port db-r1 options:router-port=ROUTERPORT  "
        "# ROUTERPORT may be r1-db: its name is similar, and nothing is connected to it",
    ),
    Mistake(
        "peer on one side",
        f"{PEERS} -- lr-route-add r1 10.0.2.0/24 10.7.0.2",
        'Logical_Router_Port r1-r2: peer "r2-r1" is not a router port that names this port as its peer; '
        "they are not connected",
        "ovn-nbctl set Logical_Router_Port r2-r1 peer=r1-r2",
    ),
    Mistake(
        "localnet port without addresses",
        "lsp-set-addresses outside-physical",
        "outside-physical does not have the address unknown, so its switch sends no unicast to the physical network",
        "ovn-nbctl lsp-set-addresses outside-physical unknown",
        **OUT,
    ),
    Mistake(
        "localnet port without a type",
        "lsp-set-type outside-physical ''",
        "outside-physical has options:network_name, but not the type localnet",
        "ovn-nbctl lsp-set-type outside-physical localnet",
        **OUT,
    ),
    # Mistakes in routes and NAT
    Mistake(
        "only a default route",
        f"{PEERS} peer=r1-r2",
        "r1 has no better route to 10.0.2.2 than to the physical network physnet1",
        "ovn-nbctl lr-route-add r1 10.0.2.0/24 10.7.0.2",
    ),
    Mistake(
        "default route into a network of VMs",
        "--may-exist lr-route-add r1 0.0.0.0/0 10.0.2.77",
        "no port has the address 10.0.2.77, the next hop of r1's route 0.0.0.0/0",
        "ovn-nbctl --may-exist lr-route-add r1 0.0.0.0/0 172.16.0.254",
        **OUT,
    ),
    Mistake(
        "route by source",
        "--policy=src-ip lr-route-add r1 10.0.1.2 172.16.0.254",
        "it goes to the physical network physnet1 instead: to 172.16.0.254, the next hop of r1's route 10.0.1.2",
        "ovn-nbctl lr-route-del r1 10.0.1.2",
    ),
    Mistake(
        "empty route table",
        "lrp-set-options r1-web route_table=t1",
        "r1 has no route to 1.1.1.1 in the route table t1",
        "ovn-nbctl --route-table=t1 lr-route-add r1 0.0.0.0/0 172.16.0.254",
        **OUT,
    ),
    Mistake(
        "policy in a chain",
        "lr-policy-add r1 9 ip4 jump inner -- --chain=inner lr-policy-add r1 5 icmp4 drop",
        "the routing policy 5 of r1 drops it: icmp4",
        "ovn-nbctl --chain=inner lr-policy-add r1 6 'ip4.src == 10.0.1.2 && ip4.dst == 10.0.2.2 && icmp4' allow",
    ),
    Mistake(
        "snat to another network",
        "lr-nat-del r1 -- lr-nat-add r1 snat 172.17.0.1 10.0.0.0/16",
        "the packet leaves with the address 172.17.0.1, to which external machines cannot reply: r1-outside is "
        "on 172.16.0.0/24",
        "ovn-nbctl set NAT UUID external_ip=172.16.0.1",
        question="vm1 1.1.1.1",
        works=PING_OUT,
    ),
    Mistake(
        "floating address without a gateway",
        "lr-nat-add r1 dnat_and_snat 172.16.0.2 10.0.1.3 -- lrp-del-gateway-chassis r1-outside node1",
        "r1 has a NAT rule for 172.16.0.2, but NAT needs a router port with a gateway chassis",
        "ovn-nbctl lrp-set-gateway-chassis r1-outside node1",
        question="internet vm3",
        works=PING_IN,
    ),
    # Mistakes in ACLs
    Mistake(
        "port group called like a switch",
        "pg-add db vm2 -- --type=port-group acl-add db to-lport 5 'outport == @db && ip' drop",
        "ACL to-lport 5 of port group db drops it: outport == @db && ip",
        'ovn-nbctl --type=port-group acl-add db to-lport 6 \'outport == "vm2" && ip4.src == 10.0.1.2 '
        "&& icmp4' allow-related",
    ),
    Mistake(
        "reply dropped at a router's port, on one of two switches with a name",
        "acl-add web from-lport 5 'ip4.src == 10.0.2.2' drop -- --add-duplicate ls-add web",
        "ACL from-lport 5 of switch web drops it on the return path: ip4.src == 10.0.2.2",
        'ovn-nbctl acl-add UUID from-lport 6 \'inport == "web-r1" && ip4.src == 10.0.2.2 && ip4.dst == 10.0.1.2 '
        "&& icmp4.type == 0' allow",
    ),
    # Mistakes in load balancers
    Mistake(
        "only the VIP allowed",
        f"{BALANCER} -- acl-add web from-lport 5 'tcp.dst == 80' drop "
        "-- acl-add web from-lport 7 'ip4.dst == 10.0.9.9' allow-related",
        "ACL from-lport 5 of switch web drops it from the second packet on, which has the backend's address "
        "10.0.2.2: tcp.dst == 80",
        "ovn-nbctl acl-add web from-lport 6 'inport == \"vm1\" && ip4.dst == 10.0.2.2 && tcp.dst == 80' allow-related",
        **BALANCED,
    ),
    Mistake(
        "stateless to a load balancer",
        f"{BALANCER} -- acl-add web from-lport 5 ip allow-stateless",
        "10.0.9.9 is load balancer lb1, which the packet does not reach, because the request was allowed "
        "statelessly: ip",
        "ovn-nbctl set ACL UUID action=allow-related",
        **BALANCED,
    ),
    Mistake(
        "backend on no host",
        f"{BALANCER} -- lsp-set-options vm2 requested-chassis=node9",
        "vm2 may only be on host node9, but its interface is on node2",
        "ovn-nbctl set Logical_Switch_Port vm2 options:requested-chassis=node2",
        **BALANCED,
    ),
    Mistake(
        "nameless load balancer in the client's subnet",
        '--id=@b create Load_Balancer \'vips:"10.0.1.99:80"="10.0.2.2:80"\' -- add Logical_Switch web load_balancer @b',
        "10.0.1.99 is load balancer UUID, which router r1 does not have",
        "ovn-nbctl lr-lb-add r1 UUID",
        question="vm1 10.0.1.99 tcp/80",
        works="node1# ip netns exec vm1 curl http://10.0.1.99/",
    ),
)
