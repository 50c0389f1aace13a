"""Mininet, alone and with Faucet as its controller."""

from tests.clients.machine import blocks
from tests.clients.roots import APT, Layer

LAYER = Layer("mininet", f"{APT} mininet", "/usr/bin/python3 -m pip install -q --target faucet faucet setuptools")

CONFIG = """
vlans:
  red: {vid: 10, faucet_vips: [10.0.1.254/24]}
  blue: {vid: 20, faucet_vips: [10.0.2.254/24]}
  green: {vid: 30}
routers:
  between: {vlans: [red, blue]}
dps:
  s1:
    dp_id: 1
    interfaces: {1: {native_vlan: red}, 2: {native_vlan: red}, 3: {native_vlan: blue}, 4: {native_vlan: green}}
"""
FAUCET = """
systemd-run -E PATH=/opt/faucet/bin:$PATH -E PYTHONPATH=/opt/faucet -E FAUCET_CONFIG=/root/faucet.yaml -E FAUCET_LOG=STDOUT \
    -E FAUCET_EXCEPTION_LOG=STDERR /opt/faucet/bin/faucet
"""  # noqa: E501
NETWORK = """
import re, urllib.request
from mininet.net import Mininet
from mininet.node import RemoteController
from mininet.topo import SingleSwitchTopo

net = Mininet(SingleSwitchTopo(4), controller=RemoteController("c0", ip="127.0.0.1", port=6653), waitConnected=True)
net.start()
for host, address in zip(net.hosts, ("10.0.1.1", "10.0.1.2", "10.0.2.3", "10.0.1.4")):
    host.setIP(address, 24)
    host.cmd("ip route add default via", address[:-1] + "254")

def reaches(address, tries):
    return any(" 0% packet loss" in net["h1"].cmd("ping -c 1 -W 1", address) for _ in range(tries))

print(reaches("10.0.1.2", 120), reaches("10.0.2.3", 120), reaches("10.0.1.4", 2))
print(*re.findall(r"^of_errors_total.* (\\S+)$", urllib.request.urlopen("http://127.0.0.1:9302").read().decode(), re.M))
net.stop()
"""


def test_mininet_topologies_and_faucet_vlans_and_routing_work(machine):
    machine.install()
    printed = machine.sh(f"exec 2>&1; {blocks('Mininet and Faucet')[0]}")
    assert "0% dropped (12/12 received)" in printed and "0% dropped (72/72 received)" in printed, printed
    machine.write("/root/faucet.yaml", CONFIG)
    machine.write("/root/network.py", NETWORK)
    machine.sh(FAUCET)
    assert machine.sh("python3 network.py").splitlines() == ["True True False", "0.0"]
