"""Netlink errors do not crash ovs-vswitchd, and temporary errors have no lasting effect.

A mock socket replaces the kernel module.
"""

import errno
import os
from pathlib import Path

import pytest

from pyovn.runtime.linux.netlink import attribute
from pyovn.vswitch.datapath.megaflow import Megaflow
from pyovn.vswitch.datapath.module.families import Families
from pyovn.vswitch.datapath.module.flows import FlowTable, KernelFlow
from pyovn.vswitch.datapath.module.key_shapes import KernelMask
from pyovn.vswitch.datapath.recirc import RecircPoint
from pyovn.vswitch.model.frozen_state import FrozenState


class Socket:
    """A mock netlink socket.

    `send` fails with the errno in `error`, if set; `recv` returns or raises the items of `replies`.
    """

    def __init__(self, always_readable):
        self.error = 0
        self.sent = []
        self.replies = []
        self.fileno = always_readable.fileno

    def send(self, data):
        if self.error:
            raise OSError(self.error, os.strerror(self.error))
        self.sent.append(data)

    def recv(self, *_):
        reply = self.replies.pop(0) if self.replies else BlockingIOError()
        if isinstance(reply, OSError):
            raise reply
        return reply


@pytest.fixture
def kernel(monkeypatch):
    monkeypatch.setattr("pyovn.runtime.linux.genetlink.Channel.family", lambda *_: 20)
    monkeypatch.setattr(Families, "dump", lambda *_: ())
    with Path(os.devnull).open() as always_readable:
        made = Socket(always_readable)
        monkeypatch.setattr("pyovn.runtime.linux.genetlink.open_socket", lambda *_: made)
        yield made


def put(table):
    megaflow = Megaflow(RecircPoint(FrozenState("br0", (), (), ()), 0), [], (), ())
    table.put(KernelFlow(megaflow, attribute(1, b"\1"), "p1", KernelMask(attribute(1, b"\xff"), [(4, b"\xff")])), b"")
    table.flush()
    return megaflow


@pytest.mark.parametrize(("error", "is_slow"), [(errno.ENOBUFS, False), (errno.ENOMEM, False), (errno.EMSGSIZE, True)])
def test_only_a_permanent_error_moves_a_megaflow_to_the_slow_path(kernel, error, is_slow):
    kernel.error = error
    assert put(FlowTable(Families())).is_slow is is_slow


def test_failed_kernel_flow_deletion_is_retried_until_it_succeeds(kernel):
    table = FlowTable(Families())
    (ufid,) = put(table).handle
    kernel.error = errno.ENOBUFS
    kernel.sent = []
    table.change((), [ufid])
    table.delete_again()
    kernel.error = 0
    table.delete_again()
    table.delete_again()
    assert [ufid in data for data in kernel.sent] == [True]


def test_lost_netlink_reply_raises_oserror(kernel):
    kernel.replies = [OSError(errno.ENOBUFS, "overflow")]
    with pytest.raises(OSError, match="overflow"):
        Families().request(20, 1, b"")
