"""The checks of `--probe`. They send a few packets, only to this host's tunnel peers and to its routers' next hops."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator

from pyovn.core.listing import some_of
from pyovn.diagnostics.doctor.guests import tunneled_guests
from pyovn.diagnostics.doctor.node import Node
from pyovn.diagnostics.doctor.physical import bridge_vlan, mapped_bridges, network_of, stale, uplinks_of, wire_vlan
from pyovn.diagnostics.doctor.system import CannotCheck, Finding
from pyovn.diagnostics.doctor.tunnels import MAX_PEERS, UDP_PORTS, blocked, overhead, remote_of, route_of, tunnels, underlay_device
from pyovn.diagnostics.endpoints.lookup import plain_address
from pyovn.diagnostics.network.addresses import PortAddress, addresses_in
from pyovn.diagnostics.network.words import command
from pyovn.packet import ethernet, icmp4, ipv4
from pyovn.packet.address import parse_mac
from pyovn.packet.flow import ICMP
from pyovn.schemas import sb, vswitch
from pyovn.schemas.sb_settings import PortOptions

MAX_SWITCHES, MAX_ROUTERS = 8, 8
TRIES, INTERVAL_S = 4, 0.4
SMALL_PING = 100
_PING = ("ping", "-n", "-c", "1", "-W", "0.5", "-M", "do")
_OFCTL = ("ovs-ofctl", "-O", "OpenFlow15", "--no-names")
_NEXT_HOP = re.compile(r'\b(?:xx)?reg0 = (\d+\.\d+\.\d+\.\d+|[0-9a-f]*:[0-9a-f:]+);.*\boutport = "([^"]+)"')


def tunnel_traffic(node: Node) -> Iterator[Finding]:
    """Check that each tunnel carries packets in both directions.

    A tunnel endpoint answers nothing by itself, so the probe is a ping from a local VM to its router, injected into the tunnel. The
    other host's instance of the router answers, and the VM receives one unsolicited echo reply.
    """
    # BFD is a probe of its own, but its state is up to date only while ovs-vswitchd runs.
    _ = node.switch_version
    broken = [tunnel for tunnel in _to_probe(node) if tunnel.error or tunnel.bfd_status.get("state", "up") != "up"]
    wanted = [tunnel for tunnel in tunnels(node) if not tunnel.bfd_status and tunnel not in broken]
    pings = dict(_pings(node, wanted)) if wanted else {}
    silent = [tunnel for tunnel in wanted if tunnel.name in pings][:MAX_PEERS]
    unprobed = [remote_of(tunnel) for tunnel in wanted if tunnel not in silent]
    before = _received(node) if silent else {}
    for _ in range(TRIES):
        for tunnel in silent:
            node.system.run(*_OFCTL, "packet-out", node.integration_bridge, pings[tunnel.name])
        if silent:
            node.system.sleep(INTERVAL_S)
            after = _received(node)
            silent = [tunnel for tunnel in silent if after.get(tunnel.ofport) == before.get(tunnel.ofport)]
    yield from (blocked(tunnel, f"{TRIES} pings through {tunnel.name} got no reply") for tunnel in silent)
    if unprobed:
        raise CannotCheck(
            f"{some_of(unprobed)}: a probe needs a routed switch with VMs on both hosts, and at most {MAX_PEERS} hosts get one"
        )
    if broken:
        raise CannotCheck(f"{some_of([remote_of(tunnel) for tunnel in broken])}: a tunnel that is down is not probed")


def _to_probe(node: Node) -> list[vswitch.Interface]:
    """The tunnels to other hosts. Raises `CannotCheck` if one interface serves all of them, if they may be missing or outdated because
    the host is not known to be registered, or if ovs-vswitchd is down, which may cut off the tunnel endpoint too.
    """
    _ = node.chassis, node.switch_version
    found = tunnels(node)
    if not found and any(row.type in UDP_PORTS and remote_of(row) == "flow" for row in node.bridges.get(node.integration_bridge, ())):
        raise CannotCheck("flow-based tunnels are not probed")
    return found


def _received(node: Node) -> dict[int | None, int]:
    found = re.findall(r"port +(\d+): rx pkts=(\d+)", node.system.run(*_OFCTL, "dump-ports", node.integration_bridge))
    return {int(port): int(count) for port, count in found}


def _pings(node: Node, wanted: list[vswitch.Interface]) -> Iterator[tuple[str, str]]:
    """For each tunnel that can be probed, the argument of `ovs-ofctl packet-out`."""
    vms = {row.datapath: row for row in node.bound_ports if not row.type and _ipv4(row) and row.datapath not in node.localnets}
    ips: dict[str | None, frozenset[str]] = {row.uuid: row.ips for row in node.all_chassis}
    for switch, vm in list(vms.items())[:MAX_SWITCHES]:
        ports = node.ports_on([switch])
        sides = {PortOptions.peer(row.options): row for row in ports if row.type == "patch"}
        router = next((row for row in node.bindings("logical_port", sides) if _ipv4(row)), None)
        hosts = {ip for row in ports for ip in ips.get(row.chassis, ())}
        if router:
            for datapath in node.rows(sb.DatapathBinding, "tunnel_key", "_uuid", [switch]):
                keys = datapath.tunnel_key, vm.tunnel_key, sides[router.logical_port].tunnel_key
                frame = _echo_request(_ipv4(vm)[0], _ipv4(router)[0])
                yield from ((tunnel.name, _packet_out(tunnel, frame, keys)) for tunnel in wanted if remote_of(tunnel) in hosts)


def _ipv4(binding: sb.PortBinding) -> list[PortAddress]:
    return [address for address in addresses_in(binding.mac) if not address.ipv6]


def _echo_request(source: PortAddress, target: PortAddress) -> bytes:
    packet = ipv4.Ipv4(source.ip, target.ip, ICMP, icmp4.build(icmp4.echo(icmp4.ECHO_REQUEST, 0, 0, b"pyovn doctor")))
    return ethernet.build(ethernet.Ethernet(target.mac, source.mac, ethernet.TYPE_IPV4, ipv4.build(packet)))


def _packet_out(tunnel: vswitch.Interface, frame: bytes, keys: tuple[int, int, int]) -> str:
    """The `packet-out` argument that sends a frame into a tunnel, with the tunnel keys encoded as in ovn-architecture(7)."""
    datapath, inport, outport = keys
    if tunnel.type == "vxlan":
        fields = f"set_field:{outport << 12 | datapath}->tun_id"
    else:
        fields = f"set_field:{datapath}->tun_id,set_field:{inport << 16 | outport:#x}->tun_metadata0"
    return f"in_port=controller packet={frame.hex()} actions={fields},output:{tunnel.ofport}"


def path_mtus(node: Node) -> Iterator[Finding]:
    """Check that the underlay network carries the largest packets of the tunnels."""
    vm = max(tunneled_guests(node, 0) if _to_probe(node) else (), key=lambda vm: (vm.sure_mtu, not vm.doubt), default=None)
    if vm is None or not vm.sure_mtu:
        return
    peers = {remote_of(tunnel): tunnel for tunnel in tunnels(node)[:MAX_PEERS]}
    sizes = {peer: min(vm.sure_mtu + overhead(tunnel), underlay_device(node, tunnel)["mtu"]) for peer, tunnel in peers.items()}
    unsent: dict[str, str] = {}
    suspects = _lost_pings(node, sizes, unsent)
    silent = _lost_pings(node, dict.fromkeys(suspects, SMALL_PING), unsent)
    # Repeat the large ping, because the first one may only have been late, for example while the peer's MAC address was resolved.
    narrow = _lost_pings(node, {peer: sizes[peer] for peer in suspects if peer not in silent and peer not in unsent}, unsent)
    if not vm.doubt:
        for peer in narrow:
            problem = f"the path to {peer} drops packets of {sizes[peer]} bytes, which the tunnel needs"
            fix = f"ip link set DEVICE mtu {sizes[peer]}  # on every hop"
            yield Finding(problem, "a small ping is answered, and one of that size is not", fix)
    absent = {peer: _absent_neighbor(node, peers[peer]) for peer in silent}
    yield from filter(None, absent.values())
    if unsent:
        raise CannotCheck(f"cannot send pings to {some_of(list(unsent))}: {next(iter(unsent.values()))}")
    if narrow and vm.doubt:
        raise CannotCheck(vm.doubt)
    if unanswered := [peer for peer, finding in absent.items() if finding is None]:
        raise CannotCheck(f"no reply to pings from {some_of(unanswered)}")


def _absent_neighbor(node: Node, tunnel: vswitch.Interface) -> Finding | None:
    """The finding if a peer on the local link has just been pinged, and did not even answer ARP or ND. A firewall may drop only pings."""
    peer, route = remote_of(tunnel), route_of(node, tunnel)
    if route.keys() & {"gateway", "via"}:
        return None
    neighbors = json.loads(node.system.run("ip", "-j", "neighbor", "show", "to", peer, "dev", route["dev"]))
    if all({"FAILED", "INCOMPLETE"}.isdisjoint(row.get("state", ())) for row in neighbors):
        return None
    host = next((node.titles([row.name]) for row in node.all_chassis if peer in row.ips), "that host")
    evidence = f"{'neighbor solicitations' if ':' in peer else 'ARP requests'} for it on {route['dev']} get no reply"
    fix = f"pyovn doctor  # on {host}; if it is healthy, compare its ovn-encap-ip with this address, and check the link between the hosts"
    return Finding(f"the tunnel peer {peer} is absent: its host is down, is cut off, or has another address", evidence, fix)


def _lost_pings(node: Node, sizes: dict[str, int], unsent: dict[str, str]) -> list[str]:
    """Ping all addresses at once, each with a packet of its size, and return those that the packet did not reach or that did not answer.

    If a ping cannot be sent, its address is added to `unsent` instead, with the error.
    """
    commands = [(*_PING, "-s", str(size - (48 if ":" in address else 28)), address) for address, size in sizes.items()]
    try:
        ends = dict(zip(sizes, node.system.run_together(commands), strict=True))
    except CannotCheck as error:
        unsent.update(dict.fromkeys(sizes, str(error)))
        return []
    for address, (status, message) in ends.items():
        # "Message too long" counts as a loss: the kernel has learned that the path's MTU is smaller.
        if status and (status != 1 or message) and "too long" not in message:
            unsent[address] = message or "ping failed"
    return [address for address, end in ends.items() if end.status and address not in unsent]


def next_hops(node: Node) -> Iterator[Finding]:
    """Check that each next hop on a physical network answers ARP or ND with the MAC address that the router has learned. A next hop
    with a static MAC binding does not have to answer.
    """
    answers: dict[tuple[str, int, str], str] = {}
    for port, localnets in node.gateway_ports[:MAX_ROUTERS]:
        flows = node.rows(sb.LogicalFlow, "actions", "logical_datapath", [port.datapath])
        hops = {found[1] for flow in flows if (found := _NEXT_HOP.search(flow.actions)) and found[2] == port.logical_port}
        learned = node.rows(sb.MACBinding, "logical_port ip mac", "ip", sorted(hops))
        bindings = {row.ip: row for row in learned if row.logical_port == port.logical_port}
        ports = node.ports_on([localnets[0].datapath]) if hops else []
        inside = {str(address) for row in ports for address in addresses_in(row.mac)}
        static = node.rows(sb.StaticMACBinding, "ip", "logical_port", [port.logical_port]) if hops else []
        for hop in sorted(hops - inside - {plain_address(row.ip) for row in static}):
            asked = *_uplink(node, localnets), hop
            article, request, protocol = ("a", "neighbor solicitation", "icmp6") if ":" in hop else ("an", "ARP request", "arp")
            if asked not in answers and not answers.setdefault(asked, node.system.ask_for_mac(*asked)):
                problem = f"the next hop {hop} of {port.logical_port} does not answer"
                evidence = f"{article} {request} on {asked[0]} got no reply"
                yield Finding(problem, evidence, command("tcpdump", "-eni", asked[0], protocol))
            if answers[asked] and hop in bindings and parse_mac(bindings[hop].mac) != parse_mac(answers[asked]):
                yield stale(bindings[hop], f"{answers[asked]} answers {request}s for that address")
    if len(node.gateway_ports) > MAX_ROUTERS:
        raise CannotCheck(f"only {MAX_ROUTERS} of this host's {len(node.gateway_ports)} gateway ports were probed")


def _uplink(node: Node, localnets: list[sb.PortBinding]) -> tuple[str, int]:
    """The device and VLAN by which frames from these localnet ports leave this host."""
    for localnet in localnets:
        bridge = mapped_bridges(node).get(network_of(localnet), "")
        if bridge in node.bridges:
            for row in uplinks_of(node, bridge):
                vlan = wire_vlan(node.port_of[row.name], bridge_vlan(node, bridge, localnet))
                if row.name in node.devices and row.link_state != "down" and vlan is not None:
                    return row.name, vlan
    networks = sorted(set(map(network_of, localnets)))
    own = [network for network in networks if network in mapped_bridges(node)]
    raise CannotCheck(f"the physical network {' or '.join(own or networks)} has no working uplink device")
