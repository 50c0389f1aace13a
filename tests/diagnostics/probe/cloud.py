"""The simulated cloud in which probes are tested.

vm1, vm4 on n1 ─ web ─ r1 ─ db ─ vm2 on n2        p1 on n1, p2 on n2 ─ VLAN 100 ─ 172.16.1.1
vm3 on n2      ─┘      └─ outside (gateway n1) ─ 172.16.0.1, behind it 1.1.1.1

`web` has DHCP and IPv6. Both switches track connections, and drop what their VMs have not asked for, except ICMP and
TCP port 80 or 81.
"""

import json
from dataclasses import replace
from unittest.mock import patch

from pyovn.diagnostics.tools.probe.headers import headers_of
from pyovn.lab import Network
from pyovn.lab.ovn_tools.probe_capture import NodeCapture
from pyovn.lab.underlay import Underlay
from pyovn.packet import dns, ethernet, ipv4, udp
from pyovn.packet.address import parse_ipv4


def build():
    net = Network()
    net.node("n1", "192.168.0.1", central=True)
    net.node("n2", "192.168.0.2")
    net.overlay()
    net.nbctl("set-connection", "ptcp:6641")
    net.switch("web", "10.0.1.0/24", "fd00:1::/64", dhcp=True)
    net.switch("db", "10.0.2.0/24", "fd00:2::/64")
    net.router("r1", "web", "db", outside="172.16.0.10/24", gateway="n1")
    net.must("outside", "ip addr add 1.1.1.1/32 dev eth0")
    for name, switch, host in (("vm1", "web", "n1"), ("vm2", "db", "n2"), ("vm3", "web", "n2"), ("vm4", "web", "n1")):
        net.vm(name, switch, host=host)
        net.must(name, "python3 -m http.server 80 &")
    for switch, ports in (("web", ("vm1", "vm3", "vm4")), ("db", ("vm2",))):
        net.nbctl("pg-add", f"{switch}_vms", *ports)
        net.acl(switch, "ip", "allow-related", direction="from-lport", priority=10)
        net.acl(switch, "icmp || tcp.dst == {80, 81}", "allow-related", priority=20)
        net.acl(switch, f"ip && outport == @{switch}_vms", "drop", priority=10)
    _add_provider_vlan(net)
    net.sync()
    return net


def _add_provider_vlan(net):
    net.switch("vlan", "172.16.1.0/24", dhcp=True)
    net.nbctl(
        "lsp-add-localnet-port",
        "vlan",
        "vlan-wire",
        "outside",
        "--",
        "set",
        "Logical_Switch_Port",
        "vlan-wire",
        "tag_request=100",
    )
    net.must(
        "outside",
        "ip link add link eth0 name v100 type vlan id 100 && ip link set v100 up && ip addr add 172.16.1.1/24 dev v100",
    )
    net.vm("p1", "vlan", host="n1", address="172.16.1.11")
    net.vm("p2", "vlan", host="n2", address="172.16.1.12")


def nb(net, line):
    net.must("n1", f"ovn-nbctl --wait=hv {line}")


def probe(net, words, host="n1"):
    """The exit status and the output of `pyovn why --probe`."""
    done = net.sh(host, f"pyovn why --probe {words}")
    return done.status, done.out + done.err


def while_waiting(net, command, *, waiter, sender="", sent="", send=None):
    """The outcome of a command on a host that waits for a probe.

    The sender's host runs it, or the line `sent`, as soon as the other one captures. The function `send` replaces
    that.
    """
    frames = NodeCapture.frames

    def send_first(capture, wait_s):
        NodeCapture.frames = frames
        if send:
            send()
        else:
            net.sh(sender, sent or command)
        return frames(capture, wait_s)

    with patch.object(NodeCapture, "frames", send_first):
        return net.sh(waiter, command)


def capture(net, words, sent, *, host="n1", sender="vm1"):
    """The exit status and the output of `pyovn why --capture`, while a machine runs the line `sent`."""
    command = f"pyovn why --nb=tcp:192.168.0.1:6641 --capture {words}"
    done = while_waiting(net, command, waiter=host, sender=sender, sent=sent)
    return done.status, done.out + done.err


def faults(net, host="n1", option="--probe"):
    """The faults that `pyovn doctor` finds."""
    return [fault for check in checks(net, host, option).values() for fault in check["faults"]]


def checks(net, host="n1", option="--probe"):
    return {check["name"]: check for check in json.loads(net.sh(host, f"pyovn doctor --json {option}").out)["checks"]}


def filter_frames(net, host, device, keeps):
    """Let the physical network carry only those frames of a device for which `keeps(frame)` is true.

    Returns the undo function.
    """
    card = net.host(host).devices.find(device)
    far = card.far
    card.far = lambda frame: far(frame) if keeps(frame) else None
    return lambda: setattr(card, "far", far)


def cut_one_way(net):
    """Let n2 get no tunnel packets. Returns the function that undoes it."""
    node = net.nodes["n2"]
    node.receive_datagram = lambda *datagram: None
    return lambda: delattr(node, "receive_datagram")


def translate_source(net, old, new):
    """Let a NAT between the hosts change one source address of tunnel packets. Returns the function that undoes it."""
    send = Underlay.send

    def translated(underlay, parcel):
        send(underlay, replace(parcel, source=parse_ipv4(new)) if parcel.source == parse_ipv4(old) else parcel)

    Underlay.send = translated
    return lambda: setattr(Underlay, "send", send)


def serve_dns(net, address, records, error=0):
    """Let the machine `outside` answer the DNS queries for an address. Returns the function that stops it."""
    device = net.host("outside").devices.find("eth0")

    def answer(seen):
        query = headers_of(seen.frame)
        if seen.outwards or query is None or query.destination != parse_ipv4(address) or query.number(2) != dns.PORT:
            return
        asked = dns.parse(query.body[8:])
        answers = (dns.Answer(dns.A, 60, parse_ipv4(records[asked.name]).to_bytes(4)),) if asked.name in records else ()
        code = error or (3 if asked.name and not answers else 0)
        message = dns.build(dns.Dns(asked.ident, dns.RESPONSE | code, asked.name, asked.type, answers))
        datagram = udp.build(udp.Udp(dns.PORT, query.number(0), message), query.destination, query.source)
        packet = ipv4.build(ipv4.Ipv4(query.destination, query.source, ipv4.UDP, datagram))
        net.world.after(
            0, lambda: device.send(ethernet.build(ethernet.Ethernet(query.source_mac, device.stack.mac, 0x800, packet)))
        )

    device.taps.append(answer)
    return lambda: device.taps.remove(answer)
