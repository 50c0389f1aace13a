"""Plain switching with real devices: VLAN isolation, bond failover and patch ports."""

from __future__ import annotations

import os
import select
import subprocess
import time
from contextlib import ExitStack, closing

import pytest

from pyovn.vswitch.host.devices import open_packet
from tests.integration.queues import add_rules
from tests.integration.traffic import inside
from tests.integration.veths import interface
from tests.integration.veths import veths as veths
from tests.waiting import PATIENCE_S, eventually

pytestmark = [pytest.mark.integration, pytest.mark.long, pytest.mark.essential]

LAST = "zz"
SENT_ALL = "yy"


class Wires(ExitStack):
    """Packet sockets in guests, which send and receive frames with an experimental EtherType that nothing else uses."""

    def __init__(self, veths, *names):
        super().__init__()
        self.devices = {}
        for name in names:
            with inside(f"{veths.name}-{name}"):
                self.devices[name] = self.enter_context(closing(open_packet("eth0")))

    def send(self, name, *frames, source=""):
        """Broadcast a frame for each text: `7:ab` has VLAN 7 and the payload `ab`, and `ab` is untagged."""
        mac = b"\2" + (source or name).encode()[:5].ljust(5)
        for text in frames:
            vlan, _, letters = text.rpartition(":")
            tag = b"\x81\0" + int(vlan).to_bytes(2, "big") if vlan else b""
            self.devices[name].write(b"\xff" * 6 + mac + tag + b"\x88\xb5" + letters.encode() + bytes(44))

    def heard(self, name, last=LAST):
        """The frames that a guest has received, in the notation of `send`, up to but excluding the marker `last`."""
        received = []
        until = time.monotonic() + PATIENCE_S
        while time.monotonic() < until:
            for frame in self.devices[name].read():
                vlan = f"{int.from_bytes(frame[14:16], 'big') & 0xFFF}:" if frame[12:14] == b"\x81\0" else ""
                eth_type, letters = (frame[16:18], frame[18:20]) if vlan else (frame[12:14], frame[14:16])
                if letters == last.encode():
                    return received
                if eth_type == b"\x88\xb5" and letters != SENT_ALL.encode():
                    received.append(vlan + letters.decode())
            time.sleep(0.01)
        raise AssertionError(f"{name} has not received the end marker, only {received}")


PORTS = {
    "every": (),
    "eight": ("trunks=8",),
    "access7": ("tag=7",),
    "access8": ("tag=8",),
    "bare7": ("vlan_mode=native-untagged", "tag=7", "trunks=8"),
    "tagged8": ("vlan_mode=native-tagged", "tag=8", "trunks=7"),
}
SENT = {
    "every": (
        ["un", "7:se", "8:ei", "9:ni"],
        {
            "eight": ["8:ei"],
            "access7": ["se"],
            "access8": ["ei"],
            "bare7": ["se", "8:ei"],
            "tagged8": ["7:se", "8:ei"],
        },
    ),
    "access7": (
        ["se", "7:no", "8:no"],
        {"every": ["7:se"], "eight": [], "access8": [], "bare7": ["se"], "tagged8": ["7:se"]},
    ),
    "bare7": (
        ["se", "8:ei", "9:no"],
        {
            "every": ["7:se", "8:ei"],
            "eight": ["8:ei"],
            "access7": ["se"],
            "access8": ["ei"],
            "tagged8": ["7:se", "8:ei"],
        },
    ),
}
"""For each sender, the frames that it broadcasts and those that each other guest must receive."""


def test_trunk_access_and_native_ports_receive_only_the_frames_of_their_vlans(veths):
    for number, (name, columns) in enumerate(PORTS.items(), 1):
        veths.guest("a", name, f"10.0.0.{number}", *columns)
    for turn, (sender, (frames, expected)) in enumerate(SENT.items()):
        with Wires(veths, *PORTS) as wires:
            # Frames keep their order only within a port, so another port sends the end marker after all the sender's
            # frames have arrived. The markers come from new MAC addresses, so that they match no megaflow and cannot
            # overtake earlier upcalls.
            wires.send(sender, *frames)
            wires.send(sender, SENT_ALL, source=f"all{turn}")
            received = {"every": wires.heard("every", SENT_ALL)} if sender != "every" else {}
            wires.send("every", f"7:{LAST}", f"8:{LAST}", source=f"end{turn}")
            received |= {name: wires.heard(name) for name in expected if name != "every"}
            assert {name: sorted(frames) for name, frames in received.items()} == {
                name: sorted(frames) for name, frames in expected.items()
            }


@pytest.mark.parametrize("mode", ["active-backup", "balance-slb"])
def test_bond_survives_a_cable_failure(veths, mode):
    """The bond's two members lead to a Linux bridge, behind which there is another machine."""
    veths.namespace("lan")
    veths.run("ip", "link", "add", "lan", "type", "bridge", host="lan")
    veths.run("ip", "link", "set", "lan", "up", host="lan")
    veths.namespace("far")
    for name, owner in (("up1", "a"), ("up2", "a"), ("eth0", "far")):
        veths.run(
            "ip",
            "link",
            "add",
            f"to-{name}",
            "type",
            "veth",
            "peer",
            "name",
            name,
            "netns",
            f"{veths.name}-{owner}",
            host="lan",
        )
        veths.run("ip", "link", "set", f"to-{name}", "master", "lan", "up", host="lan")
        veths.run("ip", "link", "set", name, "up", host=owner)
    veths.run("ip", "addr", "add", "10.0.0.2/24", "dev", "eth0", host="far")
    veths.vsctl("a", "add-bond", "br0", "bond0", "up1", "up2", f"bond_mode={mode}")
    veths.guest("a", "g1", "10.0.0.1")
    eventually(
        lambda: forwarding(veths) == 3 and {interface(veths, name, "link_state") for name in ("up1", "up2")} == {"up"}
    )
    with Wires(veths, "g1", "far") as wires:
        wires.send("g1", "ab", "cd")
        wires.send("g1", LAST, source="end1")
        assert sorted(wires.heard("far")) == ["ab", "cd"]
        wires.send("far", "ef")
        wires.send("far", LAST, source="end2")
        assert wires.heard("g1") == ["ef"]
    command = ["ip", "netns", "exec", f"{veths.name}-g1", "ping", "-i", "0.05", "-w", "600", "10.0.0.2"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as pinging, ExitStack() as afterwards:
        afterwards.callback(pinging.kill)
        for pulled, other in (("up1", "up2"), ("up2", "up1")):
            assert is_answered(pinging)
            veths.run("ip", "link", "set", f"to-{pulled}", "down", host="lan")
            eventually(lambda pulled=pulled: interface(veths, pulled, "link_state") == "down")
            assert "3 received" in veths.ping("g1", "10.0.0.2"), f"by {other}"
            assert is_answered(pinging), f"an older connection, by {other}"
            veths.run("ip", "link", "set", f"to-{pulled}", "up", host="lan")
            eventually(lambda pulled=pulled: interface(veths, pulled, "link_state") == "up" and forwarding(veths) == 3)


def forwarding(veths):
    """The number of ports of the external Linux bridge that are forwarding."""
    return veths.run("bridge", "link", "show", host="lan").count("state forwarding")


def is_answered(pinging):
    """Whether a running `ping` gets three more replies, after all that it has printed so far."""
    output = pinging.stdout.fileno()
    if select.select([output], [], [], 0)[0]:
        os.read(output, 1 << 20)
    printed = b""
    while (
        printed.count(b"bytes from") < 3
        and select.select([output], [], [], PATIENCE_S)[0]
        and (more := os.read(output, 1 << 20))
    ):
        printed += more
    return printed.count(b"bytes from") >= 3


def test_patch_port_does_not_alter_the_frames_of_other_ports(veths):
    """The bridge behind the patch port rewrites the source MAC and adds a tag.

    Ports of the first bridge must get the original frame.
    """
    veths.vsctl("a", "add-br", "br1")
    for name, peer, bridge in (("m-to0", "m-to1", "br1"), ("m-to1", "m-to0", "br0")):
        veths.vsctl("a", "add-port", bridge, name, "--", "set", "interface", name, "type=patch", f"options:peer={peer}")
    for number, name in enumerate(("behind", "left", "right", "sender"), 1):
        veths.guest("a", name, f"10.0.0.{number}")
        if name != "behind":
            veths.vsctl("a", "del-port", name, "--", "add-port", "br1", name)
    add_rules(
        veths,
        f"in_port={interface(veths, 'm-to1', 'ofport')} actions=set_field:02:00:00:00:00:99->eth_src,"
        "mod_vlan_vid:5,normal",
    )
    with Wires(veths, "behind", "left", "right", "sender") as wires:
        wires.send("sender", "ab")
        wires.send("sender", LAST, source="end")
        assert [wires.heard(name) for name in ("left", "right")] == [["ab"], ["ab"]]
        assert wires.heard("behind") == ["5:ab"]
