"""Requests on a netlink socket."""

import socket
from contextlib import closing

from pyovn.runtime.linux.netlink import DUMP, Netlink

RTM_GETLINK = 18


def test_sequence_number_wraps_around():
    with closing(Netlink(socket.NETLINK_ROUTE)) as netlink:
        netlink._number = 0xFFFFFFFE
        for _ in range(3):
            assert netlink.request(RTM_GETLINK, bytes(16), DUMP)
