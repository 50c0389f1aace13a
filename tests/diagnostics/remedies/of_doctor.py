"""The cases for the fixes of `pyovn doctor`."""

from __future__ import annotations

from tests.diagnostics.remedies.of_problems import MAC, PORT, SET, SPARE
from tests.diagnostics.remedies.trial import Case

INTERFACE = "ovs-vsctl set Interface"
TWO_GATEWAYS = "lrp-set-gateway-chassis r1-outside node1 9 -- lrp-set-gateway-chassis r1-outside node2 1"
VXLAN = (
    f"--wait=hv set NB_Global . options:vxlan_mode=false\nnode1# {SET}ovn-encap-type=vxlan\n"
    f"node2# {SET}ovn-encap-type=vxlan"
)
PINGS = "node2# " + "; ".join(["ip netns exec vm2 ping -c 1 -W 1 1.1.1.1"] * 4) + "; true"
REMOTE_ZONE = (
    "node1# ovn-sbctl chassis-add far geneve 192.168.0.9 -- set Chassis far other_config:is-remote=true\n"
    f"{SPARE} -- {PORT} spare type=remote options:requested-chassis=far"
)
ROUTED_VLAN = (
    f"lsp-add-localnet-port db db-ln physnet1 -- {PORT} db-ln tag_request=7 "
    f"-- lsp-add-localnet-port web web-ln physnet1 -- {PORT} web-ln tag_request=8"
)


SYNC = "node1# ovn-nbctl --wait=sb --timeout=10 sync"
LOST_NORTHD = "node1# ovn-ctl restart_northd --ovn-northd-sb-db=tcp:192.168.0.1:6649"
OLD_CLOUD = (
    "node1# ovn-ctl stop_northd && ovn-sbctl set SB_Global . options:northd_internal_version=23.03.1-20.27.0-70.6 "
    "-- chassis-add old geneve 192.168.0.9 -- set Chassis old other_config:ovn-enable-lflow-cache=true\n"
    "node1# ovn-ctl start_northd"
)
PROVIDER_VM = (
    f"lsp-add outside vm5 -- lsp-set-addresses vm5 '{MAC} 172.16.0.9'\n"
    "node1# ovs-vsctl add-port br-int vm5 -- set Interface vm5 type=internal external_ids:iface-id=vm5"
)


def _wrong_binding(address: str) -> str:
    row = f"$(ovn-sbctl --bare --columns=_uuid find MAC_Binding ip={address})"
    return f"""node1# ovn-sbctl set MAC_Binding {row} 'mac="02:00:00:00:de:ad"'"""


def _on(host: str, cause: str, says: str, fill: str = "", setup: str = "", **fields: str) -> Case:
    """A case whose mistake is made on the host that is examined, unless it names another."""
    cause = cause if "# " in cause else f"{host}# {cause}"
    return Case(cause, f"{host}# doctor", says, fill, setup, **fields)


def _central(cause: str, says: str, fill: str = "", setup: str = "", **fields: str) -> Case:
    return _on("node1", cause, says, fill, setup, **fields)


def _host(cause: str, says: str, fill: str = "", setup: str = "", **fields: str) -> Case:
    return _on("node2", cause, says, fill, setup, **fields)


_DAEMONS = {
    "stopped switch": _host("ovs-appctl exit", "ovs-vswitchd does not answer"),
    "switch that waits for flows": _host(
        "ovs-vsctl set Open_vSwitch . other_config:flow-restore-wait=true", "waits for its flows"
    ),
    "OpenFlow versions": _host(
        "ovs-vsctl set Bridge br-int protocols=OpenFlow10,OpenFlow13", "cannot connect to br-int"
    ),
    "flow that does not parse": _host(
        "node1# ovn-nbctl acl-add db to-lport 5 'udp.dts == 1' allow", "cannot parse", then="acl-del db"
    ),
    "stopped ovn-controller": _host("ovn-ctl stop_controller", "ovn-controller does not answer"),
    "paused ovn-controller": _host("ovn-appctl -t ovn-controller debug/pause", "is paused"),
    "wrong remote": _host(f"{SET}ovn-remote=tcp:192.168.0.1:6649", "is not connected", "REMOTE=tcp:192.168.0.1:6642"),
    "pinned version": _host(
        f"node1# ovn-appctl -t ovn-northd pause && ovn-sbctl set SB_Global . "
        f"options:northd_internal_version=25.09.1-21.5.0-80.10\nnode2# {SET}ovn-match-northd-version=true",
        "applies no changes",
    ),
    "empty southbound database": _central(
        f"node1# {SET}ovn-remote=unix:/var/run/ovn/ovnsb_db.sock\n"
        "node1# ovn-appctl -t ovn-northd pause && ovn-sbctl destroy SB_Global .",
        "the southbound database is empty",
        then="node1# ovn-appctl -t ovn-northd resume\nnode1# ovn-sbctl set-connection ptcp:6642",
    ),
    "stopped ovn-northd": _central("ovn-ctl stop_northd", "ovn-northd does not answer"),
    "paused ovn-northd": _central("ovn-appctl -t ovn-northd pause", "ovn-northd is paused"),
    "late host": _central(
        "node2# ovn-appctl -t ovn-controller debug/pause\n--wait=sb sync",
        "has not applied",
        then="node2# ovn-appctl -t ovn-controller debug/resume",
    ),
    "silent host": _central(
        f"node2# {SET}ovn-remote=tcp:192.168.0.1:6649",
        "node2 may be down",
        then=f"node2# {SET}ovn-remote=tcp:192.168.0.1:6642",
    ),
    "changed system-id": _host(
        f"{SET}system-id=renamed", "system-id changed", then="node1# ovn-sbctl --if-exists chassis-del renamed"
    ),
    "unregistered host": _host(
        "node2# ovn-appctl -t ovn-controller debug/pause\nnode1# ovn-sbctl chassis-del node2", "is not registered"
    ),
    "host that cannot register": _host(
        f"ovn-ctl stop_controller && {SET}ovn-encap-ip=192.168.0.1 && ovn-ctl start_controller",
        "cannot register this host",
        options="--encap-ip=192.168.0.2",
    ),
    "unbound port": _host(
        "node2# ovn-appctl -t ovn-controller debug/pause\nnode1# ovn-sbctl clear Port_Binding vm3 chassis",
        "vm3 is not bound",
    ),
    "no remote": _host(
        "ovs-vsctl remove Open_vSwitch . external_ids ovn-remote",
        "ovn-remote is not set",
        "REMOTE=tcp:192.168.0.1:6642",
    ),
    "ovn-northd that does not compile": _central(
        f"{LOST_NORTHD}\nset NB_Global . nb_cfg=1000", "has not compiled", works=SYNC
    ),
    "ovn-northd with a wrong remote": _central(
        LOST_NORTHD, "not connected to the southbound", "REMOTES=tcp:192.168.0.1:6642", works=SYNC
    ),
    "refused patch port": _host(
        "node1# ovn-nbctl lsp-add-localnet-port db db-ln physnet1",
        "a database refuses",
        setup="node2# ovs-vsctl add-br br-x -- add-bond br-x bond0 patch-br-int-to-db-ln other 2>/dev/null; true",
        then="node2# ovs-vsctl del-br br-x",
    ),
    "old host under an unsupported ovn-northd": _central(
        OLD_CLOUD,
        "is paused, because",
        on="node2",
        quoted="then run `(.*?)`",
        then="node1# ovn-sbctl chassis-del old",
        works=SYNC,
    ),
    "crashed ovn-northd": _central("lab# stop node1 ovn-northd", "ovn-northd does not answer"),
}
_TUNNELS = {
    "misspelled tunnel type": _host(f"{SET}ovn-encap-type=geneva", "no tunnel type"),
    "foreign endpoint": _host(f"{SET}ovn-encap-ip=192.168.0.7", "not an address", "IP=192.168.0.2"),
    "misspelled one of two tunnel types": _host(
        f"{SET}ovn-encap-type=vxlan,genve", "no tunnel type", setup=f"node2# {SET}ovn-encap-type=vxlan,geneve"
    ),
    "foreign one of several endpoints": _host(
        f"{SET}ovn-encap-ip=192.168.0.2,192.168.0.7,192.168.0.22",
        "not an address",
        "IP=192.168.0.2",
        setup=f"node2# ip address add 192.168.0.22/24 dev ens3 && {SET}ovn-encap-ip=192.168.0.2,192.168.0.22",
    ),
    "transport zones": _host(
        f"{SET}ovn-transport-zones=a,b",
        "no transport zone in common",
        setup=f"node2# {SET}ovn-transport-zones=a,b,c\nnode1# {SET}ovn-transport-zones=c",
    ),
    "address family": _central(
        f"node2# {SET}ovn-encap-ip=fd00::2", "different address families", "ADDRESS=192.168.0.2"
    ),
    "large key of a port": _host(
        "node1# ovn-nbctl lsp-set-options vm3 requested-tnl-key=3000", "has the tunnel key", "KEY=30", VXLAN
    ),
    "large key of a switch": _host(
        "node1# ovn-nbctl set Logical_Switch db other_config:requested-tnl-key=5000",
        "has the tunnel key",
        "KEY=50",
        VXLAN,
    ),
    "large key of a redirect port": _central(
        "ovn-appctl -t ovn-northd pause && ovn-sbctl set Port_Binding cr-r1-outside tunnel_key=3000",
        "cr-r1-outside has",
        setup=VXLAN,
        then="node1# ovn-appctl -t ovn-northd resume",
    ),
    "remote port without a host": _central(
        "ovn-nbctl lsp-add web other -- lsp-set-type other remote", "has no host", "HOST=far", REMOTE_ZONE
    ),
    "gateway without a host": _central(
        "ovn-nbctl lrp-del-gateway-chassis r1-outside node1 -- lrp-set-gateway-chassis r1-outside gw7",
        "no host is the gateway",
        "HOST=node1 CHASSIS=node1",
        then="node1# ovn-nbctl lrp-set-gateway-chassis r1-outside node1 -- lrp-del-gateway-chassis r1-outside gw7",
    ),
    "gateway router without a host": _central(
        "ovn-nbctl set Logical_Router r2 options:chassis=nod1",
        "gateway router r2",
        "HOST=node1 CHASSIS=node1",
        f"lr-add r2 -- lrp-add r2 r2-out {MAC} 172.16.0.2/24 -- lsp-add-router-port outside outside-r2 r2-out",
    ),
    "underlay that is down": _host("ip link set ens3 down", "tunnel endpoint"),
    "small MTU of the underlay": _host("ip link set ens3 mtu 1400", "do not fit through the tunnels"),
    "blocked tunnel": _central(
        f"node2# {SET}ovn-encap-ip=192.168.0.22",
        "tunnel",
        setup=TWO_GATEWAYS,
        then=f"node2# {SET}ovn-encap-ip=192.168.0.2",
    ),
    "gateway that other zones do not know": _central(
        "ovn-nbctl lsp-add outside other -- lsp-set-type other remote", "is not announced to the other"
    ),
    "no route to a peer": _host(
        "node1# ovn-sbctl chassis-add far geneve 192.168.7.9", "no route to the tunnel peer", "GATEWAY=192.168.0.1"
    ),
    "narrow path": Case(
        "node2# ip link set ens3 mtu 1400", "doctor --probe", "drops packets of", "DEVICE=ens3", on="node2"
    ),
    "gateway on standby": _host(
        "ovs-appctl bfd/standby 600 $(ovs-vsctl --bare --columns=name find Interface type=geneve)",
        "on standby",
        setup=f"{TWO_GATEWAYS}\nnode1# sleep 10",
        on="node2",
        then="node2# ovs-appctl bfd/standby 0",
    ),
}
_PHYSICAL_NETWORKS = {
    "no bridge mapping": _central(
        "ovs-vsctl remove Open_vSwitch . external_ids ovn-bridge-mappings", "has no bridge mapping", "BRIDGE=br-ex"
    ),
    "misspelled mapping": _central(f"{SET}ovn-bridge-mappings=phsynet1:br-ex", "looks like a typo"),
    "misspelled bridge": _host(f"{SET}ovn-bridge-mappings=physnet1:br-exx", "has no bridge br-exx"),
    "missing bridge": _central("ovs-vsctl del-br br-ex", "has no bridge br-ex", "DEVICE=eth1"),
    "bridge without an uplink": _central("ovs-vsctl del-port eth1", "has no uplink", "DEVICE=eth1"),
    "uplink that is down": _central("ip link set eth1 down", "uplink of the bridge br-ex is down"),
    "address on an uplink": _central("ip address add 172.16.0.77/24 dev eth1", "which is an uplink"),
    "uplink as an access port": _central("ovs-vsctl set Port eth1 tag=7", "does not carry untagged"),
    "uplink without the VLAN": _central("ovs-vsctl set Port eth1 trunks=7", "does not carry untagged"),
    "provider bridge without flows": _host("ovs-ofctl del-flows br-ex", "br-ex has no flows"),
    "integration bridge without flows": _host("ovs-ofctl del-flows br-int", "br-int has no flows"),
    "missing flow": _host("ovs-ofctl del-flows br-int table=65", "br-int lacks"),
    "foreign flow": _host("ovs-ofctl add-flow br-int table=200,priority=7,udp,actions=drop", "of another program"),
    "dropping OpenFlow port": _host("ovs-ofctl mod-port br-int vm3 no-forward", "drops all packets"),
    "no MAC address of the host": _host(
        "node1# ovn-nbctl set Logical_Router_Port r1-outside options:redirect-type=bridged",
        "this host has no MAC address of its own on",
        "MAC=02:00:00:00:aa:02",
    ),
    "moving MAC address": _host("true", "no MAC address of its own", "MAC=02:00:00:00:aa:02", ROUTED_VLAN),
    "host that does not forward": _central(
        "ip address add 172.16.0.253/24 dev br-ex && ip link set br-ex up\n"
        "--ecmp lr-route-add r1 9.0.0.0/8 172.16.0.253".replace("ip address", "node1# ip address", 1),
        "does not forward",
        setup="node1# sysctl -w net.ipv4.ip_forward=0",
    ),
    "address of a router on the bridge": _central(
        "ip address add 172.16.0.1/24 dev br-ex && ip link set br-ex up", "take each other's packets"
    ),
    "port that the bridge has learned on its uplink": _central(
        f"outside# ip link set eth0 address {MAC} && arping -c 1 -U -I eth0 172.16.0.254; "
        "ip link set eth0 address 02:00:00:00:0e:0e && arping -c 1 -U -I eth0 172.16.0.254; true",
        "to its uplink, although",
        setup=f"{PROVIDER_VM}\nnode1# sleep 60",
    ),
    "stale MAC binding of a VM": _central(
        _wrong_binding("172.16.0.9"),
        "for 172.16.0.9 is stale",
        setup=f"{PROVIDER_VM}\nnode1# sleep 60",
    ),
    "stale MAC binding of a next hop": Case(
        _wrong_binding("172.16.0.254"),
        "doctor --probe",
        "for 172.16.0.254 is stale",
        works="node2# ip netns exec vm2 ping -c 1 -W 1 1.1.1.1",
    ),
    "silent next hop": Case(
        "outside# ip address del 172.16.0.254/24 dev eth0",
        "doctor --probe",
        "again, after you",
        then="outside# ip address add 172.16.0.254/24 dev eth0",
    ),
    "two spare cards": _host(
        f"ovs-vsctl add-br br-st && {SET}ovn-bridge-mappings=physnet1:br-ex,storage:br-st",
        "br-st has no uplink",
        "DEVICE=tap4",
        "node2# ip link add tap4 type veth peer name end4 && ip link set tap4 up && ip link set end4 up",
    ),
    "requested MTU of an uplink": _central(
        "ovs-vsctl set Interface eth1 mtu_request=1300", "mtu_request", setup=ROUTED_VLAN
    ),
}
_PORTS = {
    "missing device": _host(
        "ovs-vsctl add-port br-int gone -- set Interface gone external_ids:iface-id=spare 2>/dev/null; true",
        "cannot be used",
        setup=SPARE,
    ),
    "device that is down": _host(
        "ip link set tap4 down",
        "tap4 of spare is down",
        setup=f"{SPARE}\nnode2# ip link add tap4 type veth peer name end4 && ip link set end4 address {MAC} && ip "
        f"link set tap4 up && ip link set end4 up && ovs-vsctl add-port br-int tap4 "
        f"-- set Interface tap4 external_ids:iface-id=spare",
    ),
    "two devices for a port": _host(
        "ovs-vsctl add-port br-int twin -- set Interface twin type=internal external_ids:iface-id=vm3",
        "have the iface-id",
        "DEVICE=twin",
    ),
    "device on another bridge": _host(
        "ip link add tap4 type veth peer name end4 && ovs-vsctl add-port br-ex tap4 "
        "-- set Interface tap4 external_ids:iface-id=spare",
        "is not on br-int",
        setup=SPARE,
    ),
    "no iface-id": _host("ovs-vsctl remove Interface vm3 external_ids iface-id", "vm3 has no iface-id"),
    "misspelled iface-id": _host(f"{INTERFACE} vm3 external_ids:iface-id=vm3x", "names no logical port"),
    "interface of another port": _host(
        f"{INTERFACE} vm3 external_ids:iface-id=spare",
        "MAC address of vm3",
        setup=f"{SPARE}\nnode2# {INTERFACE} vm3 external_ids:attached-mac=02:00:00:00:01:03",
    ),
    "version of an interface": _host(f"node1# ovn-nbctl {PORT} vm3 options:iface-id-ver=2", "iface-id-ver"),
    "port requested elsewhere": _host(f"node1# ovn-nbctl {PORT} vm3 options:requested-chassis=node1", "may only be on"),
    "interface that a migration has left": _central(
        "ovs-vsctl add-port br-int twin -- set Interface twin type=internal external_ids:iface-id=vm3 "
        "external_ids:vm-uuid=5d1e",
        "end of a live migration",
        setup=f"{PORT} vm3 options:requested-chassis=node2",
    ),
    "port that another host has too": _central(
        "ovn-appctl -t ovn-controller debug/pause && "
        "ovs-vsctl add-port br-int twin -- set Interface twin type=internal external_ids:iface-id=vm3",
        "is bound to another host",
        on="node1",
        then="node1# ovn-appctl -t ovn-controller debug/resume",
    ),
    "gateway of a deleted container network": _host(
        "node1# ovn-nbctl lsp-del spare",
        "this is a host gateway",
        setup=f"{SPARE}\nnode2# ip link add tap4 type veth peer name end4 && ip link set tap4 up && "
        "ip link set end4 up && ovs-vsctl add-port br-int tap4 "
        "-- set Interface tap4 external_ids:iface-id=spare external_ids:cni-container=gateway",
    ),
    "migration": _central(
        "ovs-vsctl add-port br-int twin -- set Interface twin type=internal external_ids:iface-id=vm3",
        "may only be on",
        setup=f"{PORT} vm3 options:requested-chassis=node2",
    ),
    "changed hostname": _host(
        f"{SET}hostname=node2",
        "has changed to",
        setup=f"node2# {SET}hostname=node2.example\n{PORT} vm3 options:requested-chassis=node2.example",
    ),
    "full zone of a port": _host(
        PINGS,
        "zone of vm2 is full",
        setup=f"acl-add db to-lport 1 ip allow-related -- {PORT} vm2 options:ct-zone-limit=4",
        drops="4",
    ),
    "full zone of a router": _central(
        PINGS, "zone of r1_snat", setup="set Logical_Router r1 options:ct-zone-limit=4", drops="4"
    ),
    "full zone with a limit of the switch": _central(
        PINGS,
        "zone of r1_snat",
        setup="node1# ovs-appctl dpctl/ct-set-limits "
        "zone=$(ovn-appctl ct-zone-list | awk '/r1_snat/ {print $2}'),limit=4",
    ),
    "full conntrack table": _central(
        PINGS, "conntrack table is full", setup="node1# ovs-appctl dpctl/ct-set-maxconns 4"
    ),
}
CASES = _DAEMONS | _TUNNELS | _PHYSICAL_NETWORKS | _PORTS
