"""Flows for ports with the address `unknown`.

MAC addresses behind such ports are learned in the FDB, and packets for unknown MAC addresses are flooded to these
ports.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.flow import ALWAYS, DROP, NEXT, OUTPUT, Flow
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import FDB_KNOWN
from pyovn.northd.switch.evpn import is_evpn
from pyovn.northd.topology import Switch, SwitchPort, unknown_ports
from pyovn.query import Engine
from pyovn.schemas.nb_settings import SwitchPortOptions

IN_STAGES = Stage.LS_IN_LOOKUP_FDB, Stage.LS_IN_PUT_FDB
OUT_STAGES = Stage.LS_OUT_LOOKUP_FDB, Stage.LS_OUT_PUT_FDB


def unknown_destinations(db: Engine, switch: Switch) -> Iterator[Flow]:
    """Unknown MAC addresses are looked up in FDB, then flooded to ports with `unknown`; EVPN switches use `evpn.py`."""
    if is_evpn(switch):
        return
    yield Flow(Stage.LS_IN_L2_LKUP, 0, ALWAYS, "outport = get_fdb(eth.dst); next;")
    yield Flow(Stage.LS_IN_L2_UNKNOWN, 0, ALWAYS, OUTPUT)
    if unknown_ports(db, switch.uuid):
        yield Flow(Stage.LS_IN_L2_UNKNOWN, 50, 'outport == "none"', f'outport = "_MC_unknown"; {OUTPUT}')
    else:
        yield Flow(Stage.LS_IN_L2_UNKNOWN, 50, 'outport == "none"', DROP, desc="No L2 destination")


def learning(db: Engine, port: SwitchPort) -> Iterator[Flow]:
    """Learns MAC addresses on ports with `unknown`, unless port security is set."""
    if _learns(port) and port.unknown and not port.is_secured:
        localnet = "flags.localnet = 1; " if port.is_localnet else ""
        lookup = f"{localnet}{FDB_KNOWN} = lookup_fdb(inport, eth.src); {NEXT}"
        # For a remote port, learn in the egress pipeline, because its packets passed the ingress pipeline in their own
        # availability zone.
        lookup_stage, learn_stage = OUT_STAGES if port.type == "remote" else IN_STAGES
        yield Flow(lookup_stage, 100, f"inport == {port.json}", lookup, hint=port.uuid, port=port.name)
        is_new = f"inport == {port.json} && {FDB_KNOWN} == 0"
        yield Flow(learn_stage, 100, is_new, f"put_fdb(inport, eth.src); {NEXT}", hint=port.uuid, port=port.name)
    if port.is_localnet:
        mark = f"flags.localnet = 1; {NEXT}"
        yield Flow(Stage.LS_IN_LOOKUP_FDB, 50, f"inport == {port.json}", mark, hint=port.uuid, port=port.name)


def _learns(port: SwitchPort) -> bool:
    # Learning on a localnet port is opt-in.
    if port.is_localnet:
        return SwitchPortOptions.localnet_learn_fdb(port.options)
    return port.type in ("remote", "switch") or (port.is_vif and SwitchPortOptions.lsp_learn_fdb(port.options))


def disabled_port(db: Engine, port: SwitchPort) -> Iterator[Flow]:
    """Drops packets to a disabled port, also those for MAC addresses that were learned on it earlier."""
    if not port.enabled and port.type != "external":
        yield Flow(Stage.LS_IN_L2_UNKNOWN, 50, f"outport == {port.json}", DROP, hint=port.uuid, port=port.name)
