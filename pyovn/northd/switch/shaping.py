"""Egress queues for QoS: the traffic of a switch port with a bandwidth limit goes into a separate queue."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.allotted import Queue
from pyovn.northd.flow import Flow
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import PORT_SEC_DROP
from pyovn.northd.topology import SwitchPort, is_shaped, switch_port, wires
from pyovn.query import Engine
from pyovn.schemas.nb_settings import SwitchPortOptions


def queue(db: Engine, port: SwitchPort) -> str:
    """The `set_queue` action for a port's queue, assigned or chosen by the user; nothing for a port without one."""
    allotted = db.get(Queue, port.name) if is_shaped(port.options) else None
    number = str(allotted.key) if allotted else port.options.get(SwitchPortOptions.qdisc_queue_id, "")
    return f"set_queue({number}); " if number and not port.is_router else ""


def queue_flows(db: Engine, port: SwitchPort) -> Iterator[Flow]:
    """Put a port's packets into its queue where they enter the switch, and where they leave by a localnet port."""
    set_queue = queue(db, port)
    if not set_queue or not port.enabled or port.type in ("vtep", "external"):
        return
    check = f"{set_queue}{PORT_SEC_DROP} = check_in_port_sec(); next;"
    yield Flow(Stage.LS_IN_CHECK_PORT_SEC, 70, f"inport == {port.json}", check, hint=port.uuid, port=port.name)

    egress = Stage.LS_OUT_APPLY_PORT_SEC
    if port.is_localnet:
        yield Flow(egress, 100, f"outport == {port.json}", f"{set_queue}output;", hint=port.uuid, port=port.name)
        return
    localnets = wires(db, port.switch)
    localnet = switch_port(db, localnets[0]) if localnets else None
    if localnet is not None:
        match = f"outport == {localnet.json} && inport == {port.json}"
        yield Flow(egress, 110, match, f"{set_queue}output;", hint=localnet.uuid, port=localnet.name)
