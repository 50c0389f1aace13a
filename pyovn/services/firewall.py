"""`ovs-ctl enable-protocol`: lets the packets of a tunnel protocol pass the host's iptables."""

from __future__ import annotations

import shutil
import socket
from itertools import pairwise

from pyovn.services.commands import ServiceError, run

MAX_PORT = 65535


def enable_protocol(protocol: str, source_port: str, destination_port: str) -> str:
    """Add an iptables rule that accepts the protocol and ports, unless one exists; returns a message.

    A host without iptables needs no rule.
    """
    number = _number(protocol)
    if number is None:
        raise ServiceError(f"unknown protocol {protocol}")
    ports = {option: port for option, port in (("--sport", source_port), ("--dport", destination_port)) if port}
    for option, port in ports.items():
        if not (port.isdecimal() and int(port) <= MAX_PORT):
            raise ServiceError(f"{option}={port}: not a port number")
    what = (
        protocol
        + (f" from port {source_port}" if source_port else "")
        + (f" to port {destination_port}" if destination_port else "")
    )
    if not shutil.which("iptables"):
        return f"There is no iptables, so no rule was added for {what}."
    try:
        rules = [dict(pairwise(line.split())) for line in run("iptables", "-S", "INPUT").splitlines()]
    except ServiceError as error:
        return f"iptables does not list its rules ({error}), so none was added for {what}."
    if any(_number(rule.get("-p", "")) == number and ports.items() <= rule.items() for rule in rules):
        return f"iptables has a rule for {what} already."
    run(
        "iptables", "-I", "INPUT", "-p", str(number), *(word for pair in ports.items() for word in pair), "-j", "ACCEPT"
    )
    return f"iptables accepts {what}."


def _number(protocol: str) -> int | None:
    """The number of an IP protocol, or None.

    Python's constants are tried first, because containers often lack /etc/protocols.
    """
    try:
        return (
            int(protocol)
            if protocol.isdecimal()
            else getattr(socket, f"IPPROTO_{protocol.upper()}", 0) or socket.getprotobyname(protocol)
        )
    except OSError:
        return None
