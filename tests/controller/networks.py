"""The networks on which pyovn's ovn-controller is compared with upstream's: northbound commands, and the ports to plug
in on each host.
"""

from __future__ import annotations

from typing import NamedTuple


class Network(NamedTuple):
    """A named test network, with the commands that create it."""

    name: str
    commands: str
    """The shell script that creates the network on the central node."""
    plugged: tuple[tuple[str, ...], ...]
    """A (host, logical port) tuple for each interface, followed by any further external_ids of the interface."""
    host_settings: tuple[str, ...] = ()
    """Arguments for `ovs-vsctl` on each host, run before any port is plugged in. `{n}` is replaced by the host's
    number.
    """
    devices: str = ""
    """A shell script that creates kernel devices. If it is set, all daemons run in a network namespace."""
    neighbors: tuple[str, ...] = ()
    """Commands that imitate a routing daemon. They are run one at a time, with a pause in between."""


PHYSICAL = ("add-br", "br-ex", "--", "set", "Open_vSwitch", ".", "external_ids:ovn-bridge-mappings=phys:br-ex")
"""The `ovs-vsctl` arguments that give a host a bridge to the physical network `phys`."""

ROUTED = Network(
    "routed",
    """
ovn-nbctl ls-add ls1 -- ls-add ls2 -- lr-add router1
ovn-nbctl lsp-add ls1 ls1-vm1 -- lsp-set-addresses ls1-vm1 02:ac:10:ff:00:10 -- lsp-set-port-security ls1-vm1 02:ac:10:ff:00:10
ovn-nbctl lsp-add ls1 ls1-vm2 -- lsp-set-addresses ls1-vm2 02:ac:10:ff:00:20 -- lsp-set-port-security ls1-vm2 02:ac:10:ff:00:20
ovn-nbctl lsp-add ls2 ls2-vm3 -- lsp-set-addresses ls2-vm3 02:ac:10:ff:10:10 -- lsp-set-port-security ls2-vm3 02:ac:10:ff:10:10
ovn-nbctl lsp-add ls2 ls2-vm4 -- lsp-set-addresses ls2-vm4 02:ac:10:ff:10:20 -- lsp-set-port-security ls2-vm4 02:ac:10:ff:10:20
ovn-nbctl lrp-add router1 router1-ls1 02:ac:10:ff:00:01 172.18.100.1/24
ovn-nbctl lsp-add ls1 ls1-router1 -- lsp-set-type ls1-router1 router -- lsp-set-addresses ls1-router1 02:ac:10:ff:00:01
ovn-nbctl lsp-set-options ls1-router1 router-port=router1-ls1
ovn-nbctl lrp-add router1 router1-ls2 02:ac:10:ff:10:01 172.18.200.1/24
ovn-nbctl lsp-add ls2 ls2-router1 -- lsp-set-type ls2-router1 router -- lsp-set-addresses ls2-router1 02:ac:10:ff:10:01
ovn-nbctl lsp-set-options ls2-router1 router-port=router1-ls2
""",  # noqa: E501
    (("hv1", "ls1-vm1"), ("hv1", "ls2-vm4"), ("hv2", "ls1-vm2"), ("hv2", "ls2-vm3")),
)

DHCP = Network(
    "dhcp",
    """
ovn-nbctl ls-add net0 -- set Logical_Switch net0 other_config:subnet=10.0.0.0/24 other_config:exclude_ips=10.0.0.1..10.0.0.10
ovn-nbctl dhcp-options-create 10.0.0.0/24
options=$(ovn-nbctl --bare --columns=_uuid find DHCP_Options cidr=10.0.0.0/24)
ovn-nbctl dhcp-options-set-options "$options" lease_time=3600 router=10.0.0.1 server_id=10.0.0.1 server_mac=c0:ff:ee:00:00:01
for i in 1 2 3; do
    ovn-nbctl lsp-add net0 port$i -- lsp-set-addresses port$i "c0:ff:ee:00:00:1$i dynamic" \\
        -- lsp-set-port-security port$i "c0:ff:ee:00:00:1$i" -- lsp-set-dhcpv4-options port$i "$options"
done
""",  # noqa: E501
    (("hv1", "port1"), ("hv2", "port2"), ("hv2", "port3")),
)

GATEWAY = Network(
    "gateway",
    """
router_port() {  # SWITCH PORT ROUTER_PORT
    ovn-nbctl lsp-add $1 $2 -- lsp-set-type $2 router -- lsp-set-addresses $2 router -- lsp-set-options $2 router-port=$3
}
ovn-nbctl ls-add pub -- ls-add in -- ls-add join -- lr-add r -- lr-add gw -- set Logical_Router gw options:chassis=hv2
ovn-nbctl lsp-add pub ln-pub -- lsp-set-type ln-pub localnet -- lsp-set-addresses ln-pub unknown -- lsp-set-options ln-pub network_name=phys
ovn-nbctl lrp-add r r-in 00:00:00:00:ff:02 192.168.7.1/24 -- lrp-add r r-join 00:00:00:00:01:02 100.64.0.2/24
ovn-nbctl lrp-add gw gw-join 00:00:00:00:01:01 100.64.0.1/24 -- lrp-add gw gw-pub 00:00:00:00:01:09 172.16.0.9/24
router_port in in-r r-in; router_port join join-r r-join; router_port join join-gw gw-join; router_port pub pub-gw gw-pub
ovn-nbctl lr-route-add r 0.0.0.0/0 100.64.0.1 -- lr-route-add gw 192.168.7.0/24 100.64.0.2
ovn-nbctl lr-nat-add gw snat 172.16.0.9 192.168.7.0/24 -- lr-nat-add gw dnat_and_snat 172.16.0.11 192.168.7.11
secure="00:00:00:00:07:01 192.168.7.11 192.168.8.0/24 fd00::11"
ovn-nbctl lsp-add in w1 -- lsp-set-addresses w1 "00:00:00:00:07:01 192.168.7.11 fd00::11" -- lsp-set-port-security w1 "$secure"
ovn-nbctl lsp-add in w2 -- lsp-set-addresses w2 "00:00:00:00:07:02 192.168.7.12" unknown
ovn-nbctl lsp-add in lp -- lsp-set-type lp localport -- lsp-set-addresses lp "00:00:00:00:07:77 192.168.7.2"
ovn-nbctl static-mac-binding-add gw-pub 172.16.0.99 00:00:00:00:00:99
ovn-nbctl --wait=sb sync
gw=$(ovn-sbctl --bare --columns=_uuid find Datapath_Binding external_ids:name=gw)
in=$(ovn-sbctl --bare --columns=tunnel_key find Datapath_Binding external_ids:name=in)
ovn-sbctl create MAC_Binding logical_port=gw-pub ip=172.16.0.50 'mac="00:00:00:00:00:50"' datapath=$gw
ovn-sbctl create MAC_Binding logical_port=gw-pub 'ip="fd00::50"' 'mac="00:00:00:00:00:51"' datapath=$gw
ovn-sbctl create FDB 'mac="00:00:00:00:77:77"' dp_key=$in port_key=2
""",  # noqa: E501
    (("hv1", "w1"), ("hv2", "w2"), ("hv1", "lp"), ("hv2", "lp")),
    PHYSICAL,
)

ROUTER_PORT = """
router_port() {  # SWITCH PORT ROUTER_PORT
    ovn-nbctl lsp-add $1 $2 -- lsp-set-type $2 router -- lsp-set-addresses $2 router -- lsp-set-options $2 router-port=$3
}
"""  # noqa: E501

BALANCED = Network(
    "balanced",
    f"""{ROUTER_PORT}
ovn-nbctl ls-add out -- ls-add ls1 -- ls-add ls2 -- ls-add join -- lr-add r -- lr-add gw -- set Logical_Router gw options:chassis=hv2
ovn-nbctl lsp-add out ln-out -- lsp-set-type ln-out localnet -- lsp-set-addresses ln-out unknown -- lsp-set-options ln-out network_name=phys
ovn-nbctl lrp-add r r-ls1 02:00:00:00:01:01 172.18.100.1/24 -- lrp-add r r-ls2 02:00:00:00:01:02 172.18.200.1/24
ovn-nbctl lrp-add r r-join 02:00:00:00:02:02 172.19.255.2/24 -- lrp-add gw gw-join 02:00:00:00:02:01 172.19.255.1/24
ovn-nbctl lrp-add gw gw-out 02:00:00:00:03:01 192.168.209.120/19
router_port ls1 ls1-r r-ls1; router_port ls2 ls2-r r-ls2; router_port join join-r r-join; router_port join join-gw gw-join
router_port out out-gw gw-out
ovn-nbctl lr-route-add r 0.0.0.0/0 172.19.255.1 -- lr-route-add gw 172.18.0.0/16 172.19.255.2
ovn-nbctl lr-nat-add gw snat 192.168.209.120 172.18.0.0/16
for i in 1 2; do for j in 1 2; do
    ovn-nbctl lsp-add ls$i vm$i$j -- lsp-set-addresses vm$i$j "02:00:00:00:1$i:1$j 172.18.${{i}}00.1$j fd00:$i::1$j"
done; done
ovn-nbctl lb-add outside 192.168.209.55 172.18.100.11,172.18.200.11 -- lr-lb-add gw outside
ovn-nbctl lb-add web 192.168.2.2:80 172.18.100.11:8000,172.18.100.12:8000 -- ls-lb-add ls1 web -- ls-lb-add ls2 web
ovn-nbctl lb-add all 192.168.2.3 172.18.100.11,172.18.200.12 -- ls-lb-add ls1 all -- lr-lb-add gw all
ovn-nbctl lb-add six '[fd00::2]:80' '[fd00:1::11]:8000,[fd00:2::11]:8000' udp -- ls-lb-add ls1 six
ovn-nbctl lb-add hashed 192.168.2.4:53 172.18.100.11:53,172.18.200.12:53 udp -- ls-lb-add ls2 hashed
ovn-nbctl set Load_Balancer hashed selection_fields=ip_src,ip_dst options:hairpin_snat_ip='"192.168.2.99"'
ovn-nbctl lb-add sticky 192.168.2.5:80 172.18.100.11:80,172.18.200.12:80 -- ls-lb-add ls2 sticky
ovn-nbctl set Load_Balancer sticky options:affinity_timeout=60
""",  # noqa: E501
    (("hv1", "vm11"), ("hv1", "vm22"), ("hv2", "vm12"), ("hv2", "vm21")),
    PHYSICAL,
)

DISTRIBUTED = Network(
    "distributed",
    f"""{ROUTER_PORT}
ovn-nbctl ls-add in -- ls-add pub -- lr-add r
ovn-nbctl lsp-add pub ln-pub -- lsp-set-type ln-pub localnet -- lsp-set-addresses ln-pub unknown -- lsp-set-options ln-pub network_name=phys
ovn-nbctl lrp-add r r-in 00:00:00:00:ff:01 192.168.1.1/24 -- lrp-add r r-pub 00:00:20:20:12:13 172.24.4.1/24
router_port in in-r r-in; router_port pub pub-r r-pub
ovn-nbctl lrp-set-gateway-chassis r-pub hv2 20
ovn-nbctl lsp-add in vm1 -- lsp-set-addresses vm1 "00:00:00:00:00:01 192.168.1.11"
ovn-nbctl lsp-add in vm2 -- lsp-set-addresses vm2 "00:00:00:00:00:02 192.168.1.12"
ovn-nbctl lr-nat-add r snat 172.24.4.1 192.168.1.0/24 -- lr-nat-add r dnat_and_snat 172.24.4.111 192.168.1.11
ovn-nbctl lr-nat-add r dnat_and_snat 172.24.4.112 192.168.1.12 vm2 00:00:00:00:fe:12
ovn-nbctl lr-route-add r 0.0.0.0/0 172.24.4.99
""",  # noqa: E501
    (("hv1", "vm1"), ("hv1", "vm2")),
    PHYSICAL,
)

STANDBY = Network(
    "standby",
    f"""{ROUTER_PORT}
ovn-nbctl ls-add in -- ls-add pub -- lr-add r
ovn-nbctl lsp-add pub ln-pub -- lsp-set-type ln-pub localnet -- lsp-set-addresses ln-pub unknown -- lsp-set-options ln-pub network_name=phys
ovn-nbctl lrp-add r r-in 00:00:00:00:ff:01 192.168.1.1/24 -- lrp-add r r-pub 00:00:20:20:12:13 172.24.4.1/24
router_port in in-r r-in; router_port pub pub-r r-pub
ovn-sbctl chassis-add hv3 geneve 127.0.1.3
ovn-nbctl lrp-set-gateway-chassis r-pub hv2 20 -- lrp-set-gateway-chassis r-pub hv3 10
ovn-nbctl lr-nat-add r snat 172.24.4.1 192.168.1.0/24
ovn-nbctl lsp-add in vm1 -- lsp-set-addresses vm1 "00:00:00:00:00:01 192.168.1.11"
ovn-nbctl lsp-add in vm2 -- lsp-set-addresses vm2 "00:00:00:00:00:02 192.168.1.12"
""",  # noqa: E501
    (("hv1", "vm1"), ("hv2", "vm2")),
    PHYSICAL,
)

EQUALS = Network("equals", STANDBY.commands.replace("hv3 10", "hv3 20"), STANDBY.plugged, PHYSICAL)

BRIDGED = Network(
    "bridged", f"{STANDBY.commands}ovn-nbctl lrp-set-redirect-type r-pub bridged\n", STANDBY.plugged, PHYSICAL
)

KINDS = Network(
    "kinds",
    f"""{ROUTER_PORT}
ovn-nbctl ls-add sw -- ls-add wire -- ls-add l2 -- lr-add r
ovn-nbctl lsp-add wire ln -- lsp-set-type ln localnet -- lsp-set-addresses ln unknown -- lsp-set-options ln network_name=phys
ovn-nbctl set Logical_Switch_Port ln tag_request=42
ovn-nbctl lrp-add r r-sw 00:00:00:00:ff:01 192.168.1.1/24 fd01::1/64 -- lrp-add r r-wire 00:00:20:20:12:13 172.24.4.1/24
router_port sw sw-r r-sw; router_port wire wire-r r-wire
ovn-nbctl set Logical_Router_Port r-sw ipv6_ra_configs:address_mode=dhcpv6_stateful ipv6_ra_configs:mtu=1400
ovn-nbctl ha-chassis-group-add ha -- ha-chassis-group-add-chassis ha hv1 5
ha=$(ovn-nbctl --bare --columns=_uuid find HA_Chassis_Group name=ha)
options=$(ovn-nbctl create DHCP_Options cidr=172.24.4.0/24 \
    'options={{lease_time="60",server_id="172.24.4.2",server_mac="00:00:00:00:00:77",dns_server="{{1.1.1.1, 2.2.2.2}}"}}')
six=$(ovn-nbctl create DHCP_Options 'cidr="fd01::/64"' 'options:server_id="00:00:00:00:00:99"' \\
    'options:dns_server="fd01::53"' 'options:domain_search="\\"a.b\\""')
ovn-nbctl lsp-add wire ext -- lsp-set-type ext external -- lsp-set-addresses ext "00:00:00:00:0e:01 172.24.4.77" \
    -- set Logical_Switch_Port ext ha_chassis_group=$ha dhcpv4_options=$options
ovn-nbctl lsp-add l2 gate -- lsp-set-type gate l2gateway -- lsp-set-addresses gate unknown \
    -- lsp-set-options gate network_name=phys l2gateway-chassis=hv2
ovn-nbctl lsp-add l2 low -- lsp-set-addresses low "00:00:00:00:0d:01 10.9.0.1"
for n in 1 2; do
    ovn-nbctl lsp-add sw vm$n -- lsp-set-addresses vm$n "00:00:00:00:00:0$n 192.168.1.1$n fd01::1$n" -- lsp-set-dhcpv6-options vm$n $six
done
ovn-nbctl lsp-add sw vip -- lsp-set-type vip virtual -- lsp-set-addresses vip "00:00:00:00:00:09 192.168.1.99" \
    -- set Logical_Switch_Port vip options:virtual-ip=192.168.1.99 options:virtual-parents=vm1,vm2
dns=$(ovn-nbctl create DNS 'records={{vm1.ovn.org="192.168.1.11 fd01::11"}}')
ovn-nbctl set Logical_Switch sw dns_records=$dns other_config:mcast_snoop=true other_config:mcast_querier=false
ovn-nbctl meter-add few drop 10 pktps 5
ovn-nbctl --log --meter=few --severity=info --name=n acl-add sw to-lport 900 'ip4.src == 192.168.1.13' drop
ovn-nbctl qos-add sw from-lport 100 'ip4' rate=1000 burst=100
""",  # noqa: E501
    (("hv1", "vm1"), ("hv2", "vm2"), ("hv1", "low")),
    PHYSICAL,
)

VXLAN = Network(
    "vxlan", ROUTED.commands, ROUTED.plugged, ("set", "Open_vSwitch", ".", "external_ids:ovn-encap-type=vxlan")
)

POLICY = Network(
    "policy",
    """
ovn-nbctl ls-add sw
ovn-nbctl lsp-add sw a -- lsp-set-addresses a "00:00:00:00:00:0a 10.0.0.10" -- lsp-set-port-security a "00:00:00:00:00:0a 10.0.0.10"
ovn-nbctl lsp-add sw b -- lsp-set-addresses b "00:00:00:00:00:0b 10.0.0.11" unknown
ovn-nbctl lsp-add sw six -- lsp-set-addresses six "00:00:00:00:00:06 fd00::6" -- lsp-set-port-security six "00:00:00:00:00:06 fd00::6/64"
ovn-nbctl lsp-add sw inside a 42 -- lsp-set-addresses inside "00:00:00:00:00:c1 10.0.0.61" \\
    -- lsp-set-port-security inside "00:00:00:00:00:c1 10.0.0.61"
ovn-nbctl pg-add web a b
ovn-nbctl acl-add web to-lport 1000 'outport == @web && ip4.src == {10.1.0.1, 10.1.0.2} && tcp.dst == {80, 443}' allow-related
ovn-nbctl acl-add web from-lport 900 'inport == @web && ip4.dst == $web_ip4' reject
ovn-nbctl acl-add sw to-lport 800 'outport == "b" && ip6' drop
""",  # noqa: E501
    (("hv1", "a"), ("hv1", "six"), ("hv2", "b")),
)

SECURED = Network(
    "secured",
    """
ovn-nbctl ls-add ls
add() {  # PORT ADDRESSES SECURITY…
    name=$1 addresses=$2; shift 2
    ovn-nbctl lsp-add ls $name -- lsp-set-addresses $name "$addresses" -- lsp-set-port-security $name "$@"
}
add host "02:00:00:00:00:01 10.0.0.5" "02:00:00:00:00:01 10.0.0.5/24 fd00::5/64"
add subnet "02:00:00:00:00:02 10.0.0.6" "02:00:00:00:00:02 10.0.0.0/24 fd00::/64" "02:00:00:00:00:22"
add anyone "02:00:00:00:00:03 10.0.0.7" "VRRPv3 02:00:00:00:00:03 10.0.0.7 fd00::7"
add one "02:00:00:00:00:04 10.0.0.8" "VRRPv3 02:00:00:00:00:04 00:00:5e:00:01:05 00:00:5e:00:02:00/44 10.0.0.8 fd00::8"
add four "02:00:00:00:00:05 10.0.0.9" "VRRPv3 02:00:00:00:00:05 00:00:5e:00:01:05"
add wrong "02:00:00:00:00:06 10.0.0.10" "02:00:00:00:00:06 10.0.0.10 nonsense"
add six "02:00:00:00:00:07 fd00::9" "02:00:00:00:00:07 fd00::9"
""",
    tuple(
        (f"hv{1 + number % 2}", port)
        for number, port in enumerate(("host", "subnet", "anyone", "one", "four", "wrong", "six"))
    ),
)

FUNCTIONS = Network(
    "functions",
    """
ovn-nbctl ls-add sw -- lsp-add sw ln -- lsp-set-type ln localnet -- lsp-set-addresses ln unknown -- lsp-set-options ln network_name=phys
ovn-nbctl ls-add apart -- lsp-add apart vm3 -- lsp-set-addresses vm3 "00:00:00:00:00:03 10.0.1.3"
for n in 1 2; do
    ovn-nbctl lsp-add sw nf$n -- set Logical_Switch_Port nf$n options:receive_multicast=false options:lsp_learn_fdb=false \
        options:is-nf=true options:nf-linked-port=nf$((3 - n))
    ovn-nbctl lsp-add sw vm$n -- lsp-set-addresses vm$n "00:00:00:00:00:0$n 10.0.0.$n"
    ovn-nbctl lsp-add apart in$n -- set Logical_Switch_Port in$n options:is-nf=true options:nf-linked-port=in$((3 - n))
done
ovn-nbctl lsp-add sw odd -- set Logical_Switch_Port odd options:is-nf=true options:nf-linked-port=nf1
ovn-nbctl nf-add f 1 nf1 nf2 -- nfg-add g 2 inline f -- nf-add h 3 in1 in2 -- nfg-add k 4 inline h
ovn-nbctl pg-add pg vm1 -- acl-add pg from-lport 1000 'inport == @pg && ip4' allow-related g
ovn-nbctl acl-add pg to-lport 1000 'outport == @pg && ip4' allow-related g
ovn-nbctl acl-add apart to-lport 1000 'outport == "vm3" && ip4' allow-related k
""",  # noqa: E501
    (
        ("hv1", "vm1"),
        ("hv2", "nf1"),
        ("hv2", "nf2"),
        ("hv2", "odd"),
        ("hv2", "vm2"),
        ("hv1", "vm3"),
        ("hv2", "in1"),
        ("hv2", "in2"),
    ),
    PHYSICAL,
)

TRANSIT = Network(
    "transit",
    """
ovn-sbctl chassis-add far geneve 127.0.1.9 -- set Chassis far other_config:is-remote=true
ovn-nbctl lr-add tr -- lrp-add tr tr-here 00:00:00:00:30:01 192.168.100.1/24
ovn-nbctl lrp-add tr tr-far 00:00:00:00:30:03 192.168.101.1/24 -- set Logical_Router_Port tr-far options:requested-chassis=far
ovn-nbctl ls-add sw -- lsp-add sw vm1 -- lsp-set-addresses vm1 "00:00:00:00:00:01 192.168.100.11"
ovn-nbctl lsp-add sw sw-tr -- lsp-set-type sw-tr router -- lsp-set-addresses sw-tr router -- lsp-set-options sw-tr router-port=tr-here
""",  # noqa: E501
    (("hv1", "vm1"),),
    ("set", "Open_vSwitch", ".", "external_ids:ovn-is-interconn=true"),
)

MOVING = Network(
    "moving",
    """
ovn-nbctl ls-add over -- ls-add phys -- lsp-add-localnet-port phys wire phys
for ls in over phys; do
    for number in 1 2 3; do
        ovn-nbctl lsp-add $ls $ls$number -- lsp-set-addresses $ls$number "02:00:00:00:00:0$number 10.0.0.$number fd00::$number"
    done
    ovn-nbctl lsp-set-options ${ls}1 requested-chassis=hv1,hv2 activation-strategy=rarp,garp,na
    ovn-nbctl lsp-set-options ${ls}2 requested-chassis=hv1 -- lsp-set-options ${ls}3 requested-chassis=hv2
done
""",  # noqa: E501
    tuple(
        (host, port)
        for host, ports in (("hv1", "12"), ("hv2", "13"))
        for ls in ("over", "phys")
        for port in (ls + n for n in ports)
    ),
    PHYSICAL,
)

ADDRESSES = Network(
    "addresses",
    """
ovn-nbctl ls-add ls
for number in 1 2 3 4; do ovn-nbctl lsp-add ls p$number -- lsp-set-addresses p$number 02:00:00:00:00:0$number; done
""",
    (("hv1", "p1"), ("hv1", "p2", "encap-ip=127.0.3.1"), ("hv2", "p3", "encap-ip=127.0.1.2"), ("hv2", "p4")),
    (
        "set",
        "Open_vSwitch",
        ".",
        "external_ids:ovn-encap-ip=127.0.1.{n},127.0.3.{n},127.0.2.{n}",
        "external_ids:ovn-encap-ip-default=127.0.2.{n}",
    ),
)

MIRRORED = Network(
    "mirrored",
    """
ovn-nbctl ls-add ls -- ls-add other
for number in 1 2 3 4 5; do ovn-nbctl lsp-add ls p$number -- lsp-set-addresses p$number 02:00:00:00:00:0$number; done
ovn-nbctl mirror-add copies lport both p3 -- mirror-rule-add copies 100 'ip4' mirror
ovn-nbctl lsp-attach-mirror p1 copies -- lsp-attach-mirror p2 copies
ovn-nbctl mirror-add arrivals lport to-lport p4 -- lsp-attach-mirror p5 arrivals
ovn-nbctl mirror-add probe gre 7 both 127.0.9.9 -- lsp-attach-mirror p1 probe
""",
    (("hv1", "p1"), ("hv1", "p4"), ("hv2", "p2"), ("hv2", "p3"), ("hv2", "p5")),
)

PROVIDER = Network(
    "provider",
    f"""{ROUTER_PORT}
ovn-nbctl ls-add pub -- lsp-add-localnet-port pub ln phys -- set Logical_Switch_Port ln tag_request=7 options:ethtype=802.1ad
ovn-nbctl ls-add wire -- lsp-add-localnet-port wire trunk phys -- set Logical_Switch wire other_config:vlan-passthru=true
for port in ln trunk; do ovn-nbctl set Logical_Switch_Port $port options:localnet_learn_fdb=true; done
ovn-nbctl lr-add r -- lrp-add r r-pub 00:00:00:00:ff:01 172.16.0.1/24 -- lrp-set-gateway-chassis r-pub hv1
ovn-nbctl lrp-add r r-wire 00:00:00:00:ff:02 172.16.1.1/24
router_port pub pub-r r-pub; router_port wire wire-r r-wire
ovn-nbctl set Logical_Switch_Port pub-r options:enable_router_port_acl=true
for sw in pub wire; do for n in 1 2; do
    ovn-nbctl lsp-add $sw $sw$n -- lsp-set-addresses $sw$n unknown
done; done
ovn-nbctl acl-add pub to-lport 1000 'outport == "pub1" && tcp.dst == 80' allow-related
ovn-nbctl acl-add pub from-lport 1000 'inport == "pub-r" && udp.src == 53 && ip4' allow-related
ovn-nbctl set NB_Global . options:acl_ct_translation=true options:bfd-min-rx=500
ovn-nbctl --wait=sb sync
sw=$(ovn-sbctl --bare --columns=tunnel_key find Datapath_Binding external_ids:name=wire)
port=$(ovn-sbctl --bare --columns=tunnel_key find Port_Binding logical_port=wire1)
ovn-sbctl create FDB mac='"02:00:00:00:00:09"' dp_key=$sw port_key=$port
""",  # noqa: E501
    (("hv1", "pub1"), ("hv2", "pub2"), ("hv1", "wire1"), ("hv2", "wire2")),
    (*PHYSICAL, "external_ids:ovn-chassis-mac-mappings=phys:0a:00:00:00:00:0{n}"),
)

TUNNELLED = Network(
    "tunnelled",
    """
ovn-nbctl ls-add pub -- lsp-add-localnet-port pub ln phys -- set NB_Global . options:always_tunnel=true
for n in 1 2; do ovn-nbctl lsp-add pub p$n -- lsp-set-addresses p$n "02:00:00:00:00:0$n 10.0.0.$n"; done
""",
    (("hv1", "p1"), ("hv2", "p2")),
    PHYSICAL,
)

SHAPED = Network(
    "shaped",
    """
ovn-nbctl ls-add phys -- lsp-add-localnet-port phys wire phys -- ls-add over -- lsp-add over p9 -- lsp-set-options p9 qos_max_rate=1000
for number in 1 2 3 4; do ovn-nbctl lsp-add phys p$number -- lsp-set-addresses p$number 02:00:00:00:00:0$number; done
ovn-nbctl lsp-set-options p1 qos_min_rate=200000 qos_max_rate=300000 qos_burst=3000000 -- lsp-set-options p2 qos_burst=5000
ovn-nbctl lsp-set-options p3 qos_min_rate=7000000000
""",  # noqa: E501
    (("hv1", "p1"), ("hv1", "p2"), ("hv1", "p4"), ("hv1", "p9"), ("hv2", "p3")),
    (*PHYSICAL, "--", "add-port", "br-ex", "eth0"),
)

COMMON = Network(
    "common",
    f"""{ROUTER_PORT}
ovn-nbctl set NB_Global . options:use_common_zone=true -- ls-add sw
for n in 1 2; do
    ovn-nbctl ls-add out$n -- lr-add r$n -- lrp-add r$n r$n-sw 00:00:00:00:0$n:01 10.0.0.10$n/24
    ovn-nbctl lrp-add r$n r$n-out 00:00:00:00:0$n:02 172.16.$n.1/24
    router_port sw sw-r$n r$n-sw; router_port out$n out-r$n r$n-out
    ovn-nbctl lrp-set-gateway-chassis r$n-out hv1 -- lr-nat-add r$n snat 172.16.$n.2 10.0.0.0/24 -- lr-nat-add r$n dnat 172.16.$n.2 10.0.0.1
    ovn-nbctl lsp-add sw vm$n -- lsp-set-addresses vm$n "00:00:00:00:00:0$n 10.0.0.$n"
done
ovn-nbctl set Logical_Router r2 options:snat-ct-zone=666
""",  # noqa: E501
    (("hv1", "vm1"), ("hv2", "vm2")),
)

SHARED = Network(
    "shared",
    ROUTED.commands,
    ROUTED.plugged,
    ("set", "Open_vSwitch", ".", "external_ids:ovn-enable-flow-based-tunnels=true"),
)

VTEP = Network(
    "vtep",
    """
ovn-sbctl chassis-add gw vxlan 127.0.1.9 -- set Chassis gw other_config:is-vtep=true
ovn-nbctl ls-add ls -- lsp-add ls p1 -- lsp-set-addresses p1 "02:00:00:00:00:01 10.0.0.1" -- lsp-add ls p2 -- lsp-set-addresses p2 unknown
ovn-nbctl lsp-add ls rack -- lsp-set-type rack vtep -- lsp-set-options rack vtep-physical-switch=gw vtep-logical-switch=lsw
ovn-nbctl lsp-set-addresses rack unknown
ovn-nbctl lr-add lr -- lrp-add lr lr-ls 02:00:00:00:01:01 10.0.0.254/24 -- lsp-add-router-port ls ls-lr lr-ls
ovn-nbctl ls-add other -- lsp-add other p3 -- lsp-set-addresses p3 "02:00:00:00:00:03 10.1.0.3"
ovn-nbctl lrp-add lr lr-other 02:00:00:00:01:02 10.1.0.254/24 -- lsp-add-router-port other other-lr lr-other
ovn-nbctl --wait=sb sync
ovn-sbctl set Port_Binding rack chassis=$(ovn-sbctl --bare --columns=_uuid find Chassis name=gw)
""",  # noqa: E501
    (("hv1", "p1"), ("hv1", "p3"), ("hv2", "p2")),
    ("set", "Open_vSwitch", ".", "external_ids:ovn-encap-type=geneve,vxlan"),
)

JOINED = Network(
    "joined",
    """
join() {  # SWITCH VNI
    ovn-nbctl set Logical_Switch $1 other_config:dynamic-routing-vni=$2 other_config:dynamic-routing-vxlan-ifname=vxlan-$2 \\
        -- set Logical_Switch $1 other_config:dynamic-routing-bridge-ifname=br-$2 other_config:dynamic-routing-advertise-ifname=lo-$2
}
ovn-nbctl ls-add red -- ls-add blue -- lr-add r -- set Logical_Switch red other_config:fdb_age_threshold=300
join red 10; join blue 20
ovn-nbctl set Logical_Switch blue other_config:dynamic-routing-arp-prefer-local=true
ovn-nbctl lrp-add r r-red 00:00:00:00:01:00 10.0.0.1/24 fd10::1/64 -- lsp-add-router-port red red-r r-red
ovn-nbctl lrp-add r r-blue 00:00:00:00:02:00 10.1.0.1/24 -- lsp-add-router-port blue blue-r r-blue
ovn-nbctl lsp-add red vm1 -- lsp-set-addresses vm1 "00:00:00:00:01:01 10.0.0.11"
ovn-nbctl lsp-add blue vm2 -- lsp-set-addresses vm2 "00:00:00:00:02:02 10.1.0.12" unknown
""",  # noqa: E501
    (("hv1", "vm1"), ("hv1", "vm2")),
    (
        "set",
        "Open_vSwitch",
        ".",
        "external_ids:ovn-evpn-vxlan-ports=4789,4790",
        "external_ids:ovn-evpn-local-ip=10-192.0.2.{n},20-fd00::{n}",
    ),
    """
ip link set lo up
for vni in 10 20; do
    ip link add br-$vni type bridge; ip link add lo-$vni type veth peer name lo-${vni}p
    ip link add vxlan-$vni type vxlan id $vni dstport 600$vni nolearning $([ $vni = 10 ] && echo local 127.0.0.1 || echo local ::1)
    for device in lo-$vni vxlan-$vni; do ip link set $device master br-$vni; done
    for device in br-$vni lo-$vni lo-${vni}p vxlan-$vni; do ip link set $device up; done
done
""",  # noqa: E501
    (
        "bridge fdb append 00:00:00:00:00:00 dev vxlan-10 dst 192.0.2.10 static permanent",
        "bridge fdb append 00:00:00:00:00:00 dev vxlan-10 dst 192.0.2.11 port 4790 static permanent",
        "bridge fdb append 00:00:00:00:00:00 dev vxlan-20 dst fd00::20 static permanent",
        "bridge fdb add 00:00:00:00:01:10 dev vxlan-10 dst 192.0.2.10 static extern_learn",
        "bridge fdb add 00:00:00:00:02:20 dev vxlan-20 dst fd00::20 static extern_learn",
        "ip neigh add dev br-10 10.0.0.110 lladdr 00:00:00:00:01:10 nud noarp extern_learn",
        "ip neigh add dev br-10 fd10::110 lladdr 00:00:00:00:01:10 nud noarp extern_learn",
        "ip neigh add dev br-20 10.1.0.120 lladdr 00:00:00:00:02:20 nud noarp extern_learn",
    ),
)

NETWORKS = (
    ROUTED,
    DHCP,
    GATEWAY,
    POLICY,
    SECURED,
    BALANCED,
    DISTRIBUTED,
    STANDBY,
    EQUALS,
    BRIDGED,
    KINDS,
    VXLAN,
    FUNCTIONS,
    TRANSIT,
    MOVING,
    ADDRESSES,
    MIRRORED,
    PROVIDER,
    TUNNELLED,
    SHAPED,
    VTEP,
    SHARED,
    COMMON,
    JOINED,
)
