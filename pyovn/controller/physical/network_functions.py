"""Flows for network functions on this host. A packet that leaves one returns through the tunnel by which it arrived.

On a physical network, the source's MAC address must not appear at the network function's host, so the packet goes back
to the sending host and continues to its destination from there. The tunnel is stored in the connection, in the
conntrack zone of the input port.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.controller.binding.links import port_ref
from pyovn.controller.host.interfaces import TUNNEL_PORTS, Tunnel
from pyovn.controller.physical.ports import PortKeys, is_function, localnet_of, plug_of, port_keys, port_zone
from pyovn.controller.rule import Rule, bits, cookie_of, move, put, resubmit
from pyovn.controller.tables import (
    FLAGS,
    INPORT,
    LOGICAL_REGISTERS,
    OUTPORT,
    PORT_ZONE,
    TUNNEL_PORT,
    LogicalFlag,
    OFTable,
)
from pyovn.openflow.action import Actions, Ct, Output
from pyovn.openflow.match import Asked, Match
from pyovn.query import Engine, index, some
from pyovn.schemas import sb
from pyovn.schemas.nb_settings import SwitchPortOptions

AGAIN = int(LogicalFlag.LOOKED_UP_AGAIN)
ETH_IPV4 = 0x0800
INVALID = 0x10
"""The `inv` bit of `ct_state`."""
TUNNEL_OF_CONNECTION = 80
"""The offset in `ct_label` of the 16 bits that hold the tunnel's OpenFlow port."""


def _tunnel(_: Engine, tunnel: Tunnel) -> Iterator[tuple[str, int]]:
    yield "", tunnel.ofport


_TUNNELS = index((TUNNEL_PORTS, _tunnel))


def function_rules(db: Engine, ref: str) -> Iterator[Rule]:
    """The additional flows for a network function's port on this host."""
    row = db.get(sb.PortBinding, ref)
    keys = port_keys(db, ref)
    if row is None or keys is None or plug_of(db, ref) is None:
        return
    # On this datapath, keep the tunnel's port number when the registers are cleared, because the egress pipeline stores
    # it in the connection.
    cleared = [put(register, 0) for register in LOGICAL_REGISTERS if register != TUNNEL_PORT]
    cleared.append(put(TUNNEL_PORT, 0, 0xFFFF))
    here = Match.of({"metadata": keys.datapath})
    yield Rule(OFTable.CHECK_LOOPBACK, 1, here, (*cleared, resubmit(OFTable.EGRESS)), cookie_of(row.datapath))

    other = linked_to(db, row)
    other_keys = port_keys(db, other) if other else None
    zone = port_zone(db, ref)
    other_zone = port_zone(db, other) if other else None
    if other_keys is not None and zone and other_zone and localnet_of(db, row.datapath):
        yield from _return_rules(db, keys, other_zone)
        yield from _return_rules(db, other_keys, zone)


def linked_to(db: Engine, row: sb.PortBinding) -> str | None:
    """The other port of the same network function; None unless both ports name each other in `nf-linked-port`."""
    other = port_ref(db, SwitchPortOptions.nf_linked_port(row.options))
    other_row = db.get(sb.PortBinding, other) if other else None
    if other_row is None or other_row.type != row.type:
        return None
    is_mutual = other_row.options.get(SwitchPortOptions.nf_linked_port) == row.logical_port
    return other if is_mutual else None


def _return_rules(db: Engine, keys: PortKeys, zone: int) -> Iterator[Rule]:
    """The flows that return a port's packets through the tunnel that their connection in `zone` has stored."""
    before_lookup = {FLAGS: (0, AGAIN)}
    after_lookup = {FLAGS: (AGAIN, AGAIN)}
    look_up = (
        put(FLAGS, AGAIN, AGAIN),
        put(PORT_ZONE, zone, 0xFFFF),
        Ct(zone=bits(PORT_ZONE, 0, 16), table=OFTable.LOCAL_OUTPUT),
    )
    yield Rule(OFTable.LOCAL_OUTPUT, 110, keys.match(INPORT, **before_lookup, eth_type=ETH_IPV4), look_up, keys.cookie)

    for ofport in _TUNNELS(db, ""):
        actions = _tunnel_actions(keys, ofport)
        # If the network function replies by itself, on the port that received the request, the other port's zone has no
        # such connection. Use the tunnel that the ingress pipeline has put in a register.
        own_reply: dict[str, Asked] = {"ct_state": (INVALID, INVALID), TUNNEL_PORT: (ofport << 16, 0xFFFF0000)}
        yield Rule(OFTable.LOCAL_OUTPUT, 110, keys.match(INPORT, **after_lookup, **own_reply), actions, keys.cookie)
        label: Asked = (ofport << TUNNEL_OF_CONNECTION, 0xFFFF << TUNNEL_OF_CONNECTION)
        yield Rule(OFTable.LOCAL_OUTPUT, 109, keys.match(INPORT, **after_lookup, ct_label=label), actions, keys.cookie)


def _tunnel_actions(keys: PortKeys, ofport: int) -> Actions:
    outport = move(OUTPORT, bits("tun_metadata0", 0, 32))
    inport = put("tun_metadata0", keys.port << 16, 0x7FFF0000)
    return put("tun_id", keys.datapath, 0xFFFFFF), outport, inport, Output(ofport)


FUNCTIONS = some(sb.PortBinding, is_function)
"""The ports of network functions."""
