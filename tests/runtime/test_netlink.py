"""Requests on a netlink socket."""

import socket
import struct
from contextlib import closing
from traceback import walk_tb

import pytest

from pyovn.runtime.linux.netlink import DUMP, Netlink

RTM_GETLINK = 18


def test_sequence_number_wraps_around():
    with closing(Netlink(socket.NETLINK_ROUTE)) as netlink:
        netlink._number = 0xFFFFFFFE
        for _ in range(3):
            assert netlink.request(RTM_GETLINK, bytes(16), DUMP)


def test_refused_request_leaves_no_reference_cycle():
    missing_device = struct.pack("=4xi8x", 0x7FFFFFFF)
    with closing(Netlink(socket.NETLINK_ROUTE)) as netlink, pytest.raises(OSError, match="No such device") as refusal:
        netlink.request(RTM_GETLINK, missing_device)
    for frame, _ in walk_tb(refusal.tb):
        assert not any(value is refusal.value for value in frame.f_locals.values())
