"""A host whose ovn-controller is stopped forwards with old tunnel keys. Its packets must never reach another port."""

from ipaddress import ip_address

import pytest

from pyovn.lab import load

pytestmark = pytest.mark.long

NETWORK = """
hosts: 2
switch: {red: {subnet: 10.0.0.0/24}}
vm: {a: {switch: red, host: node2}}
"""
BACK_UP = "ovsdb-client backup unix:ovnsb_db.sock >sb.backup"
RESTORE = "ovsdb-client restore unix:ovnsb_db.sock <sb.backup"
FILE = "/var/lib/ovn/ovnsb_db.db"
SECRET = b"only for b"


def lose_southbound(net):
    central = net.nodes["node1"].central
    central.databases.stop()
    disk = net.nodes["node1"].disk
    schema_record = disk.read(FILE).splitlines(keepends=True)[:2]
    disk.open(FILE).truncate(sum(map(len, schema_record)))
    central.databases.words.append("--remote=ptcp:6642")
    central.databases.start()


ACCIDENTS = {"restart": lambda net: None, "restore": lambda net: net.must("node1", RESTORE), "loss": lose_southbound}


@pytest.mark.parametrize("accident", ACCIDENTS)
@pytest.mark.parametrize("deleted", ["port", "switch"])
def test_packets_for_a_deleted_port_reach_no_other_vm(deleted, accident):
    net = load(NETWORK)
    net.must("node1", BACK_UP)
    sender = net.vms["a"]
    former = net.vm("b", "red", host="node1")
    assert sender.ping(former).received
    net.stop("node2", "ovn-controller")
    net.must("node1", "ovn-nbctl --wait=sb " + ("lsp-del b" if deleted == "port" else "ls-del red"))

    net.stop("node1", "ovn-northd")
    ACCIDENTS[accident](net)
    net.start("node1", "ovn-northd")
    net.wait(10)
    switch = "red" if deleted == "port" else "blue"
    net.must("node1", f"ovn-nbctl --may-exist ls-add {switch} -- lsp-add {switch} c -- lsp-add {switch} d")
    net.must("node1", f"ovn-sbctl --may-exist chassis-add node2 geneve {ip_address(net.nodes['node2'].address)}")
    frames = []
    for number, name in enumerate("cd", 8):
        guest = net.guest("node1", name, f"02:00:00:00:00:0{number}", f"10.0.0.{number}/24", port=name)
        guest.taps.append(lambda seen: frames.append(seen.frame))
    net.wait(2)
    assert net.must("node1", "ovn-nbctl lsp-get-up c -- lsp-get-up d").split() == ["up", "up"]

    sender.guest.send_udp(sender.guest.stack.udp.open(5000), (ip_address(former.address), 5000), SECRET)
    net.wait(1)
    assert not [frame for frame in frames if SECRET in frame]
