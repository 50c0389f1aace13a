"""Network devices in the kernel. Needs permission to create them."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from pyovn.runtime.io.loop import Loop
from pyovn.runtime.linux import netlink
from pyovn.runtime.linux.netdev import NetdevError, read_link, set_mac, set_mtu, set_up
from pyovn.vswitch.effects import OffloadedFrame
from pyovn.vswitch.host.devices import Tap, open_packet, open_tap
from tests.packet.offloaded_frames import unfinished

NAME = "tap0"
FRAME = bytes.fromhex("ffffffffffff02000000000108b5") + bytes(46)

pytestmark = [pytest.mark.integration, pytest.mark.usefixtures("own_namespace")]


@pytest.fixture
def tap() -> Iterator[Tap]:
    made = open_tap(NAME)
    yield made
    made.close()


def test_tap_device_exists_until_it_is_closed() -> None:
    tap = open_tap(NAME)
    assert read_link(NAME) is not None
    with pytest.raises(NetdevError, match="Device or resource busy"):
        open_tap(NAME)
    tap.close()
    assert read_link(NAME) is None


def test_device_settings_can_be_changed_and_netlink_reports_the_change(tap: Tap) -> None:
    watch = netlink.Watch(netlink.LINKS)
    assert not watch.changed()
    set_mac(NAME, "02:00:00:00:00:07")
    set_mtu(NAME, 1400)
    set_up(NAME)
    link = read_link(NAME)
    assert link is not None and (link.mac, link.mtu, link.up) == ("02:00:00:00:00:07", 1400, True)
    assert watch.changed()
    set_up(NAME, False)
    link = read_link(NAME)
    assert link is not None and not link.up
    watch.close()


def test_frames_pass_both_ways_between_a_tap_device_and_a_packet_socket(tap: Tap) -> None:
    set_up(NAME)
    port = open_packet(NAME)
    loop = Loop()
    received: list[bytes] = []
    loop.watch_read(tap.fileno(), lambda: received.extend(tap.read()))
    assert port.write(FRAME)
    assert loop.run(until=lambda: FRAME in received, timeout_s=120)
    loop.watch_read(port.fileno(), lambda: received.extend(port.read()))
    received.clear()
    assert tap.write(FRAME)
    assert loop.run(until=lambda: FRAME in received, timeout_s=120)
    loop.close()
    port.close()


def test_long_frames_are_not_truncated(tap: Tap) -> None:
    set_up(NAME)
    port = open_packet(NAME)
    loop = Loop()
    received: list[object] = []
    loop.watch_read(tap.fileno(), lambda: received.extend(tap.read()))
    loop.watch_read(port.fileno(), lambda: received.extend(port.read()))
    for version, protocol in ((4, 6), (6, 6), (4, 17), (6, 17)):
        frame, offload = unfinished(version, protocol, bytes(9000), 1400)
        sent = OffloadedFrame(frame, offload)
        for sender in (port, tap):
            assert sender.write(*sent)
            assert loop.run(until=lambda sent=sent: sent in received, timeout_s=120)
            received.clear()
    loop.close()
    port.close()


def test_operation_on_a_missing_device_raises_no_such_device() -> None:
    for attempt in (
        lambda: set_up("pyovn-none"),
        lambda: set_mtu("pyovn-none", 1400),
        lambda: open_packet("pyovn-none"),
    ):
        with pytest.raises(NetdevError, match="No such device"):
            attempt()
    with pytest.raises(NetdevError, match="File name too long"):
        open_tap("a-name-that-is-too-long")
