"""`python hand_over.py DEVICE OWN TWIN`: the moment of a live migration between real namespaces.

`OWN` and `TWIN` are descriptors of the network namespaces of a VM and of its twin on the target. Each has a `DEVICE`.
The twin's device replaces the VM's, and gets its addresses and routes, so that the VM's sockets go on. This is a
program of its own, because it enters the namespace. It imports nothing of pyovn.
"""

from __future__ import annotations

import ctypes
import json
import os
import socket
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

CLONE_NEWNET = 0x40000000
RETIRED = "migrated"
RARP_HEADER = bytes.fromhex("8035 0001 0800 06 04 0003")


def main(device: str, own: int, twin: int) -> None:
    _enter(own)
    (link,) = _listed("addr", "show", "dev", device)
    commands = list(_configuration(device, link))
    _run([f"link set dev {device} down", f"link set dev {device} name {RETIRED}"], own)
    _enter(twin)
    _run([f"link set dev {device} netns /proc/self/fd/{own}"], own)
    _enter(own)
    _run([*commands, f"link set dev {RETIRED} netns /proc/self/fd/{twin}"], twin)
    mac = bytes.fromhex(link["address"].replace(":", ""))
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as raw:
        raw.bind((device, 0))
        raw.send(b"\xff" * 6 + mac + RARP_HEADER + (mac + bytes(4)) * 2)


def _configuration(device: str, link: dict[str, Any]) -> Iterator[str]:
    """The commands of ip(8) that make a new device like the present one."""
    yield f"link set dev {device} address {link['address']} mtu {link['mtu']} up"
    for address in link["addr_info"]:
        if address["family"] == "inet" or address["scope"] != "link":
            flags = " nodad" if address["family"] == "inet6" else ""
            yield f"addr add {address['local']}/{address['prefixlen']} dev {device}{flags}"
    for family in ("-4", "-6"):
        routes = _listed(family, "route", "show", "dev", device)
        for route in sorted(routes, key=lambda route: "gateway" in route):
            if route.get("protocol") != "kernel":
                via = f" via {route['gateway']}" if "gateway" in route else ""
                yield f"route replace {route['dst']}{via} dev {device} metric {route.get('metric', 0)}"


def _enter(namespace: int) -> None:
    if ctypes.CDLL(None, use_errno=True).setns(namespace, CLONE_NEWNET):
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def _listed(*words: str) -> Any:
    return json.loads(subprocess.check_output(["ip", "-json", *words]))


def _run(commands: list[str], descriptor: int) -> None:
    subprocess.run(
        ["ip", "-batch", "-"], input="\n".join(commands) + "\n", text=True, check=True, pass_fds=[descriptor]
    )


if __name__ == "__main__":
    try:
        main(sys.argv[1], int(sys.argv[2]), int(sys.argv[3]))
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(str(error))
