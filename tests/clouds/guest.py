"""The programs that run inside the machines: `serve NAME`, `vlan DEVICE TAG`, `bfd`, `nova` and `systemd`."""

import contextlib
import fcntl
import http.server
import os
import select
import socket
import struct
import sys
import threading

TCP_PORTS = (22, 80, 443, 5432, 8080, 8081)
UDP_PORTS = (53, 5000, 5001)
DOWNLOAD_SIZE = 2_000_000
MAX_DATAGRAM = 70_000

_IP_PKTINFO = 8
_SOL_PACKET = 263
_PACKET_AUXDATA = 8
_HAS_TAG = 16
_ETH_P_ALL = 3
_TUNSETIFF = 0x400454CA
_TAP_WITHOUT_HEADER = 0x1002
_BFD = struct.Struct("!4B5I")
_BFD_INIT = 2
_BFD_UP = 3
_BFD_POLL = 0x20
_DBUS_ANSWERS = {b"AUTH": b"REJECTED EXTERNAL", b"NEGOTIATE_UNIX_FD": b"AGREE_UNIX_FD"}
_DBUS_REPLY = b"l\2\1\1" + struct.pack("<III", 0, 1, 8) + b"\5\1u\0"
"""A reply without a body, up to the serial number of its call."""
_WANTED = {
    socket.AF_INET: (socket.IPPROTO_IP, (_IP_PKTINFO, socket.IP_RECVTOS)),
    socket.AF_INET6: (socket.IPPROTO_IPV6, (socket.IPV6_RECVPKTINFO, socket.IPV6_RECVTCLASS)),
}
"""The socket options that report a datagram's destination address and traffic class."""


def serve(name):
    """Answer each request with this machine's name and the client's address.

    For UDP, the DSCP and the request's size follow.
    """
    listeners = []
    for family in (socket.AF_INET, socket.AF_INET6):
        listeners += [_bound(family, socket.SOCK_DGRAM, port) for port in UDP_PORTS]
    for family in (socket.AF_INET6, socket.AF_INET):
        listeners += [socket.create_server(("", port), family=family) for port in reversed(TCP_PORTS)]
    while True:
        for listener in select.select(listeners, [], [])[0]:
            with contextlib.suppress(OSError):
                (_accept if listener.type == socket.SOCK_STREAM else _answer_datagram)(listener, name)


def _bound(family, kind, port):
    listener = socket.socket(family, kind)
    level, options = _WANTED[family]
    for option in (*options, socket.IPV6_V6ONLY) if family == socket.AF_INET6 else options:
        listener.setsockopt(level, option, 1)
    listener.bind(("", port))
    return listener


def _accept(listener, name):
    connection, client = listener.accept()
    threading.Thread(target=_talk, args=(connection, f"{name} {client[0]}\n".encode()), daemon=True).start()


def _talk(connection, answer):
    with connection, contextlib.suppress(OSError):
        while request := connection.recv(65536):
            connection.sendall(bytes(DOWNLOAD_SIZE) if request == b"download" else answer)


def _answer_datagram(listener, name):
    request, controls, _, client = listener.recvmsg(MAX_DATAGRAM, 200)
    traffic_class = next(data[0] for _, kind, data in controls if kind in (socket.IP_TOS, socket.IPV6_TCLASS))
    own_address = [control for control in controls if control[1] in (_IP_PKTINFO, socket.IPV6_PKTINFO)]
    answer = f"{name} {client[0]} {traffic_class >> 2} {len(request)} ".encode().ljust(len(request))
    listener.sendmsg([answer], own_address, 0, client)


def vlan(device, tag):
    """Relay between a VLAN of a device and the new TAP device `vlanTAG`, because not every kernel has VLAN devices."""
    tap = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(tap, _TUNSETIFF, struct.pack("16sH", f"vlan{tag}".encode(), _TAP_WITHOUT_HEADER))
    trunk = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(_ETH_P_ALL))
    trunk.bind((device, 0))
    trunk.setsockopt(_SOL_PACKET, _PACKET_AUXDATA, 1)
    while True:
        for ready in select.select([trunk, tap], [], [])[0]:
            with contextlib.suppress(OSError):
                (_untag if ready is trunk else _tag)(trunk, tap, int(tag))


def _untag(trunk, tap, tag):
    frame, controls, _, sender = trunk.recvmsg(MAX_DATAGRAM, 100)
    status, *_, tci, _ = struct.unpack("IIIHHHH", controls[0][2])
    if sender[2] != socket.PACKET_OUTGOING and status & _HAS_TAG and tci & 0xFFF == tag:
        os.write(tap, frame)


def _tag(trunk, tap, tag):
    frame = os.read(tap, MAX_DATAGRAM)
    trunk.send(frame[:12] + struct.pack("!HH", 0x8100, tag) + frame[12:])


def bfd():
    """Take the passive role in BFD sessions (RFC 5880, RFC 5881): answer each control packet with the state that
    follows the peer's.
    """
    receiver, sender = (socket.socket(socket.AF_INET, socket.SOCK_DGRAM) for _ in range(2))
    receiver.bind(("", 3784))
    sender.bind(("", 49152))
    sender.setsockopt(socket.IPPROTO_IP, socket.IP_TTL, 255)
    while True:
        packet, (peer, _) = receiver.recvfrom(MAX_DATAGRAM)
        _, flags, _, _, discriminator, _, interval, _, _ = _BFD.unpack_from(packet)
        state = _BFD_INIT if flags >> 6 < _BFD_INIT else _BFD_UP
        final = (flags & _BFD_POLL) >> 1
        sender.sendto(
            _BFD.pack(1 << 5, state << 6 | final, 5, _BFD.size, 1, discriminator, interval, interval, 0), (peer, 3784)
        )


class _Metadata(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = self.headers.get("X-Instance-ID", "").encode()
        self.send_response(200)
        self.send_header("Content-Type", "text/plain")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def nova():
    """A mock of Nova's metadata service on the loopback device. It answers with the id of the instance that asks."""
    http.server.ThreadingHTTPServer(("127.0.0.1", 8775), _Metadata).serve_forever()


def systemd():
    """A mock of systemd's private D-Bus socket. It accepts a client, and gives each call an empty reply."""
    listener = socket.create_server("/run/systemd/private", family=socket.AF_UNIX)
    while True:
        with listener.accept()[0] as connection, connection.makefile("rb") as stream:
            while (line := stream.readline().strip(b"\0\r\n")) not in (b"BEGIN", b""):
                connection.sendall(_DBUS_ANSWERS.get(line, b"OK " + b"0" * 32) + b"\r\n")
            while header := stream.read(16):
                body_size, serial, fields_size = struct.unpack("<4xIII", header)
                stream.read(fields_size + -fields_size % 8 + body_size)
                connection.sendall(_DBUS_REPLY + struct.pack("<I", serial))


if __name__ == "__main__":
    {"serve": serve, "vlan": vlan, "bfd": bfd, "nova": nova, "systemd": systemd}[sys.argv[1]](*sys.argv[2:])
