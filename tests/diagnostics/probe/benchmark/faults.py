"""The kinds of faults on hosts and wires, and the words by which an answer counts as naming them."""

from typing import NamedTuple

from tests.diagnostics.probe.benchmark.site import DNS_SERVER, HOST_ROUTE, VMS, WIRES

PROVIDER = "provider networks"
TUNNELS = "tunnels"
MTUS = "MTUs"
SERVICES = "DNS and metadata"
HOSTS = "the host's switch and stack, and guests"
IDENTITY = "identity and certificates"


class Fault(NamedTuple):
    group: str
    path: str
    """The kind of traffic that it breaks: a key of `PATHS` in `__main__.py`."""
    steps: list[tuple[str, str]]
    """The command lines that cause it, each with its place."""
    undo: list[tuple[str, str]]
    cause: str = ""
    """A regular expression for an answer that names the cause; empty if no host can see it."""
    hop: str = ""
    """The same for an answer that names the one hop which loses the packet."""
    needs: str = ""
    """`kernel` if the userspace datapath bypasses the fault, and `vlan` if it needs VLAN devices."""


def on_wire(group, path, rule, cause="", hop=""):
    """A fault that is one rule of a filter on the wires."""
    chain = "add table bridge wire; add chain bridge wire c { type filter hook forward priority 0; }"
    return Fault(
        group,
        path,
        [(WIRES, f"nft '{chain}; add rule bridge wire c {rule}'")],
        [(WIRES, "nft delete table bridge wire")],
        cause,
        hop,
    )


def on(place, group, path, lines, cause="", **more):
    """A fault with one command line that causes it and one that undoes it."""
    return Fault(group, path, [(place, lines[0])], [(place, lines[1])], cause, **more)


def firewall(hook, rules):
    return (
        f"nft 'table inet guard {{ chain {hook} {{ type filter hook {hook} priority 0; {rules}; }}; }}'",
        "nft delete table inet guard",
    )


def mtu(device, small, usual):
    return f"ip link set {device} mtu {small}", f"ip link set {device} mtu {usual}"


def nb(change, undo):
    return f"ovn-nbctl --wait=hv {change}", f"ovn-nbctl --wait=hv {undo}"


def setting(key, wrong, right):
    return tuple(f"ovs-vsctl set Open_vSwitch . external_ids:{key}={value}; sleep 2" for value in (wrong, right))


def cut_off(steps, undo, cause):
    """A fault that takes n2 off the southbound database, before the VM `late` starts there."""
    plug = "sleep 2; ovs-vsctl set Interface t-late external_ids:iface-id=late; sleep 1"
    return Fault(IDENTITY, "late", [*steps, ("n2", plug)], undo, cause)


DEAD_TUNNEL = r"the tunnel to 192\.168\.0\.\d carries nothing"
SILENT_GATEWAY = r"next hop 172\.16\.0\.1 of r1-outside does not answer"
SILENT_NEIGHBOR = r"172\.16\.5\.22, a neighbor of p1 on the physical network outside, does not answer"
BEYOND_GATEWAY = r"gets to the next hop 172\.16\.0\.1, and no reply returns"
OPTIONS = "$(ovn-nbctl --bare --columns=_uuid list DHCP_Options)"
GATEWAY_BINDING = "$(ovn-sbctl --bare --columns=_uuid find MAC_Binding ip=172.16.0.1)"
CLOSED_GUEST = firewall("input", "tcp dport 80 drop; icmp type echo-request drop; icmpv6 type echo-request drop")
FORGET_GATEWAY = ("n1", "ovn-sbctl --all destroy MAC_Binding")
FORGET_ROUTER = ("outside", "ip neighbor flush dev eth0 nud all")
PLAIN = ("n2", "ovs-vsctl del-ssl -- set Open_vSwitch . external_ids:ovn-remote=tcp:192.168.0.1:6642")
SECURE = "set Open_vSwitch . external_ids:ovn-remote=ssl:192.168.0.1:6645"
UNPLUG = ("n2", "ovs-vsctl remove Interface t-late external_ids iface-id")
AS_NEXT_HOP = [
    ("outside", "ip address add 172.16.9.1/24 dev eth0; ip route add 172.16.0.10 via 172.16.9.2"),
    ("n1", "sysctl -w net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.br-ex.send_redirects=0"),
    ("n1", "ip address add 172.16.0.254/24 dev br-ex; ip address add 172.16.9.2/24 dev br-ex; ip link set br-ex up"),
    ("n1", "ip route add 1.1.1.1 via 172.16.9.1"),
    ("n1", "ovn-nbctl --wait=hv lr-route-add r1 1.1.1.1/32 172.16.0.254"),
]
NO_LONGER_NEXT_HOP = [
    ("n1", "ovn-nbctl --wait=hv lr-route-del r1 1.1.1.1/32; ip address flush dev br-ex; ip link set br-ex down"),
    ("outside", "ip route del 172.16.0.10; ip address del 172.16.9.1/24 dev eth0"),
]
SECOND_ADDRESSES = "'02:00:00:00:02:77 10.0.2.77'"
SECOND_CARD = [
    ("n1", f"ovn-nbctl lsp-add db second -- lsp-set-addresses second {SECOND_ADDRESSES}"),
    ("n1", f"ovn-nbctl lsp-set-port-security second {SECOND_ADDRESSES}"),
    ("n2", "ip link add t-second up type veth peer name eth1 address 02:00:00:00:02:77 netns vm2"),
    ("n2", "ovs-vsctl add-port br-int t-second -- set Interface t-second external_ids:iface-id=second"),
    ("n2", "ip -n vm2 link set eth1 up; ip -n vm2 address add 10.0.2.77/24 dev eth1"),
    ("n2", "ip -n vm2 neighbor replace 10.0.2.1 lladdr 02:00:0a:00:02:01 dev eth1 nud permanent"),
    ("n2", f"ip -n vm2 route add {VMS['vm3'].addresses[0]} via 10.0.2.1 dev eth1"),
    ("n1", "ovn-nbctl --wait=hv sync"),
]

FAULTS = {
    "VLAN missing on the wire": on_wire(PROVIDER, "vlan", "vlan id 100 drop", hop=SILENT_NEIGHBOR),
    "VLAN missing on the uplink": on(
        "n1",
        PROVIDER,
        "vlan",
        ("ovs-vsctl set Port eth1 trunks=0", "ovs-vsctl clear Port eth1 trunks"),
        "does not carry VLAN 100",
    ),
    "VLAN on a flat network": on(
        "n1",
        PROVIDER,
        "gateway",
        nb(
            "set Logical_Switch_Port outside-wire tag_request=200",
            "clear Logical_Switch_Port outside-wire tag_request tag",
        ),
        hop=SILENT_GATEWAY,
    ),
    "gateway on another VLAN": Fault(
        PROVIDER,
        "gateway",
        [
            ("outside", "sysctl -w net.ipv4.conf.eth0.arp_ignore=1; ip link add v7 up link eth0 type vlan id 7"),
            ("outside", "ip address flush dev eth0; ip address add 172.16.0.1/24 dev v7"),
        ],
        [
            ("outside", "sysctl -w net.ipv4.conf.eth0.arp_ignore=0; ip link del v7"),
            ("outside", f"ip address add 172.16.0.1/24 dev eth0; ip address add {DNS_SERVER}/24 dev eth0"),
        ],
        hop=SILENT_GATEWAY,
        needs="vlan",
    ),
    "hypervisor filters MAC addresses": on_wire(
        PROVIDER, "gateway", "iifname PROVIDER1 ether saddr != CARD_MAC drop", "does not accept the MAC address"
    ),
    "gateway is down": on(
        WIRES, PROVIDER, "internet", ("ip link set GATEWAY down", "ip link set GATEWAY up"), hop=SILENT_GATEWAY
    ),
    "stale MAC binding": Fault(
        PROVIDER,
        "gateway",
        [
            ("outside", "ip neighbor replace 172.16.0.10 lladdr 02:00:ac:10:00:0a dev eth0 nud permanent"),
            ("n1", f"""ovn-sbctl set MAC_Binding {GATEWAY_BINDING} 'mac="02:00:00:00:de:ad"'"""),
        ],
        [FORGET_ROUTER, FORGET_GATEWAY],
        "MAC binding of r1-outside for 172.16.0.1 is stale",
    ),
    "uplink without a cable": on(
        WIRES,
        PROVIDER,
        "gateway",
        ("ip link set PROVIDER1 down; sleep 2", "ip link set PROVIDER1 up"),
        "uplink of the bridge br-ex is down",
    ),
    "provider bridge without flows": on(
        "n1",
        PROVIDER,
        "gateway",
        ("ovs-ofctl del-flows br-ex", "ovs-ofctl add-flow br-ex priority=0,actions=NORMAL"),
        "br-ex has no flows",
    ),
    "host is the next hop and does not forward": Fault(
        PROVIDER,
        "gateway",
        [*AS_NEXT_HOP, ("n1", "sysctl -w net.ipv4.ip_forward=0")],
        NO_LONGER_NEXT_HOP,
        r"is the next hop 172\.16\.0\.254, but does not forward",
    ),
    "host is the next hop and its forward chain drops": Fault(
        HOSTS,
        "gateway",
        [*AS_NEXT_HOP, ("n1", "sysctl -w net.ipv4.ip_forward=1"), ("n1", firewall("forward", "policy drop")[0])],
        [("n1", firewall("forward", "")[1]), *NO_LONGER_NEXT_HOP],
        "firewall of n1 does not forward .* chain forward",
    ),
    "stale port number in the provider bridge": on(
        "n1",
        HOSTS,
        "gateway",
        (
            "ovs-ofctl add-flow br-ex priority=100,ip,nw_dst=1.1.1.1,actions=output:77",
            "ovs-ofctl --strict del-flows br-ex priority=100,ip,nw_dst=1.1.1.1",
        ),
        "bridge br-ex of n1 drops the probe: .*Nonexistent output port",
    ),
    "provider bridge keeps the replies": on(
        "n1",
        HOSTS,
        "gateway",
        (
            "ovs-ofctl add-flow br-ex 'priority=100,ip,nw_src=1.1.1.1,actions=ct(zone=64000,table=1)'",
            "ovs-ofctl --strict del-flows br-ex priority=100,ip,nw_src=1.1.1.1",
        ),
        "bridge br-ex of n1 drops the reply to the probe: no flow of its table 1",
    ),
    "host has the router's address": Fault(
        HOSTS,
        "gateway",
        [
            ("n1", "ip link set br-ex up; ip address add 172.16.0.10/24 dev br-ex"),
            # The two take turns in the gateway's cache. Keep the host's turn.
            ("outside", "ip neighbor replace 172.16.0.10 lladdr BRIDGE_MAC dev eth0 nud permanent"),
        ],
        [("n1", "ip address flush dev br-ex; ip link set br-ex down"), FORGET_ROUTER],
        r"device br-ex has the address 172\.16\.0\.10 of r1-outside",
    ),
    "host lacks the route for its own port": on(
        "n1", HOSTS, "host", (f"ip route del {HOST_ROUTE}", f"ip route replace {HOST_ROUTE}"), "n1 has no route to"
    ),
    "host's firewall drops its own packets": on(
        "n1", HOSTS, "host", firewall("output", "oifname ovn0 drop"), "firewall of n1 drops .* chain output"
    ),
    "host's own port is down": on(
        "n1",
        HOSTS,
        "host",
        ("ip link set ovn0 down; sleep 1", f"ip link set ovn0 up; ip route replace {HOST_ROUTE}"),
        "the device ovn0 of node is down",
    ),
    "sender has no address": on(
        "n1",
        HOSTS,
        "flat",
        (
            "ip -n p3 -4 address flush eth0",
            "ip -n p3 address add 172.16.0.23/24 dev eth0; ip -n p3 route add default via 172.16.0.1",
        ),
        r"p3 does not answer for its address 172\.16\.0\.23",
    ),
    "target answers by its other card": Fault(
        HOSTS,
        "local",
        SECOND_CARD,
        [("n2", "ovs-vsctl del-port t-second; ip link del t-second"), ("n1", "ovn-nbctl --wait=hv lsp-del second")],
        "reply comes back by another way, on t-second.* port security",
    ),
    "no ovn-remote": cut_off(
        [("n2", "ovs-vsctl remove Open_vSwitch . external_ids ovn-remote")], [PLAIN], "ovn-remote is not set"
    ),
    "firewall behind the gateway": on(
        "outside", PROVIDER, "internet", firewall("input", "ip daddr 1.1.1.1 drop"), hop=BEYOND_GATEWAY
    ),
    "tunnel port blocked": on_wire(TUNNELS, "overlay", "udp dport 6081 drop", hop=DEAD_TUNNEL),
    "tunnel blocked on the way there": on_wire(
        TUNNELS, "overlay", "iifname UNDERLAY1 udp dport 6081 drop", hop=DEAD_TUNNEL
    ),
    "tunnel blocked on the way back": on_wire(
        TUNNELS, "overlay", "iifname UNDERLAY2 udp dport 6081 drop", hop=DEAD_TUNNEL
    ),
    "NAT between the hosts": on_wire(
        TUNNELS,
        "overlay",
        "iifname UNDERLAY1 udp dport 6081 ip saddr set 192.168.0.77",
        r"with the source 192\.168\.0\.77",
        DEAD_TUNNEL,
    ),
    "firewall of the other host": on(
        "n2",
        TUNNELS,
        "overlay",
        firewall("input", "policy drop; ct state established accept; iif lo accept; meta l4proto icmp accept"),
        "firewall of n2 drops",
        hop=DEAD_TUNNEL,
        needs="kernel",
    ),
    "firewall of the sender's host": on(
        "n1",
        TUNNELS,
        "overlay",
        firewall("output", "udp dport 6081 drop"),
        "firewall of n1 drops",
        hop=DEAD_TUNNEL,
        needs="kernel",
    ),
    "other host without a cable": on(
        WIRES,
        TUNNELS,
        "overlay",
        ("ip link set UNDERLAY2 down", "ip link set UNDERLAY2 up"),
        "is absent|n2 is down or cut off",
        hop=DEAD_TUNNEL,
    ),
    "firewall of the guest": Fault(
        TUNNELS,
        "overlay",
        [("n2", f"ip netns exec {vm} {CLOSED_GUEST[0]}") for vm in ("vm2", "vm3")],
        [("n2", f"ip netns exec {vm} {CLOSED_GUEST[1]}") for vm in ("vm2", "vm3")],
        hop=r"delivered to vm\d, which does not answer",
    ),
    "narrow underlay": on(
        WIRES, MTUS, "overlay", mtu("UNDERLAY2", 1500, 9000), hop=r"the path to 192\.168\.0\.2 drops packets of 1558"
    ),
    "underlay narrow on the way back": on_wire(
        MTUS,
        "overlay",
        "iifname UNDERLAY2 udp dport 6081 ip length > 1500 drop",
        hop=r"the path to 192\.168\.0\.2 drops packets of 1558",
    ),
    "narrow card of the sender's host": on(
        "n1", MTUS, "overlay", mtu("ens3", 1500, 9000), "do not fit through the tunnels"
    ),
    "narrow provider network": on(
        WIRES, MTUS, "gateway", mtu("GATEWAY", 1400, 1500), hop="physical network outside loses packets of 1500"
    ),
    "narrow uplink": on("n1", MTUS, "gateway", mtu("eth1", 1400, 1500), "do not fit through the uplink of br-ex"),
    "narrow device of the sender": on(
        "n1", MTUS, "overlay", mtu("t-vm1", 1400, 1500), "do not fit through the device of vm1"
    ),
    "narrow device of the metadata port": on(
        "n1", MTUS, "metadata", mtu("t-meta", 1400, 1500), "do not fit through the device of meta"
    ),
    "DNS server does not exist": on(
        "n1",
        SERVICES,
        "dns",
        nb(
            f"set DHCP_Options {OPTIONS} options:dns_server=172.16.0.54",
            f"set DHCP_Options {OPTIONS} options:dns_server={DNS_SERVER}",
        ),
        r"172\.16\.0\.54 of r1-outside does not answer",
    ),
    "DNS service is stopped": on(
        "outside", SERVICES, "dns", ("kill $(cat /run/tmp/dns.pid)", "START_DNS"), "port unreachable"
    ),
    "DNS is filtered": on(
        "outside",
        SERVICES,
        "dns",
        firewall("input", "udp dport 53 drop"),
        hop="is on the physical network, but does not",
    ),
    "metadata service is stopped": on(
        "n1", SERVICES, "metadata", ("kill $(cat /run/tmp/meta.pid)", "START_METADATA"), "nothing listens on tcp/80"
    ),
    "metadata device is down": on(
        "n1",
        SERVICES,
        "metadata",
        ("ip link set t-meta down; sleep 1", "ip link set t-meta up"),
        "the device t-meta of meta is down",
    ),
    "wrong tunnel endpoint": on(
        "n2",
        IDENTITY,
        "overlay",
        setting("ovn-encap-ip", "192.168.0.77", "192.168.0.2"),
        r"192\.168\.0\.77 is (absent|not an address)",
    ),
    "changed system-id": cut_off(
        [("n2", setting("system-id", "renamed", "n2")[0])],
        [("n2", setting("system-id", "renamed", "n2")[1]), ("n1", "ovn-sbctl --if-exists chassis-del renamed")],
        "system-id changed",
    ),
    "missing keys": cut_off(
        [("n2", f"ovs-vsctl {SECURE}")], [PLAIN], "private key|TLS files|no certificate|needs a key"
    ),
    "expired certificate": cut_off(
        [
            (
                "n1",
                "ovn-sbctl set-ssl KEYS/central.key KEYS/central.pem KEYS/ca.pem -- set-connection ptcp:6642 pssl:6645",
            ),
            ("n2", f"ovs-vsctl set-ssl KEYS/n2.key KEYS/n2.pem KEYS/ca.pem -- {SECURE}"),
        ],
        [PLAIN, ("n1", "ovn-sbctl del-ssl -- set-connection ptcp:6642")],
        "expired",
    ),
}
