"""Tests the probes for next hops against Linux's ARP and neighbor discovery."""

import subprocess

import pytest

from pyovn.programs.client.local_system import LocalSystem

MAC = "02:00:00:00:00:fe"


@pytest.mark.parametrize(("address", "absent"), [("192.0.2.254", "192.0.2.253"), ("2001:db8::fe", "2001:db8::fd")])
def test_probe_returns_the_mac_address_of_a_next_hop(own_namespace, address, absent):
    commands = (
        f"link add uplink type veth peer name router address {MAC}", "link set uplink up", "link set router up",
        f"address add {address}/{'64 nodad' if ':' in address else 24} dev router",
    )  # fmt: skip
    for command in commands:
        subprocess.run(["ip", *command.split()], check=True)
    system = LocalSystem(2)
    assert any(system.ask_for_mac("uplink", 0, address) == MAC for _ in range(30))
    assert system.ask_for_mac("uplink", 0, absent) == ""
