"""Tests of HTB queues on kernel devices. The integration test needs the privilege to create a device."""

import subprocess

import pytest

from pyovn.vswitch.host.devices import open_tap
from pyovn.vswitch.host.shaping import Class, class_of, priority_of, queues_of, shape
from pyovn.vswitch.model.qos import Qos, Queue

NAME = "tap0"


def test_queue_rates_are_clamped_to_the_device_rate():
    mbit = 125_000
    assert class_of(Queue(), 10 * mbit, 1500) == Class(1500, 10 * mbit, 1564)
    assert class_of(Queue(16 * 10**6, 8 * 10**6, 10**6, 3), mbit, 1500) == Class(mbit, mbit, 125_000, 3)
    assert class_of(Queue(2 * 10**6, 10**6), 10 * mbit, 1500) == Class(2 * mbit, 2 * mbit, 1564)


def test_packet_priorities_map_to_htb_classes():
    assert [priority_of(queue) for queue in (0, 1, 9, 0xEFFF, 0xF000, 2**32 - 1)] == [
        0,
        0x10002,
        0x1000A,
        0x1F000,
        0,
        0,
    ]


@pytest.fixture
def device(own_namespace):
    tap = open_tap(NAME)
    yield NAME
    tap.close()


def tc_show(kind, device):
    return subprocess.run(["tc", kind, "show", "dev", device], text=True, capture_output=True, check=True).stdout


@pytest.mark.integration
def test_shaping_creates_exactly_the_requested_htb_classes(device):
    first = Qos(max_rate=10**9, queues=((0, Queue()), (1, Queue(200_000, 300_000, 3_000_000)), (9, Queue(5 * 10**8))))
    assert shape(device, first) == ""
    assert "qdisc htb 1: root" in tc_show("qdisc", device)
    assert "class htb 1:2 parent 1:fffe prio 0 rate 200Kbit ceil 300Kbit burst 375000b cburst 375000b" in tc_show(
        "class", device
    )
    assert {number: limits.min_rate * 8 for number, (limits, _) in queues_of(device)[1].items()} == {
        0: 12_000,
        1: 200_000,
        9: 5 * 10**8,
    }
    # These rates exceed 32 bits in bytes per second, and so need the 64-bit attributes.
    assert (
        shape(device, Qos(max_rate=10**11, queues=((0, Queue()), (2, Queue(5 * 10**10, 6 * 10**10, 10**6, 1))))) == ""
    )
    most, queues = queues_of(device)
    assert (most * 8, list(queues)) == (10**11, [0, 2])
    assert queues[2][0]._replace(burst=0) == Class(5 * 10**10 // 8, 6 * 10**10 // 8, 0, 1)
    assert shape(device, Qos("linux-noop")) == "" and queues_of(device) is not None
    assert shape(device, Qos("linux-hfsc")) == f"{device}: QoS type linux-hfsc is not one of linux-htb, linux-noop"
    assert shape(device, None) == "" and queues_of(device) is None
    assert shape(device, None) == ""


def test_shaping_a_missing_device_is_not_an_error():
    assert shape("nosuchdevice", Qos()) == ""
