"""The cases for the fixes of `pyovn why`."""

from __future__ import annotations

from tests.diagnostics.remedies.of_problems import (
    BALANCER,
    DHCP,
    EXTERNAL,
    MAC,
    METAL,
    NEIGHBOR_ROUTER,
    PORT,
    ROUTER_PORT,
    SET,
    SPARE,
    child,
    only,
)
from tests.diagnostics.remedies.trial import Case
from tests.diagnostics.why.mistakes import GET, PING, PING_IN, PING_OUT, Mistake
from tests.diagnostics.why.trial import ALL_MISTAKES

_PLUG = "ovs-vsctl add-port br-int tap4 -- set Interface tap4 type=internal"
_ADDITIONS = {
    "port of a machine that does not run": {"fill": "DEVICE=tap4", "on": "node2", "setup": f"node2# {_PLUG}"},
    "IPv4 to IPv6": {"fill": "IPV4=10.0.2.2"},
    "floating address of nobody": {"fill": "IP=10.0.1.3", "works": PING_IN},
    "no localnet port": {"fill": "NETWORK=physnet1", "works": PING_OUT},
    "load balancer without backends": {"fill": "IP:PORT=10.0.2.2:80", "works": GET},
    "backend that nobody is": {"fill": "IP:PORT=10.0.2.2:80", "works": GET},
    "health check from another machine's address": {"setup": "node2# ip netns exec vm3 python3 -m http.server 81 &"},
    "tunnel endpoint at a loopback address": {"fill": "ADDRESS=192.168.0.2"},
    "wrong address of a tunnel's end": {"then": f"node2# {SET}ovn-encap-ip=192.168.0.2"},
    "two machines with one MAC": {"fill": "MAC=02:00:00:00:01:03"},
    "container without a tag": {"fill": "VLAN=7"},
}
"""The fields of a case that the table of mistakes does not have."""


def _case_of(mistake: Mistake) -> Case:
    case = Case(mistake.commands, f"why {mistake.question}", works=mistake.works)
    return case._replace(**_ADDITIONS.get(mistake.name, {}))


ATTACHED = "node1# ovs-vsctl set Interface vm1 external_ids:attached-mac=02:00:00:00:01:02"
INWARD = "why 172.16.0.254 172.16.0.2"
BALANCED = "why vm1 10.0.9.9 tcp/80"
SNAT = only("NAT", "type=snat")
PHYSICAL_ROUTER = (
    """node1# echo '{"router": [{"name": "edge", "complete": true, "interfaces": [{"network": "physnet1", """
    """"address": "172.16.0.254/24"}]}]}' >outside.json"""
)
OUTSIDE_MAC = "02:00:00:00:0e:0e"
KNOWN_ROUTER = PHYSICAL_ROUTER.replace('/24"', f'/24", "mac": "{OUTSIDE_MAC}"')
KNOWN_ROUTER += f"\noutside# ip link set eth0 address {OUTSIDE_MAC}"
OTHER_SWITCH = f"{NEIGHBOR_ROUTER} -- lr-route-add r2 0.0.0.0/0 172.16.0.254"
SECOND_UPLINK = (
    "lrp-add r1 r1-far 02:00:00:00:09:01 172.17.0.2/24 -- ls-add far -- lsp-add-router-port far far-r1 r1-far "
    "-- lrp-set-gateway-chassis r1-far node1"
)
DESCRIBED = "why --outside=outside.json"
TEMPLATE = "--template lb-add lb1 10.0.9.9:80 ^backend:80 tcp ipv4 -- ls-lb-add web lb1"
BFD_PEER = (
    "lr-add r2 -- lrp-add r2 r2-out 02:00:00:00:03:02 172.16.0.2/24 -- lsp-add-router-port outside outside-r2 r2-out "
    "-- lrp-set-gateway-chassis r2-out node2 -- lrp-add r2 r2-far 02:00:00:00:05:01 10.5.0.1/24 -- ls-add far "
    "-- lsp-add-router-port far far-r2 r2-far\n--bfd lr-route-add r1 10.5.0.0/24 172.16.0.2 r1-outside"
)
BFD_BACK = "--bfd lr-route-add r2 10.0.0.0/16 172.16.0.1 r2-out"
FURTHER_ADDRESS = "node2# ip netns exec vm3 ip address add 10.0.1.9/24 dev vm3"
ANNOUNCEMENT = "node2# ip netns exec vm3 arping -c 2 -U -I vm3 10.0.1.9; true"
PING_FURTHER = "node2# ip netns exec vm2 ping -c 1 -W 1 10.0.1.9"
_FURTHER = {
    "no router at all": Case(
        "lsp-del web-r1 -- lsp-del db-r1 -- lsp-del outside-r1 -- lr-del r1",
        "why vm1 vm2",
        fill="IP=10.0.1.1",
        then="--may-exist lrp-add r1 r1-db 02:00:00:00:02:01 10.0.2.1/24 "
        "-- --may-exist lsp-add-router-port db db-r1 r1-db",
    ),
    "wrong template variable": Case(
        TEMPLATE,
        BALANCED,
        "template variable",
        "IP=10.0.2.2",
        "create Chassis_Template_Var chassis=node1 variables:other=1",
    ),
    "host without template variables": Case(TEMPLATE, BALANCED, "template variable", "IP=10.0.2.2"),
    "load balancer on no router": Case(
        "lb-add lb1 10.0.1.99:80 10.0.2.2:80",
        "why vm1 10.0.1.99 tcp/80",
        "which no router",
        "ROUTER=r1",
        f"lr-add r2 -- lrp-add r2 r2-web {MAC} 10.0.1.254/24 -- lsp-add-router-port web web-r2 r2-web "
        "-- lrp-add r2 r2-db 02:00:00:00:02:09 10.0.2.254/24 -- lsp-add-router-port db db-r2 r2-db",
    ),
    "distant gateway port": Case(
        "lrp-set-gateway-chassis r1-db node1",
        "why vm2 10.0.2.1",
        "all VMs of its switch",
        then="node1# sleep 20",
        works="node2# ip netns exec vm2 ping -c 1 -W 1 10.0.2.1",
    ),
    "dead host": Case(
        "node2# ip link set ens3 down\nnode1# sleep 120",
        "why vm1 vm2",
        "is down or cut off",
        setup="lrp-set-gateway-chassis r1-outside node1 9 -- lrp-set-gateway-chassis r1-outside node2 1\n"
        "node1# sleep 10",
        then="node2# ip link set ens3 up",
        works=PING,
    ),
    "stateless load balancer": Case(
        "set Load_Balancer lb1 options:use_stateless_nat=true",
        "why 172.16.0.254 10.0.2.2 tcp/80",
        "use_stateless_nat",
        setup=f"{SECOND_UPLINK} -- lr-nat-del r1 -- lb-add lb1 172.16.0.7:80 10.0.2.2:80 -- lr-lb-add r1 lb1",
    ),
    "unused SNAT to a foreign address": Case(
        f"set NAT {SNAT} external_ip=172.17.0.1",
        "why vm1 internet",
        "does not apply",
        setup=SECOND_UPLINK,
        works=PING_OUT,
    ),
    "NAT rule in the way": Case(
        "lr-nat-add r1 snat 172.16.0.254 10.0.1.2", "why --preview vm1 1.1.1.1", " nat ", works=PING_OUT
    ),
    "small MTU of a gateway": Case(
        f"{ROUTER_PORT} r1-outside options:gateway_mtu=1400",
        "why vm3 1.1.1.1",
        "gateway_mtu",
        setup=f"{DHCP}\nset DHCP_Options {only('DHCP_Options')} options:router=10.0.1.1",
        quoted="ovn-nbctl set DHCP_Options [^;]*",
    ),
    "ACL behind a traced flow": Case(
        "acl-add db to-lport 9 icmp drop",
        """ovn-trace --rows 'inport == "vm1" && eth.src == 02:00:00:00:01:02 && eth.dst == 02:00:00:00:01:01 && """
        """ip4.src == 10.0.1.2 && ip4.dst == 10.0.2.2 && ip.ttl == 64 && icmp4'""",
        "to remove it: ovn-nbctl remove Logical_Switch db acls",
        quoted="to remove it: (.* acls .*) [*]/",
        works=PING,
    ),
    "unlearned next hop, by a probe": Case(
        "outside# ip address del 172.16.0.254/24 dev eth0\nnode1# ovn-sbctl --all destroy MAC_Binding",
        "node2# why --probe --nb=tcp:192.168.0.1:6641 vm2 1.1.1.1",
        "does not answer the router",
        setup="set-connection ptcp:6641",
        quoted="pyovn doctor --probe  # [^;]*",
        then="outside# ip address add 172.16.0.254/24 dev eth0",
    ),
    "burst below one packet, by a probe": Case(
        "qos-add web from-lport 100 'inport == \"vm1\"' rate=100000 burst=8",
        "why --probe vm1 vm2",
        "its burst of 8 kbit",
        works="node1# ip netns exec vm1 ping -c 1 -s 1400 10.0.2.2",
    ),
    "load balancer without a VIP": Case(
        "clear Load_Balancer lb1 vips",
        "why vm1 10.0.1.99 tcp/80",
        "has no VIP",
        "IP:PORT=10.0.2.2:80",
        "lb-add lb1 10.0.1.99:80 10.0.2.2:80 -- lr-lb-add r1 lb1 -- ls-lb-add web lb1",
    ),
    "renamed port": Case(f"{PORT} vm1 name=mv1", "why vm1 10.0.2.2", "there is no port", setup=ATTACHED, works=PING),
    "deleted port": Case(
        "lsp-del vm1", "why vm1 10.0.2.2", "there is no port", "SWITCH=web IP=10.0.1.2", ATTACHED, works=PING
    ),
    "floating IP outside the uplink's subnet": Case(
        "lr-nat-add r1 dnat_and_snat 172.17.0.2 10.0.1.3", INWARD, "may be meant", works=PING_IN
    ),
    "router with the MAC address of health checks": Case(
        "set NB_Global . options:svc_monitor_mac=02:00:00:00:01:01", "why vm1 vm2", "reserves for health checks"
    ),
    "VM with the MAC address of health checks": Case(
        "set NB_Global . options:svc_monitor_mac=02:00:00:00:01:03", "why vm1 vm3", "reserves for health checks"
    ),
    "gateway port for VMs": Case(
        "lrp-set-gateway-chassis r1-db node1",
        "why --preview vm1 10.0.2.2",
        "all VMs of its switch",
        "HOST=node2",
        works=PING,
    ),
    "VIP as a backend": Case(
        "lb-add lb2 172.16.0.2:80 10.0.9.9:80 -- lr-lb-add r1 lb2", f"{INWARD} tcp/80", "forwards it", setup=BALANCER
    ),
    "floating IP of a VIP": Case(
        "lr-nat-add r1 dnat_and_snat 172.16.0.2 10.0.9.9", f"{INWARD} tcp/80", "translates it", setup=BALANCER
    ),
    "SNAT to a foreign address": Case(f"set NAT {SNAT} external_ip=172.17.0.1", "why vm1 internet", works=PING_OUT),
    "SNAT to a foreign address, to a neighbor": Case(
        f"set NAT {SNAT} external_ip=172.18.0.1", "why vm1 172.16.0.2", "has given it the source", setup=OTHER_SWITCH
    ),
    "floating IP for a subnet": Case(
        f"set NAT {SNAT} type=dnat_and_snat", "why vm1 internet", "only snat", works=PING_OUT
    ),
    "floating IP for a subnet, to a neighbor": Case(
        f"set NAT {SNAT} type=dnat_and_snat", "why vm1 172.16.0.2", "only snat", setup=OTHER_SWITCH
    ),
    "no SNAT, to a neighbor": Case("lr-nat-del r1", "why vm1 172.16.0.2", "none of its NAT rules", setup=OTHER_SWITCH),
    "only SNAT for a VM": Case("lr-nat-add r1 snat 172.16.0.2 10.0.1.3", INWARD, "only a snat rule", works=PING_IN),
    "unpublished port": Case("", "why internet vm3 tcp/80", fill="EXTERNAL_IP=172.16.0.2 IP=172.16.0.2"),
    "wrong static MAC binding": Case(
        f"static-mac-binding-add r1-outside 172.16.0.2 {MAC}\n"
        f"set Static_MAC_Binding {only('Static_MAC_Binding')} override_dynamic_mac=true",
        "why vm1 172.16.0.2",
        "static MAC binding",
        setup=OTHER_SWITCH,
    ),
    "static MAC binding of a physical router": Case(
        f"static-mac-binding-add r1-outside 172.16.0.254 {MAC}",
        f"{DESCRIBED} vm1 1.1.1.1",
        "static MAC binding",
        setup=f"{KNOWN_ROUTER}\nnode1# ovn-sbctl --all destroy MAC_Binding",
        works=PING_OUT,
    ),
    "moved gateway": Case(
        f"{ROUTER_PORT} r1-web networks=10.0.1.254/24",
        "why --outside=outside.json vm1 vm2",
        "uses the router",
        setup="""node1# echo '{"guest": [{"port": "vm1", "routes": [{"prefix": "0.0.0.0/0", "via": """
        """"10.0.1.1"}]}]}' >outside.json""",
    ),
    "further address against port security": Case(
        "lsp-set-addresses vm3 '02:00:00:00:01:03 10.0.1.3' unknown "
        "-- lsp-set-port-security vm3 '02:00:00:00:01:03 10.0.1.3'",
        "why vm1 vm3@10.0.1.30",
        "port_security",
    ),
    "deleted localnet port": Case(
        "lsp-del outside-physical",
        "why --outside=outside.json vm1 172.16.0.254",
        fill="NETWORK=physnet1",
        setup=PHYSICAL_ROUTER,
        works=PING_OUT,
    ),
    "localnet port on another VLAN": Case(
        f"{PORT} outside-physical tag_request=7",
        "why --outside=outside.json vm1 internet",
        "without a VLAN",
        setup=PHYSICAL_ROUTER,
    ),
    "next hop that no physical router has": Case(
        "lr-route-del r1 -- lr-route-add r1 0.0.0.0/0 172.16.0.253",
        f"{DESCRIBED} vm1 1.1.1.1",
        "not an address of a physical",
        setup=PHYSICAL_ROUTER,
        works=PING_OUT,
    ),
    "stateless ACL for replies": Case(
        "acl-add db from-lport 9 tcp allow-stateless",
        "why vm1 vm2 tcp/80",
        "allow-stateless",
        setup="acl-add db to-lport 1 ip allow-related",
    ),
    "load balancer on a provider network": Case(
        "ls-lb-add db lb1",
        "why vm1 vm2 tcp/80",
        "as invalid",
        setup=f"{BALANCER} -- lsp-add-localnet-port db db-ln physnet1 -- {PORT} db-ln tag_request=7 "
        f"-- acl-add db to-lport 1 ip allow-related",
    ),
    "discarding route beside another": Case(
        child("Logical_Router_Static_Route", "ip_prefix=1.1.1.1 nexthop=discard", "Logical_Router r1 static_routes"),
        "why vm1 1.1.1.1",
        "discard",
        setup="--route-table=other lr-route-add r1 1.1.1.1 172.16.0.254",
        works=PING_OUT,
    ),
    "router without an uplink": Case(
        "lsp-del outside-r1 -- lrp-del r1-outside -- lr-route-del r1 -- lr-nat-del r1",
        "why vm1 internet",
        fill="MAC=02:00:00:00:03:01 IP/LENGTH=172.16.0.1/24 NEXTHOP=172.16.0.254 HOST=node1",
        works=PING_OUT,
    ),
    "router that has lost only its uplink": Case(
        "lsp-del outside-r1 -- lrp-del r1-outside",
        "why vm1 1.1.1.1",
        "no port to a physical network",
        "MAC=02:00:00:00:03:01 IP/LENGTH=172.16.0.1/24 HOST=node1",
        works=PING_OUT,
    ),
    "disabled router port": Case("lrp-set-enabled r1-db disabled", "why vm1 vm2", "is disabled", works=PING),
    "uplink without a switch port": Case(
        "lsp-del outside-r1", "why vm1 internet", fill="SWITCH=outside", works=PING_OUT
    ),
    "route in an unused table": Case(
        "lr-route-del r1 -- --route-table=blue lr-route-add r1 0.0.0.0/0 172.16.0.254",
        "why vm1 1.1.1.1",
        "no port uses",
        works=PING_OUT,
    ),
    "BFD without a session back": Case("", "why vm1 10.5.0.1", "does not answer", setup=BFD_PEER),
    "BFD with another address": Case(
        f"set BFD {only('BFD', 'logical_port=r2-out')} dst_ip=172.16.0.9",
        "why vm1 10.5.0.1",
        "is with",
        setup=f"{BFD_PEER}\n{BFD_BACK}",
    ),
    "BFD route back to another next hop": Case(
        f"set Logical_Router_Static_Route {only('Logical_Router_Static_Route', 'nexthop=172.16.0.1')} "
        f"nexthop=172.16.0.9",
        "why vm1 10.5.0.1",
        "no session back",
        setup=f"{BFD_PEER}\n{BFD_BACK}",
    ),
    "address of an unbound port": Case(
        "lsp-set-port-security vm3 '02:00:00:00:01:03 10.0.1.3 10.0.1.9'",
        "why vm2 10.0.1.9",
        "virtual port",
        setup=f"{SPARE}\n{FURTHER_ADDRESS}",
        then=ANNOUNCEMENT,
        works=PING_FURTHER,
    ),
    "VM with the address of an unbound port": Case(
        "",
        "why vm2 vm3@10.0.1.9",
        "virtual port",
        setup=f"{SPARE}\n{FURTHER_ADDRESS}",
        then=ANNOUNCEMENT,
        works=PING_FURTHER,
    ),
    "metadata behind an ACL": Case(
        "acl-add web from-lport 9 tcp drop",
        "why vm3 metadata",
        "drops",
        setup=f"{DHCP}\nset DHCP_Options {only('DHCP_Options')} options:router=10.0.1.1 "
        f"'options:classless_static_route=\"{{169.254.169.254/32,10.0.1.99}}\"'\nlsp-add web meta "
        f"-- lsp-set-type meta localport -- lsp-set-addresses meta '02:00:00:00:01:99 10.0.1.99'",
    ),
    "stale MAC binding": Case(KNOWN_ROUTER, f"{DESCRIBED} vm1 1.1.1.1", "stale MAC binding", works=PING_OUT),
    "DHCP without a router": Case(
        "",
        "why vm3 dns",
        "no router",
        setup=f"{DHCP}\nset DHCP_Options {only('DHCP_Options')} options:dns_server=10.0.2.2",
    ),
    "no DHCP options": Case("", "why vm1 dhcp", "no DHCPv4 options", setup=DHCP),
    "DHCP options that no port uses": Case(
        "lsp-set-dhcpv4-options vm3",
        "why vm3 dhcp",
        "no port uses",
        setup=f"{DHCP}\nlsp-add-localnet-port web web-ln physnet1 -- set Logical_Switch_Port web-ln tag_request=7",
    ),
    "external port on an unknown host": Case(
        "ha-chassis-group-remove-chassis metal node1 -- ha-chassis-group-add-chassis metal node7 1",
        "why bm vm1",
        "is assigned to node7",
        "HOST=node1",
        f"{METAL}\n{EXTERNAL} ha_chassis_group={only('HA_Chassis_Group', 'name=metal')}",
    ),
    "external port on a paused host": Case(
        f"{METAL}\nnode1# ovn-appctl -t ovn-controller debug/pause\n"
        f"{EXTERNAL} ha_chassis_group={only('HA_Chassis_Group', 'name=metal')}",
        "why bm vm1",
        "has not claimed it",
        then="node1# ovn-appctl -t ovn-controller debug/resume",
    ),
    "unplugged port that requests an unknown host": Case(
        "node2# ovs-vsctl remove Interface vm3 external_ids iface-id\nlsp-set-options vm3 requested-chassis=node7",
        "why vm1 vm3",
        "which does not exist",
        then="node2# ovs-vsctl set Interface vm3 external_ids:iface-id=vm3",
    ),
    "interface that its host cannot use": Case(
        "node2# ovs-vsctl remove Interface vm3 external_ids iface-id\nlsp-set-options vm3 iface-id-ver=2\n"
        "node2# ovs-vsctl set Interface vm3 external_ids:iface-id=vm3",
        "why vm1 vm3",
        "although it has an interface on node2",
        "DEVICE=vm3",
    ),
    "ACL against DHCP": Case("acl-add web from-lport 9 udp drop", "why vm3 dhcp", "drops", setup=DHCP),
    "ACL against DNS": Case(
        "acl-add web from-lport 9 udp.dst==53 drop",
        "why vm3 dns",
        setup=f"{DHCP}\nset DHCP_Options {only('DHCP_Options')} options:dns_server=10.0.2.2",
    ),
    "no DNS server": Case("", "why vm3 dns", "no DNS server", "IP=10.0.2.2", DHCP),
    "misspelled gateway chassis": Case(
        f"set Gateway_Chassis {only('Gateway_Chassis')} chassis_name=nod1",
        "why vm1 1.1.1.1",
        "assigned to nod1",
        works=PING_OUT,
    ),
    "route of another router": Case(
        f"set Logical_Router r1 static_routes={only('Logical_Router_Static_Route', 'output_port=r2-far')}",
        "why vm1 1.1.1.1",
        "output_port",
        setup=f"{OTHER_SWITCH} r2-far",
        works=PING_OUT,
    ),
    "bridge of one segment": Case(
        f"node1# {SET}ovn-bridge-mappings=physnet1:br-ex,rack1:br-e",
        f"{DESCRIBED} vm1 1.1.1.1",
        "rack1:br-ex",
        setup="lsp-set-options outside-physical network_name=rack1\n"
        + """node1# echo '{"segment": [{"networks": ["physnet1", "rack1"]}]}' >outside.json""",
        works=PING_OUT,
    ),
    "ACL before the internet": Case(
        "acl-add web to-lport 9 'ip4.dst == 10.0.1.3 && tcp' drop",
        "why internet vm3 tcp/80",
        "CIDR",
        "'CIDR={1.0.0.0/8,8.0.0.0/8,192.0.0.0/2}'",
        "lr-nat-add r1 dnat_and_snat 172.16.0.2 10.0.1.3",
    ),
    "address only in port security": Case(
        f"lsp-set-addresses vm3 '{MAC} 10.0.1.30'",
        f"{DESCRIBED} vm1 10.0.1.3",
        "only the port_security",
        setup="lsp-set-port-security vm3 '02:00:00:00:01:03 10.0.1.3'\n"
        + """node1# echo '{"guest": [{"port": "vm3", "complete": true}]}' >outside.json""",
    ),
    "further address that port security does not answer for": Case(
        "lsp-set-port-security vm3 '02:00:00:00:01:03 10.0.1.3'",
        "why vm2 vm3@10.0.1.9",
        "answer for",
        setup=FURTHER_ADDRESS,
        works=PING_FURTHER,
    ),
    "deleted route, from the log": Case("lr-route-del r1", "why --history vm1 1.1.1.1", "pyovn undo", works=PING_OUT),
    "policy in the way": Case(
        "lr-policy-add r1 5 'ip4.dst == 10.0.2.2' reroute 172.16.0.254", "why --preview vm1 vm2", works=PING
    ),
    "one dead next hop of a policy": Case(
        f"add Logical_Router_Policy {only('Logical_Router_Policy')} nexthops 10.0.2.99",
        "why vm1 vm2",
        "no port has the address 10.0.2.99, to which",
        setup="lr-policy-add r1 5 'ip4.dst == 10.0.2.2' reroute 10.0.2.2",
        works=PING,
    ),
    "load balancer in the way": Case(
        "lb-add lb1 10.0.2.2 10.0.1.3 -- ls-lb-add web lb1", "why --preview vm1 vm2", "load_balancer"
    ),
    "stopped controller of a VM's host": Case(
        "node2# ovn-ctl stop_controller", "why vm1 vm2", "start_controller", on="node2", works=PING
    ),
    "stopped controller of the gateway": Case(
        "node2# ovn-ctl stop_controller",
        "why vm1 1.1.1.1",
        "start_controller",
        setup="lrp-set-gateway-chassis r1-outside node2 -- lrp-del-gateway-chassis r1-outside node1",
        works=PING_OUT,
    ),
    "unknown host in a chassis group": Case(
        f"ha-chassis-group-add g -- ha-chassis-group-add-chassis g gw7 1\n"
        f"clear Logical_Router_Port r1-outside gateway_chassis "
        f"-- {ROUTER_PORT} r1-outside ha_chassis_group={only('HA_Chassis_Group')}",
        "why vm1 1.1.1.1",
        "gw7",
        "HOST=node1 CHASSIS=node1",
        on="node1",
        works=PING_OUT,
    ),
    "segments that the gateway does not map": Case(
        f"node1# {SET}ovn-bridge-mappings=other:br-o",
        "why vm1 1.1.1.1",
        "any of the physical networks",
        "NETWORK=physnet1 BRIDGE=br-ex",
        "lsp-add-localnet-port outside rack2 rack2\n"
        "node1# ovs-vsctl add-br br-o && ip address add 10.99.0.1/24 dev br-o",
        works=PING_OUT,
    ),
    "network in the way": Case(
        """add Logical_Router_Port r1-db networks '"1.1.1.9/24"'""",
        "why --preview vm1 1.1.1.1",
        "networks",
        works=PING_OUT,
    ),
}
CASES = {mistake.name: _case_of(mistake) for mistake in ALL_MISTAKES if mistake.remedy} | _FURTHER
