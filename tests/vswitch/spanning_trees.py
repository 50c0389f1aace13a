"""Bridges that run STP or RSTP."""

from tests.vswitch.board import ethernet

PROTOCOLS = ["stp", "rstp"]
EVERYONE = 0xFFFFFFFFFFFF


def frame(source, target=EVERYONE):
    return ethernet(source, target, 0x88B5, bytes(46))


def add_bridge(fabric, name, protocol, *ports, **other):
    config = {"hwaddr": f"02:00:00:00:00:0{name.lower()}", **other}
    fabric.bridge(name, *ports, **{f"{protocol}_enable": True}, other_config=config)
