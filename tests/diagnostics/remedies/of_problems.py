"""The cases for the fixes of `pyovn problems`: those of ovn-northd's checks, and those that hosts report."""

from __future__ import annotations

from tests.diagnostics.remedies.trial import Case

SET = "ovs-vsctl set Open_vSwitch . external_ids:"
PORT = "set Logical_Switch_Port"
ROUTER_PORT = "set Logical_Router_Port"
MAC = "02:00:00:00:09:09"
SPARE = f"lsp-add web spare -- lsp-set-addresses spare '{MAC} 10.0.1.9'"
SECOND_ROUTER = "lr-add r2 -- lrp-add r2 r2-a 02:00:00:00:07:02 10.7.0.2/30"
LINK = "lrp-add r1 r1-a 02:00:00:00:07:01 10.7.0.1/30"
NEIGHBOR_ROUTER = (
    "lr-add r2 -- ls-add far -- lsp-add-localnet-port far far-ln physnet1 -- lrp-add r2 r2-far 02:00:00:00:09:01 "
    "172.16.0.2/24 172.17.0.2/24 -- lsp-add-router-port far far-r2 r2-far -- lrp-set-gateway-chassis r2-far node2"
)
FLOATING_IP = "lr-nat-add r1 dnat_and_snat 172.16.0.5 10.0.2.2 vm2 02:00:00:00:05:05"
BALANCER = "lb-add lb1 10.0.9.9:80 10.0.2.2:80 -- ls-lb-add web lb1"
DHCP = (
    "-- --id=@d create DHCP_Options cidr=10.0.1.0/24 options:lease_time=3600 options:server_id=10.0.1.1 "
    """'options:server_mac="02:00:00:00:01:01"' -- set Logical_Switch_Port vm3 dhcpv4_options=@d"""
)
DNS_ROW = "-- --id=@n create DNS records:{} -- add Logical_Switch web dns_records @n"
IPV6 = (
    f"""{ROUTER_PORT} r1-web 'networks=10.0.1.1/24,"fd01::1/64"' """
    f"""-- {ROUTER_PORT} r1-db 'networks=10.0.2.1/24,"fd02::1/64"'"""
)
EVPN = (
    "ls-add evpn -- set Logical_Switch evpn other_config:dynamic-routing-vni=10 "
    "other_config:dynamic-routing-bridge-ifname=br10 other_config:dynamic-routing-vxlan-ifname=vx10 "
    "other_config:dynamic-routing-advertise-ifname=lo10"
)
FUNCTION = "ls-add nfs -- lsp-add nfs nf-in -- lsp-add nfs nf-out -- nf-add nf1 1 nf-in nf-out"
GROUP = f"{FUNCTION}\nnfg-add g1 1 inline nf1"
TWO_GATEWAYS = "lrp-set-gateway-chassis r1-outside node1 9 -- lrp-set-gateway-chassis r1-outside node2 1"
WATCHED_UPLINK = f"{TWO_GATEWAYS}\nnode1# sleep 5"


PROBES = "set NB_Global . options:svc_monitor_ip=169.254.0.1 options:svc_monitor_ip_dst=169.254.0.2"
_ROUTING = "options:dynamic-routing=true options:dynamic-routing-redistribute=connected options:dynamic-routing-vrf-id="


def only(table: str, condition: str = "") -> str:
    """The UUID of a row, for the shell."""
    return f"$(ovn-nbctl --bare --columns=_uuid find {table} {condition})"


METAL = "ha-chassis-group-add metal -- ha-chassis-group-add-chassis metal node1 1"
EXTERNAL = f"lsp-add outside bm -- lsp-set-addresses bm '{MAC} 172.16.0.9' -- {PORT} bm type=external"


def child(table: str, columns: str, parent: str) -> str:
    """The commands that create a row, and add it to a column of its parent."""
    return f"-- --id=@new create {table} {columns} -- add {parent} @new"


def _policy(columns: str) -> str:
    return child("Logical_Router_Policy", f"priority=5 match=udp {columns}", "Logical_Router r1 policies")


def _route(columns: str) -> str:
    return child("Logical_Router_Static_Route", columns, "Logical_Router r1 static_routes")


def _case(cause: str, says: str, fill: str = "", setup: str = "", **fields: str) -> Case:
    return Case(cause, "problems", says, fill, setup, **fields)


_HEALTH_CHECK = child(
    "Network_Function_Health_Check", "name=hc", f"Network_Function {only('Network_Function', 'name=nf1')} health_check"
)
_SWITCH_PORTS = {
    "invalid address": _case(
        "add Logical_Switch_Port spare addresses junk", 'is not "MAC', "'MAC IP=02:00:00:00:09:0a 10.0.1.10'", SPARE
    ),
    "invalid port security": _case(
        "add Logical_Switch_Port spare port_security junk",
        'port_security "junk',
        "'MAC IP=02:00:00:00:09:0a'",
        f"{SPARE} -- lsp-set-port-security spare {MAC}",
    ),
    "own address forbidden": _case("lsp-set-port-security vm3 '02:00:00:00:01:03 10.0.1.33'", "own address"),
    "port in two switches": _case(
        f"add Logical_Switch db ports {only('Logical_Switch_Port', 'name=vm3')}", "is in the switches"
    ),
    "port without a home": _case(
        f"add Logical_Switch b ports {only('Logical_Switch_Port', 'name=p')}",
        "is in the switches",
        "SWITCH=b",
        "ls-add a -- ls-add b -- lsp-add a p",
    ),
    "missing parent": _case("lsp-add web sub gone 7", "names no port", "PORT=vm1"),
    "localnet port without a network": _case(
        "clear Logical_Switch_Port outside-physical options", "needs options:network_name", "NETWORK=physnet1"
    ),
    "localnet port without unknown": _case("lsp-set-addresses outside-physical", "without unknown"),
    "unknown type": _case(f"{PORT} vm3 type=junk", "is not known"),
    "missing type": _case(f"{PORT} outside-physical 'type=\"\"'", "outside-physical"),
    "incomplete virtual port": _case(
        "lsp-set-type spare virtual", "a virtual port needs", "IP=10.0.1.9 PORT=vm1", SPARE
    ),
    "forbidden virtual address": _case(
        f"{PORT} spare type=virtual options:virtual-ip=10.0.1.9 options:virtual-parents=vm3",
        "is unusable",
        setup=f"{SPARE} -- lsp-set-port-security vm3 '02:00:00:00:01:03 10.0.1.3'",
    ),
    "switch link without a peer": _case(
        "lsp-set-type a-b switch",
        "of type switch",
        "PORT=b-a",
        "ls-add a -- ls-add b -- lsp-add a a-b -- lsp-add b b-a",
        then="lsp-set-type b-a switch",
    ),
    "loop of switches": _case(
        f"lsp-add a a2 -- lsp-add b b2 -- {PORT} a2 type=switch peer=b2 -- {PORT} b2 type=switch peer=a2",
        "packets loop",
        setup=f"ls-add a -- ls-add b -- lsp-add a a1 -- lsp-add b b1 -- {PORT} a1 type=switch peer=b1 "
        f"-- {PORT} b1 type=switch peer=a1",
        then="--if-exists lsp-del b1 -- --if-exists lsp-del a1",
    ),
    "invalid ARP proxy": _case(f"{PORT} web-r1 options:arp_proxy=junk", "arp_proxy", "IP=10.0.1.99"),
    "missing child port": _case(
        "fwd-group-add g web 10.0.1.50 02:00:00:00:01:50 vm1 spare\nlsp-del spare", "child_port", "SWITCH=web", SPARE
    ),
    "duplicate address": _case(
        f"add Logical_Switch_Port vm4 addresses '\"{MAC} 10.0.1.3\"'",
        "both have",
        setup="lsp-add web vm4 -- lsp-set-addresses vm4 unknown",
    ),
    "disabled port": _case("lsp-set-enabled vm3 disabled", "is disabled"),
    "no subnet for a dynamic address": _case(
        "lsp-set-addresses spare dynamic", "no dynamic address", "SUBNET=10.0.1.0/24", "lsp-add web spare"
    ),
    "full subnet": _case(
        "lsp-add a p -- lsp-set-addresses p dynamic -- lsp-add a q -- lsp-set-addresses q dynamic",
        "is free",
        "LARGER_SUBNET=10.8.0.0/24",
        "ls-add a -- set Logical_Switch a other_config:subnet=10.8.0.0/30",
        drops="10.8.0.0/30",
    ),
    "wish for a taken address": _case(
        "lsp-add a q -- lsp-set-addresses q 'dynamic 10.8.0.5'",
        "another port has",
        setup="ls-add a -- set Logical_Switch a other_config:subnet=10.8.0.0/24 -- lsp-add a p "
        "-- lsp-set-addresses p 'dynamic 10.8.0.5'",
    ),
    "address outside the subnet": _case(
        f"lsp-set-addresses spare '{MAC} 10.0.7.9' unknown",
        "is outside the networks",
        "IP=10.0.1.9",
        "lsp-add web spare -- lsp-set-addresses spare unknown",
    ),
    "taken tunnel key": _case(
        "set Logical_Switch db other_config:requested-tnl-key=77",
        "is taken",
        "KEY=78",
        "set Logical_Switch web other_config:requested-tnl-key=77",
    ),
    "tag without a request": _case(
        f"{PORT} far-ln tag=7", "tag_request", setup="ls-add far -- lsp-add-localnet-port far far-ln physnet1"
    ),
    "misspelled router port": _case(f"{PORT} db-r1 options:router-port=r1-bd", "no router port r1-bd"),
    "deleted router port": _case(
        "lrp-del r1-db", "no router port r1-db", "ROUTER=r1 MAC=02:00:00:00:02:01 IP/LENGTH=10.0.2.1/24"
    ),
    "unknown requested host": _case(
        f"{PORT} vm3 options:requested-chassis=node2,nod1",
        "options:requested-chassis:",
        "CHASSIS=node1",
        f"{PORT} vm3 options:requested-chassis=node2",
    ),
    "remote port without a chassis": _case(
        f"{PORT} spare type=remote options:requested-chassis=far", "no remote chassis", "IP=192.168.0.9", SPARE
    ),
    "misspelled network": _case(f"{PORT} outside-physical options:network_name=phsynet1", "did you mean physnet1"),
    "unmapped network": _case(
        "ls-add far -- lsp-add-localnet-port far far-ln storage",
        "no host maps",
        "BRIDGE=br-st",
        "node2# ovs-vsctl add-br br-st",
        on="node2",
    ),
    "port without an interface": _case(
        "node2# ovs-vsctl remove Interface vm3 external_ids iface-id\nlsp-add web spare",
        "spare: the port is not bound",
        "DEVICE=vm3",
        on="node2",
    ),
    "unfinished migration": _case(
        "lsp-set-options vm3 requested-chassis=node1,node2 activation-strategy=rarp", "unfinished migration"
    ),
    "external port without a group": _case(
        EXTERNAL, "without an HA chassis group", f"'GROUP={only('HA_Chassis_Group', 'name=metal')}'", METAL
    ),
    "external port with an empty group": _case(
        "ha-chassis-group-remove-chassis metal node1",
        "has no member",
        "HOST=node1",
        f"{METAL}\n{EXTERNAL} ha_chassis_group={only('HA_Chassis_Group', 'name=metal')}",
    ),
}
_SWITCHES = {
    "invalid subnet": _case(
        "set Logical_Switch web other_config:subnet=junk", "not a valid network", "NETWORK=10.0.1.0/24"
    ),
    "invalid value": _case("set Logical_Switch web other_config:mcast_snoop=maybe", "mcast_snoop", "VALUE=false"),
    "misspelled key": _case("set Logical_Switch web other_config:mcast_snop=false", "mcast_snop", "VALUE=false"),
    "invalid VIP": _case(
        """set Load_Balancer lb1 'vips={"10.0.9.9:80"="10.0.2.2"}'""",
        "is not IP[:PORT]",
        "VIP=10.0.9.9:80 BACKENDS=10.0.2.2:80",
        BALANCER,
        works="node1# ip netns exec vm1 curl http://10.0.9.9:80/",
    ),
    "mapping to no port": _case(
        """set Load_Balancer lb1 'ip_port_mappings:"10.0.2.2"="gone:10.0.2.99"'""",
        "there is no port",
        "PORT:IP=vm2:10.0.2.99",
        f"{BALANCER}\n"
        + child("Load_Balancer_Health_Check", "'vip=\"10.0.9.9:80\"'", "Load_Balancer lb1 health_check"),
    ),
    "health check without a mapping": _case(
        child("Load_Balancer_Health_Check", "'vip=\"10.0.9.9:80\"'", "Load_Balancer lb1 health_check"),
        "ip_port_mappings",
        "IP=10.0.2.99 PORT=vm2",
        BALANCER,
    ),
    "health check of SCTP": _case(
        child("Load_Balancer_Health_Check", "'vip=\"10.0.9.9:80\"'", "Load_Balancer lb1 health_check"),
        "cannot probe SCTP",
        setup="lb-add lb1 10.0.9.9:80 10.0.2.2:80 sctp -- ls-lb-add web lb1",
    ),
    "health check of no VIP": _case(
        child("Load_Balancer_Health_Check", "'vip=\"10.0.9.9:81\"'", "Load_Balancer lb1 health_check"),
        "none of its vips",
        setup=f"""{BALANCER} -- set Load_Balancer lb1 'ip_port_mappings:"10.0.2.2"="vm2:10.0.2.99"'""",
    ),
    "invalid backend": _case(
        """set Load_Balancer lb1 'vips={"10.0.9.9:80"="10.0.2.2:80,10.0.1.300:80"}'""",
        "is not an IPv4 address with a port",
        "BACKEND=10.0.2.2:80",
        BALANCER,
        works="node1# ip netns exec vm1 curl http://10.0.9.9:80/",
    ),
    "invalid address in a list": _case(
        "set Logical_Router r1 options:ic-route-filter-adv=10.0.1.0/24,10.0.2.0/33",
        "is not IP or IP/LENGTH",
        "ADDRESS=10.0.2.0/24",
    ),
    "unattached load balancer": _case("lb-add lb1 10.0.9.9:80 10.0.2.2:80", "is not attached", "SWITCH=web"),
    "switch without the load balancer": _case(
        "lr-lb-add r1 lb1",
        "but not to",
        setup=f"{BALANCER} -- ls-add a -- ls-lb-add a lb1 -- lsp-add a p -- {LINK} -- lsp-add-router-port a a-r1 r1-a",
    ),
    "load balancer on a routed VLAN": _case(
        "ls-lb-add db lb1",
        "drops routed TCP",
        "LOAD_BALANCER=lb1",
        f"{BALANCER} -- lsp-add-localnet-port db db-ln physnet1 -- {PORT} db-ln tag_request=7 "
        f"-- acl-add db to-lport 1 ip allow-related",
    ),
    "large DSCP": _case(
        child("QoS", "priority=1 direction=from-lport match=ip action:dscp=99", "Logical_Switch web qos_rules"),
        "Bad 'dscp'",
        "DSCP=10",
    ),
    "missing meter of an ACL": _case("--log --meter=m acl-add web to-lport 5 udp allow", "does not exist", "RATE=10"),
    "shadowed ACL": _case(
        "acl-add web to-lport 5 udp.dst==53 allow", "shadowed", setup="acl-add web to-lport 9 udp drop"
    ),
    "match that does not parse": _case("acl-add web to-lport 5 'udp.dts == 53' allow", "does not parse", "MATCH=udp"),
    "missing address set": _case("acl-add web to-lport 5 'ip4.src == $gone' drop", "names $gone"),
    "missing port group": _case("acl-add web to-lport 5 'outport == @gone' drop", "names @gone"),
    "missing port in a match": _case(
        """acl-add web to-lport 5 'outport == "gone" && udp' drop""", "names the port", "MATCH=udp"
    ),
    "outport in a from-lport ACL": _case(
        """acl-add web from-lport 5 'outport == "vm3" && udp' drop""", "compares outport"
    ),
    "senders by a port group": _case(
        "acl-add web to-lport 9 'inport == @apps && udp' drop", "@apps", setup="pg-add apps vm1"
    ),
    "senders by a port group with a router's port": _case(
        "acl-add web to-lport 9 'inport == @apps && outport == @apps' allow-related "
        "-- acl-add web to-lport 8 'outport == \"vm1\"' drop",
        "@apps",
        setup="pg-add apps vm1 vm3 web-r1",
    ),
    "port group without ports": _case(
        "acl-add apps to-lport 5 'outport == @apps && udp' drop", "no ports", "PORT=vm1", "pg-add apps"
    ),
    "unknown DHCP option": _case(
        f"set DHCP_Options {only('DHCP_Options')} options:ruoter=10.0.1.1", "not a DHCP option", setup=DHCP
    ),
    "misspelled DHCP option": _case(
        f"set DHCP_Options {only('DHCP_Options')} options:dns_sever=8.8.8.8", "options:dns_server=8.8.8.8", setup=DHCP
    ),
    "invalid DHCP option": _case(
        f"set DHCP_Options {only('DHCP_Options')} options:router=junk", "cannot be sent", "VALUE=10.0.1.1", DHCP
    ),
    "renumbered: DHCP router": _case(
        f"set DHCP_Options {only('DHCP_Options')} options:router=10.7.0.1", "outside the subnet", setup=DHCP
    ),
    "renumbered: floating IP": _case(
        "lr-nat-add r1 dnat_and_snat 172.16.0.5 10.7.0.2", "neither a subnet nor a route", "IP=10.0.2.2"
    ),
    "renumbered: DNS record": _case(DNS_ROW.format("vm3=10.7.0.3"), "but the port vm3 has"),
    "renumbered: two DNS rows": _case(
        DNS_ROW.format("wiki=10.7.0.3"), "VMs get both", setup=DNS_ROW.format("wiki=10.0.1.3"), drops="10.0.1.3"
    ),
    "missing DHCP option": _case(
        f"remove DHCP_Options {only('DHCP_Options')} options server_mac",
        "lacks server_mac",
        "SERVER_MAC=02:00:00:00:01:01",
        DHCP,
    ),
    "DHCP without an address": _case(
        f"lsp-set-dhcpv4-options spare {only('DHCP_Options')}",
        "has no address",
        "IP=10.0.1.9",
        f"{DHCP}\nlsp-add web spare -- lsp-set-addresses spare {MAC}",
    ),
    "unused DHCP options": _case("clear Logical_Switch_Port vm3 dhcpv4_options", "no port uses", "PORT=vm3", DHCP),
    "relay to no port": _case(
        "set Logical_Switch web other_config:dhcp_relay_port=gone", "is not a port", "PORT=web-r1"
    ),
    "invalid VNI": _case(
        "set Logical_Switch evpn other_config:dynamic-routing-vni=junk", "is not a VNI", "VNI=10", EVPN
    ),
    "VPN without a bridge": _case(
        "remove Logical_Switch evpn other_config dynamic-routing-bridge-ifname", "Missing dynamic", "DEVICE=br10", EVPN
    ),
    "group without functions": _case("nfg-add g1 1 inline", "has no network_function", "FUNCTION=nf1", FUNCTION),
    "function for a dropping ACL": _case(
        f"acl-add nfs from-lport 9 udp drop\nset ACL {only('ACL', 'priority=9')} "
        f"network_function_group={only('Network_Function_Group')}",
        "does not support",
        setup=GROUP,
    ),
    "function without child ports": _case(
        "acl-add db from-lport 9 udp allow-related g1",
        "ports not found",
        "INPORT=db-in OUTPORT=db-out IN_TAG=7 OUT_TAG=8",
        GROUP,
    ),
    "function without addresses for probes": _case(
        _HEALTH_CHECK,
        "are not two addresses",
        "SOURCE_IP=169.254.0.1 DESTINATION_IP=169.254.0.2",
        GROUP,
    ),
    "group without a healthy function": _case(
        _HEALTH_CHECK,
        "no healthy network_function",
        "FUNCTION=nf2",
        f"{GROUP}\n{PROBES} -- lsp-add nfs in2 -- lsp-add nfs out2 -- nf-add nf2 2 in2 out2",
    ),
    "function with a port on no switch": _case(
        f"remove Logical_Switch nfs ports {only('Logical_Switch_Port', 'name=nf-in')}",
        "is on no switch",
        "SWITCH=nfs",
        f"{GROUP}\n{PROBES} {_HEALTH_CHECK}",
    ),
    "function without conntrack": _case("acl-add nfs from-lport 9 udp allow g1", "tracks no connections", setup=GROUP),
}
_ROUTERS = {
    "deprecated next hop": _case(_policy("action=reroute nexthop=10.0.2.2"), "deprecated column"),
    "output port of an ECMP policy": _case(
        _policy(f"action=reroute nexthops=10.0.2.2,10.0.1.2 output_port={only('Logical_Router_Port', 'name=r1-db')}"),
        "non-ECMP",
    ),
    "reroute without a next hop": _case(_policy("action=reroute"), "leads to a next hop", "NEXTHOP=10.0.2.2"),
    "reroute to a far next hop": _case(
        _policy("action=reroute nexthops=10.9.9.9"), "leads to a next hop", "NEXTHOP=10.0.2.2"
    ),
    "reroute to an ambiguous next hop": _case(
        _policy("action=reroute 'nexthops=\"fe80::9\"'"),
        "output_port",
        "PORT=r1-web",
        IPV6,
    ),
    "jump without a target": _case(
        _policy("action=jump"), "empty target", "CHAIN=c", "--chain=c lr-policy-add r1 1 udp allow"
    ),
    "jump to no chain": _case(_policy("action=jump jump_chain=c"), "non-existent chain", "PRIORITY=1 MATCH=udp"),
    "invalid prefix": _case(_route("ip_prefix=junk nexthop=10.0.2.2"), "bad 'ip_prefix'", "IP/LENGTH=fd09::/64"),
    "invalid next hop": _case(_route("ip_prefix=9.0.0.0/8 nexthop=junk"), "bad 'nexthop'", "IP=10.0.2.2"),
    "route without a next hop": _case(_route("ip_prefix=9.0.0.0/8"), "No path", "PORT=r1-db"),
    "route by a missing port": _case(
        _route("ip_prefix=9.0.0.0/8 nexthop=10.0.2.2 output_port=gone"), "9.0.0.0/8", "PORT=r1-db"
    ),
    "far next hop": _case("lr-route-add r1 fd09::/64 fd07::9", "No path", "NEXTHOP=fd02::9", IPV6),
    "ambiguous next hop": _case("lr-route-add r1 fd09::/64 fe80::9", "output_port", "PORT=r1-web", IPV6),
    "discard among ECMP routes": _case(
        _route("ip_prefix=9.0.0.0/8 nexthop=discard"), "whole group", setup="lr-route-add r1 9.0.0.0/8 10.0.2.2"
    ),
    "BFD on no port": _case("create BFD logical_port=gone dst_ip=172.16.0.254", "does not run", "PORT=r1-outside"),
    "BFD without a gateway": _case(
        "create BFD logical_port=r2-a dst_ip=10.7.0.1",
        "BFD",
        "HOST=node1 CHASSIS=node1",
        f"{SECOND_ROUTER} -- ls-add a -- lsp-add-router-port a a-r2 r2-a",
    ),
    "static MAC binding on no port": _case(
        f"create Static_MAC_Binding logical_port=gone ip=10.0.1.77 'mac=\"{MAC}\"'", "no effect", "PORT=r1-web"
    ),
    "relay without a server": _case(
        "-- --id=@r create DHCP_Relay name=relay servers=junk -- set Logical_Router_Port r1-web dhcp_relay=@r",
        "nothing is relayed",
        "IP=10.0.2.2",
    ),
    "relay from a foreign address": _case(
        f"{ROUTER_PORT} r1-web options:dhcpv4_primary_ip=10.9.9.9", "nothing is relayed", "IP=10.0.1.1"
    ),
    "unknown protocol of CoPP": _case(
        "create Copp name=c meters:junk=m meters:arp=m", "not a known protocol", setup="meter-add m drop 10 pktps"
    ),
    "missing meter of CoPP": _case("create Copp name=c meters:arp=m", "no limit applies", "RATE=10"),
    "invalid age of MAC bindings": _case(
        "set Logical_Router r1 options:mac_binding_age_threshold=junk", "do not expire", "SECONDS=300"
    ),
    "invalid address mode": _case(
        f"{ROUTER_PORT} r1-web ipv6_ra_configs:address_mode=junk", "Invalid address mode", "MODE=slaac", IPV6
    ),
    "peer beside a switch": _case(
        f"{ROUTER_PORT} r1-db peer=r2-a -- {ROUTER_PORT} r2-a peer=r1-db",
        "Bad configuration",
        setup=SECOND_ROUTER,
        then="clear Logical_Router_Port r2-a peer",
    ),
    "missing peer beside a switch": _case(f"{ROUTER_PORT} r1-db peer=gone", "is not a router port"),
    "deleted peer": _case(
        f"{LINK} peer=r2-b", "is not a router port", f"ROUTER=r2 MAC={MAC} IP/LENGTH=10.7.0.2/30", "lr-add r2"
    ),
    "misspelled peer": _case(f"{LINK} peer=r2a", "is not a router port;", setup=f"{SECOND_ROUTER} peer=r1-a"),
    "peer that does not name the port": _case(f"{LINK} peer=r2-a", "names this port", setup=SECOND_ROUTER),
    "peer that is on a switch": _case(
        f"{ROUTER_PORT} r2-a peer=r1-db", "r2-a: peer", "PORT=r1-a", f"{SECOND_ROUTER} peer=r1-a -- {LINK} peer=r2-a"
    ),
    "redirect to no port": _case(
        f"{ROUTER_PORT} r2-a options:routing-protocol-redirect=gone options:routing-protocols=BGP",
        "nothing is redirected",
        "PORT=bgp",
        f"{SECOND_ROUTER} -- ls-add a -- lsp-add-router-port a a-r2 r2-a -- lsp-add a bgp "
        f"-- set Logical_Router r2 options:chassis=node1",
    ),
    "redirect of no protocol": _case(
        f"{ROUTER_PORT} r2-a options:routing-protocol-redirect=bgp",
        "no known protocols",
        setup=f"{SECOND_ROUTER} -- ls-add a -- lsp-add-router-port a a-r2 r2-a -- lsp-add a bgp "
        f"-- set Logical_Router r2 options:chassis=node1",
    ),
    "unknown kind of routes": _case(
        "set Logical_Router r1 'options:dynamic-routing-redistribute=\"static,conected\"'",
        "unknown dynamic",
        "KIND=connected",
        "set Logical_Router r1 options:dynamic-routing-redistribute=static",
    ),
    "invalid MAC address": _case(f"{ROUTER_PORT} r1-db mac=junk", "is not a MAC address", "MAC=02:00:00:00:02:01"),
    "invalid network": _case("add Logical_Router_Port r1-db networks junk", "is not IP/LENGTH", "IP/LENGTH=fd02::1/64"),
    "router port in two routers": _case(
        f"add Logical_Router r3 ports {only('Logical_Router_Port', 'name=r2-a')}",
        "routers; all but",
        "ROUTER=r3",
        f"{SECOND_ROUTER} -- lr-add r3",
    ),
    "router port with the name of a switch port": _case(
        f"{ROUTER_PORT} r2-a name=spare", "rename one", "NAME=r2-a", f"{SECOND_ROUTER} -- {SPARE}"
    ),
    "two switch ports for a router port": _case(
        "ls-add a -- lsp-add-router-port a a-r1 r1-db", "switch ports lead to it", "PORT=a-r1"
    ),
    "gateway port of a gateway router": _case("set Logical_Router r1 options:chassis=node1", "on one chassis"),
    "too many networks": _case(
        "add Logical_Router_Port r2-a networks 10.8.99.1/24",
        "distinguishes only",
        "IP/LENGTH=10.8.99.1/24",
        f"{SECOND_ROUTER} {' '.join(f'10.7.{n}.1/24' for n in range(1, 16))} "
        f"-- set Logical_Router r2 options:chassis=node1 options:lb_force_snat_ip=router_ip",
    ),
    "unconnected router port": _case(LINK, "nothing is connected", "SWITCH=a PORT=a-r1", "ls-add a"),
    "repeated network": _case(
        "add Logical_Router_Port r1-a networks 10.0.2.1/24", "only one of them", "PORT=r1-a IP/LENGTH=10.0.8.1/24", LINK
    ),
    "invalid NAT rule": _case(
        child("NAT", "type=snat external_ip=junk logical_ip=10.8.0.0/24", "Logical_Router r1 nat"),
        "it is ignored",
        "EXTERNAL_IP=172.16.0.7 LOGICAL_IP=10.8.0.0/24",
    ),
    "NAT without a gateway": _case(
        "lrp-del-gateway-chassis r1-outside node1",
        "no port of the router has a gateway chassis",
        "PORT=r1-outside CHASSIS=node1",
    ),
    "external MAC without a port": _case(
        f"clear NAT {only('NAT', 'external_ip=172.16.0.5')} logical_port", "only together", "PORT=vm2", FLOATING_IP
    ),
    "floating IP of another port": _case(
        f"set NAT {only('NAT', 'external_ip=172.16.0.5')} logical_port=vm3", "172.16.0.5", setup=FLOATING_IP
    ),
    "floating IP of a reserved address": _case(
        "lr-nat-add r1 dnat_and_snat 172.16.0.5 10.0.1.9 spare 02:00:00:00:05:05",
        "has no VM",
        setup=f"{SPARE} -- lsp-set-port-security vm3 '02:00:00:00:01:03 10.0.1.3 10.0.1.9'",
    ),
    "distributed floating IP on a centralized VLAN": _case(
        f"{ROUTER_PORT} r1-db options:reside-on-redirect-chassis=true",
        "works only for a VM",
        setup=f"{FLOATING_IP} -- lsp-add-localnet-port db db-ln physnet1 -- {PORT} db-ln tag_request=7",
        drops="02:00:00:00:05:05",
    ),
    "two routers with one MAC address": _case(
        f"{ROUTER_PORT} r2-far 'mac=\"02:00:00:00:03:01\"'", "both have the MAC", f"MAC={MAC}", NEIGHBOR_ROUTER
    ),
    "two routers with one address": _case(
        "remove Logical_Router_Port r2-far networks 172.16.0.2/24 "
        "-- add Logical_Router_Port r2-far networks 172.16.0.1/24",
        "both have",
        "IP/LENGTH=172.16.0.2/24",
        NEIGHBOR_ROUTER,
    ),
    "VM with the address of a router": _case(
        "lsp-set-addresses a4 '02:00:00:00:04:04 172.16.0.1' unknown",
        "lsp-set-addresses",
        "IP=172.16.0.4",
        "ls-add a -- lsp-add-localnet-port a a-ln physnet1 -- lsp-add a a4 "
        "-- lsp-set-addresses a4 unknown\nnode2# ovs-vsctl add-port br-int a4 "
        "-- set Interface a4 type=internal external_ids:iface-id=a4",
    ),
    "two floating IPs with one address": _case(
        "lr-nat-add r2 dnat_and_snat 172.16.0.5 10.9.0.2",
        "both have",
        "IP=172.16.0.6",
        f"{NEIGHBOR_ROUTER} -- {FLOATING_IP}",
    ),
    "two floating IPs with one MAC address": _case(
        "lr-nat-add r1 dnat_and_snat 172.16.0.6 10.0.1.2 vm1 02:00:00:00:05:05", "both have", f"MAC={MAC}", FLOATING_IP
    ),
    "unknown gateway chassis": _case(
        "lrp-set-gateway-chassis r1-outside nod2 0",
        "gateway_chassis:",
        "CHASSIS=node2",
        "lrp-set-gateway-chassis r1-outside node1 9",
    ),
    "unknown chassis of a router": _case(
        "set Logical_Router r2 options:chassis=nod2", "options:chassis:", "CHASSIS=node2", SECOND_ROUTER
    ),
    "unknown chassis in a group": _case(
        "ha-chassis-group-add g -- ha-chassis-group-add-chassis g nod2 1", "ha_chassis:", "CHASSIS=node2"
    ),
    "empty chassis group": _case(
        f"ha-chassis-group-add g\nclear Logical_Router_Port r1-outside gateway_chassis "
        f"-- {ROUTER_PORT} r1-outside ha_chassis_group={only('HA_Chassis_Group')}",
        "has no members",
        "HOST=node1",
    ),
    "route by a port of another router": _case(
        "lr-route-add r1 9.0.0.0/8 172.16.0.254 r2-far", "not a port of this router", setup=NEIGHBOR_ROUTER
    ),
}
_HOSTS = {
    "unknown tunnel type": _case(
        f"node2# {SET}ovn-encap-type=geneve,vxlan,gre",
        "Unknown tunnel type",
        setup=f"node2# {SET}ovn-encap-type=geneve,vxlan",
    ),
    "no common tunnel type": _case(f"node2# {SET}ovn-encap-type=vxlan", "node2: No common tunnel type", "TYPE=geneve"),
    "foreign default endpoint": _case(
        f"node2# {SET}ovn-encap-ip-default=9.9.9.9", "must be one of", "ADDRESS=192.168.0.2"
    ),
    "endpoint of another host": _case(
        f"node2# {SET}ovn-encap-ip=192.168.0.2,192.168.0.1", "already has encap ip", "ADDRESS=192.168.0.2"
    ),
    "endpoint with another type": _case(
        f"node2# {SET}ovn-encap-ip=192.168.0.1 external_ids:ovn-encap-type=vxlan",
        "Chassis node2: tunnel endpoint",
        "ADDRESS=192.168.0.2",
    ),
    "loopback endpoint": _case(f"node2# {SET}ovn-encap-ip=127.0.0.1", "loopback", "IP=192.168.0.2 ADDRESS=192.168.0.2"),
    "invalid setting": _case(f"node2# {SET}ovn-monitor-all=maybe", "ovn-monitor-all"),
    "invalid VXLAN port": _case(
        f"node2# {SET}ovn-evpn-vxlan-ports=4789,junk",
        "Invalid VXLAN port",
        "PORT=4790",
        f"node2# {SET}ovn-evpn-vxlan-ports=4789",
    ),
    "invalid VPN address": _case(
        f"node2# {SET}ovn-evpn-local-ip=192.168.0.2,junk",
        "neither IP nor",
        "ADDRESS=fd00::2",
        f"node2# {SET}ovn-evpn-local-ip=192.168.0.2",
    ),
    "invalid bridge mapping": _case(
        f"node2# {SET}ovn-bridge-mappings=physnet1:br-ex,junk",
        "Invalid ovn-bridge",
        "NETWORK=storage BRIDGE=br-st",
        "node2# ovs-vsctl add-br br-st",
    ),
    "missing bridge": _case(
        f"node2# {SET}ovn-bridge-mappings=physnet1:br-ex,storage:br-st", "Bridge 'br-st' not found"
    ),
    "missing bridge of a port": _case(
        "node1# ovs-vsctl del-br br-st",
        "node1: bridge not found for localnet",
        setup=f"node1# ovs-vsctl add-br br-st && {SET}ovn-bridge-mappings=physnet1:br-ex,storage:br-st\n{LINK} "
        f"-- ls-add a -- lsp-add-router-port a a-r1 r1-a -- lsp-add-localnet-port a a-ln storage",
    ),
    "missing mapping of a port": _case(
        f"node1# {SET}ovn-bridge-mappings=storage:br-st",
        "node1: bridge not found for localnet",
        "BRIDGE=br-ex",
        "node1# ovs-vsctl add-br br-st",
    ),
    "mapping that no host has": _case(
        "lsp-add-localnet-port db db-ln storage",
        "node2: bridge not found for localnet",
        "BRIDGE=br-st",
        "node2# ovs-vsctl add-br br-st",
    ),
    "port without a network name": _case(
        "clear Logical_Switch_Port outside-physical options", "has no network name", "NETWORK=physnet1"
    ),
    "wrong version of an interface": _case(f"{PORT} vm3 options:iface-id-ver=2", "Mismatch iface-id-ver"),
    "port requested elsewhere": _case(f"{PORT} vm3 options:requested-chassis=node1", "Not claiming"),
    "port on two hosts": _case(
        "node1# ovs-vsctl add-port br-int twin -- set Interface twin type=internal external_ids:iface-id=vm3",
        "at once",
        "CHASSIS=node2",
        then="node1# ovs-vsctl del-port twin",
    ),
    "BFD with flow-based tunnels": _case(
        f"node2# {SET}ovn-enable-flow-based-tunnels=true",
        "Flow-based",
        setup=TWO_GATEWAYS,
    ),
    "drained gateway": _case("node1# pyovn drain", "is drained, and has yielded", setup=TWO_GATEWAYS),
    "gateway without a carrier": _case(
        "node1# ip link set eth1 down",
        "has no carrier",
        setup=WATCHED_UPLINK,
        then="node1# ip link set eth1 up; sleep 35",
    ),
    "gateway whose uplink has just returned": _case(
        "node1# ip link set eth1 down; sleep 2; ip link set eth1 up",
        "has proved stable",
        setup=WATCHED_UPLINK,
        then="node1# sleep 35",
    ),
    "gateway without its bridge": _case(
        f"node1# {SET}ovn-bridge-mappings=physnet1:br-gone",
        "has no bridge",
        setup=WATCHED_UPLINK,
        then=f"node1# {SET}ovn-bridge-mappings=physnet1:br-ex; sleep 35",
    ),
    "gateways with different settings": _case(
        f"node2# {SET}ovn-uplink-failover=false", "unlike that of node1", setup=TWO_GATEWAYS
    ),
    "silent next hop": _case(
        f"node1# {SET}ovn-uplink-probe=physnet1:172.16.0.99",
        "does not answer",
        setup=TWO_GATEWAYS,
        then="node1# ovs-vsctl remove Open_vSwitch . external_ids ovn-uplink-probe",
    ),
    "IPsec without files": _case(
        "set NB_Global . ipsec=true",
        "node2: tunnels cannot be encrypted, though NB_Global has ipsec=true: Open_vSwitch.other_config has no",
        "CERTIFICATE=/cert.pem PRIVATE_KEY=/key.pem CA_CERT=/ca.pem",
    ),
    "two switches with one VNI": _case(
        "set Logical_Switch db other_config:dynamic-routing-vni=10",
        "has the same dynamic-routing-vni",
        "VNI=11",
        EVPN.replace("ls-add evpn -- ", "").replace("evpn", "web"),
    ),
    "VPN without a device": _case(
        "remove Logical_Switch db other_config dynamic-routing-bridge-ifname",
        "but no dynamic",
        "DEVICE=br10",
        EVPN.replace("ls-add evpn -- ", "").replace("evpn", "db"),
    ),
    "port on a host that is behind": _case(
        f"node2# ovn-appctl -t ovn-controller debug/pause\n--wait=sb {SPARE}",
        "not applied the latest",
        setup="node2# ovs-vsctl add-port br-int spare -- set Interface spare type=internal external_ids:iface-id=spare",
        then="node2# ovn-appctl -t ovn-controller debug/resume",
    ),
    "port that is not compiled": _case(
        f"node1# ovn-appctl -t ovn-northd pause\n{SPARE}",
        "is ovn-northd running",
        then="node1# ovn-appctl -t ovn-northd resume",
    ),
    "gateway that its host has not claimed": _case(
        "node2# ovn-appctl -t ovn-controller debug/pause\nlrp-del-gateway-chassis r1-outside node1 "
        "-- lrp-set-gateway-chassis r1-outside node2",
        "no host is the gateway",
        then="node2# ovn-appctl -t ovn-controller debug/resume",
    ),
    "half of a gateway": _case(
        "node1# ovn-appctl -t ovn-controller debug/pause && ovn-sbctl clear Port_Binding cr-db-r1 chassis",
        "has not claimed cr-db-r1",
        setup="lrp-del-gateway-chassis r1-outside node1 -- lrp-set-gateway-chassis r1-db node1",
        then="node1# ovn-appctl -t ovn-controller debug/resume",
    ),
    "no tunnel endpoint": _case(
        "node2# ovs-vsctl remove Open_vSwitch . external_ids ovn-encap-ip", "Need to specify", "ADDRESS=192.168.0.2"
    ),
    "two machines with one chassis name": _case(
        f"node1# ovn-ctl stop_controller && {SET}system-id=node2 && ovn-ctl start_controller",
        "another machine has tried",
        then=f"node1# {SET}system-id=node1",
    ),
    "two routers with one routing table": _case(
        "set Logical_Router r2 options:dynamic-routing-vrf-id=7",
        "Multiple datapaths",
        "ROUTER=r2 TABLE=8",
        f"{NEIGHBOR_ROUTER} -- lrp-set-gateway-chassis r2-far node1 100 "
        f"-- set Logical_Router r1 {_ROUTING}7 -- set Logical_Router r2 {_ROUTING}8",
    ),
    "pinned version": _case(
        f"node1# ovn-appctl -t ovn-northd pause && ovn-sbctl set SB_Global . "
        f"options:northd_internal_version=25.09.1-21.5.0-80.10\nnode2# {SET}ovn-match-northd-version=true",
        "mismatch with northd",
    ),
}
CASES = _SWITCH_PORTS | _SWITCHES | _ROUTERS | _HOSTS
