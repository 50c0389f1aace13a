"""The logical network of a busy host, and its traffic.

VM number n belongs to tenant n % TENANTS. A tenant's VMs alternate between its two networks. Each VM has a floating
IPv4 address and a routed IPv6 address. Its security group admits port 80 from everywhere, and everything from the
tenant's other VMs.

The provider network is a VLAN, and about a third of the VMs are on a remote host. That host does not exist: the
benchmark binds its ports, and sends the Geneve packets that it would send.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import partial
from ipaddress import ip_address
from random import Random
from struct import pack

from pyovn.packet.checksum import checksum

TENANTS = 20
OUTSIDE = "0a:ff:00:00:00:01"
"""The MAC address of the provider network's router, behind the port `out`."""
VLAN = 100
LOCAL_END, REMOTE_END = ("0a:fc:00:00:00:01", "192.0.2.1"), ("0a:fc:00:00:00:64", "192.0.2.100")
"""The MAC and IP addresses of the tunnel's ends. The remote one is behind the port `under`."""

TunnelKeys = Mapping[str, tuple[int, int]]
"""For each logical port, the tunnel keys of its datapath and of itself."""
Packets = list[tuple[str, bytes]]
"""Pairs of an ingress port name and a frame."""


def _place(vm: int) -> tuple[int, int, int]:
    """A VM's tenant, network and host number."""
    return vm % TENANTS, vm // TENANTS % 2, 10 + vm // TENANTS


def is_remote(vm: int) -> bool:
    """Whether one of the first VMs is on the remote host."""
    return vm // TENANTS % 3 == 1


def _addresses(tenant: int, network: int, host: int) -> tuple[str, str, str]:
    return (
        f"0a:00:00:{tenant:02x}:{network:02x}:{host:02x}",
        f"10.{tenant}.{network}.{host}",
        f"2001:db8:{tenant + 1}:{network}::{host}",
    )


def _floating_ip(vm: int) -> str:
    return f"198.18.{1 + vm // 250}.{1 + vm % 250}"


def _gateway_mac(tenant: int) -> str:
    return f"0a:fe:00:00:00:{tenant:02x}"


def vm_commands(vm: int, *, joins: bool = False) -> list[str]:
    """The `ovn-nbctl` commands that add a VM, with ~ for a space within an argument.

    `joins` also adds it to its security group.
    """
    tenant, network, host = _place(vm)
    addresses = "~".join(_addresses(tenant, network, host))
    if joins:
        port = (
            f'--id=@vm{vm} create Logical_Switch_Port name=vm{vm} addresses="{addresses}" port_security="{addresses}"'
        )
        return [
            port,
            f"add Logical_Switch net{tenant}-{network} ports @vm{vm}",
            f"add Port_Group group{tenant} ports @vm{vm}",
        ]
    port = [
        f"lsp-add net{tenant}-{network} vm{vm}",
        f"lsp-set-addresses vm{vm} {addresses}",
        f"lsp-set-port-security vm{vm} {addresses}",
    ]
    return [*port, f"lr-nat-add router{tenant} dnat_and_snat {_floating_ip(vm)} {addresses.split('~')[1]}"]


def provider_port(number: int) -> str:
    """The commands for a VM on the provider network."""
    high, low = divmod(number, 250)
    return (
        f"lsp-add public public{number} "
        f"-- lsp-set-addresses public{number} 0a:fd:00:00:{high:02x}:{low:02x}~198.18.{100 + high}.{low + 1}"
    )


def network_commands(vms: int, gateways: list[str]) -> Iterator[str]:
    """The commands for the whole network."""
    yield from ("ls-add public", "lsp-add-localnet-port public physical physnet")
    yield f"set Logical_Switch_Port physical tag_request={VLAN}"
    for tenant in range(TENANTS):
        yield from _router_commands(tenant, gateways)
        members = range(tenant, vms, TENANTS)
        yield from (command for vm in members for command in vm_commands(vm))
        group = f"group{tenant}"
        yield f"pg-add {group} " + " ".join(f"vm{vm}" for vm in members)
        yield from (
            f"acl-add {group} {way}-lport 1001 {port}==@{group}&&ip drop"
            for way, port in (("from", "inport"), ("to", "outport"))
        )
        yield f"acl-add {group} from-lport 1002 inport==@{group}&&ip allow-related"
        for match in ("udp.dst==80", "tcp.dst=={22,80,443}", f"ip4.src==${group}_ip4", f"ip6.src==${group}_ip6"):
            yield f"acl-add {group} to-lport 1002 outport==@{group}&&{match} allow-related"
        backends = ",".join(f"{_addresses(*_place(vm))[1]}:80" for vm in members)
        yield f"lb-add balancer{tenant} 172.30.0.{tenant + 1}:80 {backends} udp"
        yield from (f"ls-lb-add net{tenant}-{network} balancer{tenant}" for network in (0, 1))


def _router_commands(tenant: int, gateways: list[str]) -> Iterator[str]:
    router = f"router{tenant}"
    uplink = f"uplink{tenant}"
    yield from (
        f"lr-add {router}",
        f"lrp-add {router} {uplink} {_gateway_mac(tenant)} 198.18.0.{10 + tenant}/16 2001:db8::{10 + tenant}/64",
    )
    yield f"lsp-add-router-port public {uplink}-peer {uplink}"
    yield from (f"lrp-set-gateway-chassis {uplink} {name} {100 - rank}" for rank, name in enumerate(gateways))
    yield f"lr-nat-add {router} snat 198.18.0.{10 + tenant} 10.{tenant}.0.0/16"
    for everything, hop in (("0.0.0.0/0", "198.18.0.1"), ("::/0", "2001:db8::1")):
        yield from (f"lr-route-add {router} {everything} {hop}", f"static-mac-binding-add {uplink} {hop} {OUTSIDE}")
    for network in (0, 1):
        name = f"net{tenant}-{network}"
        mac, ipv4, ipv6 = _addresses(tenant, network, 1)
        yield from (f"ls-add {name}", f"lrp-add {router} to-{name} {mac} {ipv4}/24 {ipv6}/64")
        yield f"lsp-add-router-port {name} from-{name} to-{name}"


def between_vms(vms: int, port: int, keys: TunnelKeys) -> Packets:
    """One packet from each VM to each other VM of its tenant over both IPv4 and IPv6, unless both are remote.

    Each local VM also sends one to the tenant's load balancer.
    """
    packets = []
    for vm in range(vms):
        tenant, network, _ = _place(vm)
        own = _addresses(*_place(vm))
        router = _addresses(tenant, network, 1)[0]
        if not is_remote(vm):
            packets.append((f"vm{vm}", datagram(own[0], router, (own[1], f"172.30.0.{tenant + 1}"), (port, 80))))
        for peer in range(tenant, vms, TENANTS):
            if peer != vm and not (is_remote(vm) and is_remote(peer)):
                packets += [_to_vm(vm, peer, family, partial(datagram, ports=(port, 5000)), keys) for family in (1, 2)]
    return packets


def segment_to_vm(vm: int, peer: int, header: tuple[int, int, int, int, int], keys: TunnelKeys) -> tuple[str, bytes]:
    """An empty TCP segment over IPv4.

    `header` has its ports, its sequence and acknowledgment numbers, and its flags.
    """
    return _to_vm(vm, peer, 1, partial(_segment, header=header), keys)


def _to_vm(
    vm: int, peer: int, family: int, frame: Callable[[str, str, tuple[str, str]], bytes], keys: TunnelKeys
) -> tuple[str, bytes]:
    """`frame` makes a frame from its source and destination MAC addresses and its IP addresses."""
    tenant, network, _ = _place(vm)
    peer_network = _place(peer)[1]
    own = _addresses(*_place(vm))
    other = _addresses(*_place(peer))
    ends = own[family], other[family]
    if not is_remote(vm):
        return f"vm{vm}", frame(
            own[0], other[0] if peer_network == network else _addresses(tenant, network, 1)[0], ends
        )
    if peer_network == network:
        return _tunnelled(keys[f"vm{vm}"], keys[f"vm{peer}"], frame(own[0], other[0], ends))
    routed = frame(_addresses(tenant, peer_network, 1)[0], other[0], ends)
    return _tunnelled(keys[f"from-net{tenant}-{peer_network}"], keys[f"vm{peer}"], routed)


def _tunnelled(inport: tuple[int, int], outport: tuple[int, int], frame: bytes) -> tuple[str, bytes]:
    geneve = pack(">BBHIHBBHH", 2, 0x40, 0x6558, inport[0] << 8, 0x102, 0x80, 1, inport[1], outport[1])
    return "under", datagram(REMOTE_END[0], LOCAL_END[0], (REMOTE_END[1], LOCAL_END[1]), (50000, 6081), geneve + frame)


def from_clients(vms: int, clients: Iterable[int], port: int, keys: TunnelKeys) -> Packets:
    """For each external client, an IPv4 and an IPv6 request to a VM; then all replies.

    The clients' addresses are random, like those on the internet.
    """
    requests = []
    replies = []
    for client in clients:
        random = Random(client)
        vm = client % vms
        tenant, network, host = _place(vm)
        mac, ipv4, ipv6 = _addresses(tenant, network, host)
        router = _addresses(tenant, network, 1)[0]
        stranger4 = ip_address(random.choice(_FIRST_BYTES) << 24 | random.getrandbits(24))
        stranger6 = ip_address(random.randrange(0x2400, 0x2C10) << 112 | random.getrandbits(112))
        for stranger, public, own in ((str(stranger4), _floating_ip(vm), ipv4), (str(stranger6), ipv6, ipv6)):
            request = datagram(OUTSIDE, _gateway_mac(tenant), (stranger, public), (port, 80))
            requests.append(("out", request[:12] + pack(">HH", 0x8100, VLAN) + request[12:]))
            if is_remote(vm):
                routed = datagram(_gateway_mac(tenant), OUTSIDE, (own, stranger), (80, port))
                replies.append(_tunnelled(keys[f"to-net{tenant}-{network}"], keys[f"cr-uplink{tenant}"], routed))
            else:
                replies.append((f"vm{vm}", datagram(mac, router, (own, stranger), (80, port))))
    return requests + replies


_FIRST_BYTES = [byte for byte in range(1, 224) if byte not in (10, 127, 172, 198)]


def datagram(
    source_mac: str, target_mac: str, ends: tuple[str, str], ports: tuple[int, int], payload: bytes = bytes(18)
) -> bytes:
    """An Ethernet frame with a UDP datagram over IPv4 or IPv6."""
    macs = bytes.fromhex((target_mac + source_mac).replace(":", ""))
    addresses = b"".join(ip_address(end).packed for end in ends)
    udp = pack(">4H", *ports, 8 + len(payload), 0) + payload
    udp = udp[:6] + pack(">H", checksum(addresses + pack(">HH", 17, len(udp)) + udp) or 0xFFFF) + udp[8:]
    if len(addresses) > 8:
        return macs + pack(">HIHBB", 0x86DD, 6 << 28, len(udp), 17, 64) + addresses + udp
    return _ipv4_frame(macs, addresses, 17, udp)


def _segment(source_mac: str, target_mac: str, ends: tuple[str, str], header: tuple[int, int, int, int, int]) -> bytes:
    macs = bytes.fromhex((target_mac + source_mac).replace(":", ""))
    addresses = b"".join(ip_address(end).packed for end in ends)
    tcp = pack(">HHIIBBHHH", *header[:4], 0x50, header[4], 60000, 0, 0)
    tcp = tcp[:16] + pack(">H", checksum(addresses + pack(">HH", 6, len(tcp)) + tcp)) + tcp[18:]
    return _ipv4_frame(macs, addresses, 6, tcp)


def _ipv4_frame(macs: bytes, addresses: bytes, protocol: int, payload: bytes) -> bytes:
    header = pack(">BBHIBBH", 0x45, 0, 20 + len(payload), 0, 64, protocol, 0) + addresses
    return macs + b"\x08\x00" + header[:10] + pack(">H", checksum(header)) + addresses + payload
