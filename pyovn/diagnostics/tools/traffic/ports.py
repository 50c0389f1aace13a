"""The flows that count the packets of logical ports and gateway ports.

These flows have no logical flow, or are easier to find without it, so they are recognized by their tunnel keys.

| Counter | Flows |
| --- | --- |
| From a port | Those of table 0 that load the port's key |
| To a port, and out of a gateway port | Those of the last output table |
| Port security | Those that set the flag for a failed check |
| Into a gateway port | The router's admission flows for unicast frames, which only one host accepts |
"""

from __future__ import annotations

from functools import cached_property

from pyovn.diagnostics.model.clouds import known
from pyovn.diagnostics.tools.traffic.rows import Rows, cookie_of
from pyovn.diagnostics.tools.traffic.series import Count, Kind, Labels, Port, Series, Subject
from pyovn.openflow.action import SetField
from pyovn.openflow.fields import FIELDS
from pyovn.openflow.message import FlowStats
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import PortOptions

METADATA, _INPORT, _OUTPORT, _FLAGS = (FIELDS[name] for name in ("metadata", "reg14", "reg15", "reg10"))
_CHECK_FAILED = 1 << 12
_TO_PHYSICAL_NETWORK = ("localnet", "l2gateway")
_WITH_INTERFACE = ("", "localport", *_TO_PHYSICAL_NETWORK)


def tenant_of(port: sb.PortBinding) -> str:
    """Neutron's project or the pod's namespace; empty if the row has neither."""
    return next(filter(None, known.tenant(port.external_ids).values()), "")


def readable_name(port: sb.PortBinding) -> str:
    return known.display_name(port.logical_port, port.external_ids)


def router_labels(rows: Rows, datapath: str) -> Labels:
    return {"router": rows.name_of(datapath), "router_name": rows.ids_of(datapath).get("name2", "")}


class Ports:
    def __init__(self, rows: Rows) -> None:
        self._rows = rows
        self._by_key: dict[int, dict[int, sb.PortBinding]] = {}

    def _find(self, datapath_key: int, port_key: int) -> sb.PortBinding | None:
        if datapath_key not in self._by_key:
            ports = self._rows.ports_on(self._rows.datapath_by_key.get(datapath_key, ""))
            self._by_key[datapath_key] = {row.tunnel_key: row for row in ports}
        return self._by_key[datapath_key].get(port_key)

    def is_output(self, flow: FlowStats) -> bool:
        """Whether a flow is that of the port that it matches as the output port."""
        port = self._find(flow.match.at(METADATA.slot), flow.match.at(_OUTPORT.slot))
        return port is not None and cookie_of(port) == flow.cookie

    def of_input(self, flow: FlowStats) -> tuple[Series, ...]:
        """The series of a flow that takes packets from an interface."""
        loads = {action.field: action.value for action in flow.actions if isinstance(action, SetField)}
        port = self._find(loads.get(METADATA, 0), loads.get(_INPORT, 0))
        if port is None:
            return ()
        return _of_port(port, flow, Count.IN if port.type in _TO_PHYSICAL_NETWORK else Count.OUT)

    def of_output(self, flow: FlowStats) -> tuple[Series, ...]:
        """The series of a flow that passes packets to an interface, or to the peer of a port."""
        port = self._find(flow.match.at(METADATA.slot), flow.match.at(_OUTPORT.slot))
        if port is None:
            return ()
        if port.logical_port in self._gateway_ports:
            return (_series(Kind.GATEWAY_PORT, port, Count.OUT),) if cookie_of(port) == flow.cookie else ()
        return _of_port(port, flow, Count.OUT if port.type in _TO_PHYSICAL_NETWORK else Count.IN)

    def of_admission(self, flow: FlowStats) -> tuple[Series, ...]:
        """The series of a flow for unicast frames in the first logical table."""
        port = self._find(flow.match.at(METADATA.slot), flow.match.at(_INPORT.slot))
        if port is None or port.logical_port not in self._gateway_ports:
            return ()
        return (_series(Kind.GATEWAY_PORT, port, Count.IN),)

    def of_port_security(self, flow: FlowStats) -> tuple[Series, ...]:
        """The series of a flow in one of the tables of port security."""
        loads = [action for action in flow.actions if isinstance(action, SetField)]
        if not any(load.field == _FLAGS and load.value & _CHECK_FAILED for load in loads):
            return ()
        sender = flow.match.at(_INPORT.slot)
        port = self._find(flow.match.at(METADATA.slot), sender or flow.match.at(_OUTPORT.slot))
        if port is None:
            return ()
        return _of_port(port, flow, Count.DROPPED_OUT if sender else Count.DROPPED_IN)

    @cached_property
    def _gateway_ports(self) -> set[str]:
        """The names of the distributed gateway ports and the gateway routers' ports that are on physical networks."""
        ports = self._rows.ports.values()
        physical = {port.datapath for port in ports if port.type == "localnet"}
        names = set()
        for port in ports:
            if port.type == "chassisredirect" and self._is_on_router(port):
                gateway = self._rows.ports.get(PortOptions.distributed_port(port.options))
            elif port.type == "l3gateway":
                gateway = port
            else:
                continue
            if gateway and (peer := self._rows.peer_of(gateway)) and peer.datapath in physical:
                names.add(gateway.logical_port)
        return names

    def _is_on_router(self, port: sb.PortBinding) -> bool:
        return "logical-router" in self._rows.ids_of(port.datapath)

    def port_labels(self, owner: Port) -> Labels | None:
        port = self._rows.ports.get(owner.name)
        if port is None:
            return None
        return {"port": owner.name, "name": readable_name(port), "tenant": tenant_of(port)}

    def gateway_labels(self, owner: Port) -> Labels | None:
        """A router has no tenant of its own, so it gets that of its interfaces' switch ports, if they agree."""
        port = self._rows.ports.get(owner.name)
        if port is None:
            return None
        others = [row for row in self._rows.ports_on(port.datapath) if row.logical_port not in self._gateway_ports]
        tenants = {tenant_of(peer) for peer in map(self._rows.peer_of, others) if peer is not None}
        tenant = tenants.pop() if len(tenants) == 1 else ""
        return {"port": owner.name, **router_labels(self._rows, port.datapath), "tenant": tenant}


def _of_port(port: sb.PortBinding, flow: FlowStats, events: Count) -> tuple[Series, ...]:
    """The series of a port's flow, unless that flow is left from a deleted port with the same key.

    Some flows of a localnet port have the cookie of a router port.
    """
    is_own = cookie_of(port) == flow.cookie or port.type == "localnet"
    return (_series(Kind.PORT, port, events),) if is_own and port.type in _WITH_INTERFACE else ()


def _series(kind: Kind, port: sb.PortBinding, events: Count) -> Series:
    return Series(Subject(kind, (Port(port.logical_port),)), events)
