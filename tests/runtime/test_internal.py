"""Internal ports as veth pairs. Needs permission to create network devices."""

import os
import subprocess

import pytest

from pyovn.runtime.linux.internal import InternalPorts, near_end
from pyovn.runtime.linux.netdev import NetdevError, read_link, set_mtu, set_up
from tests.waiting import eventually

NAME = "port0"
NAMESPACE = f"pyovnint{os.getpid()}"

pytestmark = [pytest.mark.integration, pytest.mark.usefixtures("own_namespace")]


@pytest.fixture
def ports():
    made = InternalPorts()
    made.make(NAME)
    yield made
    made.remove(NAME)
    made.close()


def test_veth_pair_persists_until_it_is_removed(ports):
    link = read_link(NAME)
    assert ports.state(NAME) == link and not link.up
    set_up(NAME)
    set_mtu(NAME, 1400)
    eventually(lambda: ports.state(NAME).running)
    assert ports.state(NAME) == read_link(NAME)
    ports.make(NAME)
    assert ports.state(NAME) == read_link(NAME), "an existing pair must not be changed"
    assert NAME in ports.names()
    ports.remove(NAME)
    assert ports.state(NAME) is read_link(NAME) is read_link(near_end(NAME)) is None
    ports.remove(NAME)


def test_internal_port_is_found_after_a_move_or_rename(ports):
    before = ports.state(NAME)
    subprocess.run(["ip", "netns", "add", NAMESPACE], check=True)
    try:
        subprocess.run(
            ["ip", "link", "set", NAME, "netns", NAMESPACE, "name", "eth0", "address", "02:00:00:00:00:07"], check=True
        )
        after = ports.state(NAME)
        assert (after.name, after.ifindex, after.mac) == (NAME, before.ifindex, "02:00:00:00:00:07")
    finally:
        subprocess.run(["ip", "netns", "del", NAMESPACE], check=True)
    eventually(lambda: ports.state(NAME) is None)


def test_internal_port_name_that_exists_or_is_too_long_is_refused(ports):
    with pytest.raises(NetdevError, match="File exists"):
        ports.make("lo")
    with pytest.raises(NetdevError, match="File name too long"):
        ports.make("a-name-that-is-too-long")
