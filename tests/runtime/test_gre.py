"""Sending and receiving GRE packets over loopback. Needs root."""

from __future__ import annotations

import os

import pytest

from pyovn.runtime.linux.udp import Datagram, SendOptions, open_gre
from tests.waiting import eventually


@pytest.mark.skipif(os.geteuid() != 0, reason="only root may have GRE")
@pytest.mark.parametrize(("version", "address"), [(4, "127.0.0.1"), (6, "::1")])
def test_received_gre_packet_has_its_ip_header_removed(version: int, address: str) -> None:
    gre = open_gre(version=version)
    sent = b"\0\0\x65\x58hello"
    gre.send(sent, (address, 0), SendOptions(address, ttl=9))
    eventually(
        lambda: (
            Datagram(sent, address, 0, address, 0, 9) in [one._replace(source_port=0, device=0) for one in gre.read()]
        )
    )
    gre.close()
