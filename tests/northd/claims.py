"""An ovn-northd with chassis that claim and release its ports."""

from __future__ import annotations

from random import Random

from pyovn.ovsdb.operation import Insert, Named, Update, by_uuid
from pyovn.schemas import nb, sb
from tests.northd.stores import Pair


def started() -> Pair:
    """An ovn-northd whose southbound database has three chassis."""
    pair = Pair()
    pair.load([nb.NBGlobal("00000000-0000-4000-8000-00000000000a")])
    for number in range(3):
        encap = Insert(
            sb.Encap, {"type": "geneve", "ip": f"192.0.2.{number}", "chassis_name": f"hv{number}"}, f"e{number}"
        )
        pair.commit_sb(
            encap,
            Insert(sb.Chassis, {"name": f"hv{number}", "hostname": f"hv{number}", "encaps": (Named(f"e{number}"),)}),
        )
    return pair


def claim(pair: Pair, random: Random) -> None:
    """Bind a random port to a random chassis, or release it."""
    bindings = pair.southbound(sb.PortBinding)
    chassis = pair.southbound(sb.Chassis)
    if bindings:
        owner = random.choice([None, *(row.uuid for row in chassis)])
        pair.commit_sb(
            Update(sb.PortBinding, by_uuid(random.choice(bindings).uuid), {"chassis": owner, "up": owner is not None})
        )
