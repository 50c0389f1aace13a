"""Asks this host's switch what it does with a packet that it has lost, and finds the rows behind its flows."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from itertools import groupby
from typing import NamedTuple

from pyovn.catalogue.fault import Row
from pyovn.catalogue.hosts import title_of
from pyovn.diagnostics.engine.explain.depends import DECIDING
from pyovn.diagnostics.engine.explain.packet_trace import Leg
from pyovn.diagnostics.engine.explain.result import Hop
from pyovn.diagnostics.engine.reach.values import OUTPORT
from pyovn.diagnostics.model.database.ports import Datapath, LogicalPort
from pyovn.diagnostics.model.network.errors import CannotCheck
from pyovn.diagnostics.model.network.stages import ACL_ACTION, ACL_EVAL, PORT_SECURITY, stage_named
from pyovn.diagnostics.model.network.view import MACHINES, ReadNetwork
from pyovn.diagnostics.model.network.words import called, place
from pyovn.diagnostics.tools.probe.headers import Headers
from pyovn.diagnostics.tools.probe.host import Entrance, ProbeHost
from pyovn.diagnostics.tools.probe.outcome import LOCATED, UNLOCATED, Outcome
from pyovn.diagnostics.tools.probe.switch_trace import (
    Lookup,
    SwitchTrace,
    flow_of,
    parse_ports,
    parse_trace,
    with_connections,
)
from pyovn.northd.pipeline import Stage
from pyovn.ovsdb.row import Table
from pyovn.schemas import nb, sb
from pyovn.schemas.sb_settings import FlowIds

REPLY_STATES = ["trk,est,rpl"] * 16
"""The states that conntrack is assumed to give to a reply, one for each recirculation."""
_OTHER_ROWS = (nb.LogicalSwitchPort, nb.LogicalRouterPort, nb.QoS)
_NAMING_COLUMNS = ("name", "match", "ip_prefix", "external_ip")


class Traced(NamedTuple):
    """A packet at the place where it has entered the switch."""

    entrance: Entrance
    packet: Headers
    outer: Headers | None = None
    is_reply: bool = False
    is_translated: bool = False
    """Whether this is a reply whose addresses conntrack has yet to restore."""


class LogicalStep(NamedTuple):
    """A lookup in OVN's flows."""

    lookup: Lookup
    datapath: Datapath
    flow: sb.LogicalFlow | None

    @property
    def stage_name(self) -> str:
        return str(FlowIds.stage_name(self.flow.external_ids)) if self.flow else ""

    @property
    def stage(self) -> Stage | None:
        return stage_named(self.stage_name)


class Tracer:
    """The switch's account of one packet. `legs` are its predicted paths, and `subject` is its name in sentences.

    Raises `CannotCheck` if the switch gives none.
    """

    def __init__(self, host: ProbeHost, network: ReadNetwork, traced: Traced, legs: Sequence[Leg], subject: str):
        self._host = host
        self._network = network
        self._traced = traced
        self._legs = legs
        self._subject = subject
        flow = f"in_port={traced.entrance.in_port},{flow_of(traced.packet, traced.outer)}"
        text = host.trace(traced.entrance.bridge, flow, REPLY_STATES if traced.is_reply else ())
        if not traced.is_reply:
            text = with_connections(text, traced.packet.protocol, host.resume_trace)
        self._trace = parse_trace(text)
        if not self._trace.lookups:
            raise CannotCheck("the output of ofproto/trace is not understood")
        self._steps = _logical_steps(network, self._trace, host.integration_bridge)
        self.evidence: list[str] = []
        """Sentences about the flows that the outcome names."""

    @property
    def _is_reliable(self) -> bool:
        return self._trace.is_complete and not (self._traced.is_translated and self._trace.translates)

    def detour(self) -> Outcome | None:
        """The outcome if the packet goes to a switch, router or VM that the databases do not predict."""
        receiver = self._receiver()
        if not self._is_reliable or not self._steps or not self._legs or self._is_predicted(receiver):
            return None
        goal = called(receiver) if receiver else place(self._steps[-1].datapath)
        sentence = (
            f"the switch of {self._host.name} sends {self._subject} to {goal}, which the databases do not predict"
        )
        cause = self._first_unexpected()
        row = self._row_of(cause) if cause else None
        if cause:
            self._describe(cause.lookup, cause, "leaves the predicted path")
        advice = f"run `pyovn doctor` on {self._host.name}, which compares the flows with those of ovn-controller"
        if cause and row and self._follows_affinity(cause):
            sentence = f"the affinity of load balancer {row.name} keeps the sender on the backend {goal}, which fails"
            advice = "wait for the affinity_timeout without traffic from this sender, or repair that backend"
        return Outcome(LOCATED, sentence, advice=advice, row=row, way=self._hops(receiver))

    def loss(self) -> Outcome | None:
        """The outcome for a packet that has not left the switch. None if the trace does not show what happens."""
        if not self._is_reliable:
            return None
        name = self._host.name
        last = self._trace.lookups[-1]
        step = self._steps[-1] if self._steps and self._steps[-1].lookup is last else None
        if self._trace.outputs:
            return self._not_seen_leaving(last)
        self._describe(last, step, "ends")
        if self._trace.goes_to_controller:
            sentence = f"{last.bridge} on {name} hands {self._subject} to its controller, which does not pass it on"
            return Outcome(LOCATED, sentence, advice=f"run `pyovn doctor` on {name}")
        if step and step.flow:
            return self._dropped_by_logical_flow(step)

        reason = f"its flow `{last.flow}` in table {last.table} passes it to no port"
        if not last.flow:
            reason = f"no flow of its table {last.table} matches"
        elif last.remarks:
            reason = f'its flow `{last.flow}` has the result "{last.remarks[-1]}"'
        advice = f"correct the flows or the ports of {last.bridge}, or restart the program that manages them"
        is_ovn = last.bridge == self._host.integration_bridge
        if is_ovn:
            advice = f"run `pyovn doctor` on {name}, which checks ovn-controller, the flows and the ports"
        sentence = f"the bridge {last.bridge} of {name} drops {self._subject}: {reason}"
        return Outcome(LOCATED, sentence, advice=advice)

    def _not_seen_leaving(self, last: Lookup) -> Outcome:
        names = parse_ports(self._host.datapath_ports())
        devices = " and ".join(dict.fromkeys(names.get(number, "a bond") for number in self._trace.outputs))
        self._describe(last, None, "ends")
        sentence = (
            f"the flows of {last.bridge} on {self._host.name} send {self._subject} to {devices}, and it gets no further"
        )
        advice = f"if {devices} is the right way, check that device, and the conntrack entries and meters of the switch"
        return Outcome(UNLOCATED, sentence, advice=advice, has_not_left=True)

    def _dropped_by_logical_flow(self, step: LogicalStep) -> Outcome:
        deciding = step
        if step.stage in ACL_ACTION:
            evaluations = [each for each in self._steps if each.stage in ACL_EVAL]
            deciding = evaluations[-1] if evaluations else step
        row = self._row_of(deciding)
        culprit = f"a logical flow in the stage {step.stage_name}"
        if step.stage in PORT_SECURITY:
            culprit = "the port security"
            row = self._secured_port(step)
        elif row:
            culprit = f"the row {row.table} {row.name}"
        sentence = f"{culprit} of {place(step.datapath)} drops {self._subject} on {self._host.name}"
        advice = "compare the packet's addresses with that row" if row else f"run `pyovn doctor` on {self._host.name}"
        return Outcome(LOCATED, sentence, advice=advice, row=row)

    def _secured_port(self, step: LogicalStep) -> Row | None:
        register = "reg14" if step.stage is Stage.LS_IN_APPLY_PORT_SEC else "reg15"
        for lookup in reversed(self._trace.lookups):
            if port := self._port(step.datapath, lookup.value(register)):
                return Row("Logical_Switch_Port", port.name, "port_security")
        return None

    def _describe(self, lookup: Lookup, step: LogicalStep | None, verb: str) -> None:
        flow = f"the flow `{lookup.flow}`" if lookup.flow else "no flow"
        if lookup.flow and not (step and step.flow):
            flow += f" → `{','.join(lookup.actions)}`"
        self.evidence.append(f"ofproto/trace {verb} in table {lookup.table} of {lookup.bridge}, at {flow}")
        if step and step.flow:
            self.evidence.append(
                f"that is the logical flow `{step.flow.match}` → `{step.flow.actions}` in the stage {step.stage_name} "
                f"of {place(step.datapath)}"
            )

    # The logical path

    def _port(self, datapath: Datapath, key: int) -> LogicalPort | None:
        return next((port for port in self._network.ports(datapath.uuid) if port.key == key), None)

    def _datapaths(self) -> list[Datapath]:
        return [datapath for datapath, _ in groupby(step.datapath for step in self._steps)]

    def _receiver(self) -> LogicalPort | None:
        """The VM for which the last switch destines the packet."""
        for step in reversed(self._steps):
            if step.datapath is not self._steps[-1].datapath:
                break
            if port := self._port(step.datapath, step.lookup.value("reg15") or _loaded_outport(step.lookup)):
                return port if port.kind in MACHINES else None
        return None

    def _is_predicted(self, receiver: LogicalPort | None) -> bool:
        passed = {datapath.uuid for datapath in self._datapaths()}
        for leg in self._legs:
            outports = {self._network.port_at(step.packet[OUTPORT]) for step in leg.tables}
            has_datapaths = passed <= {step.datapath.uuid for step in leg.tables}
            if has_datapaths and (receiver is None or receiver in {*outports, leg.departed}):
                return True
        return False

    def _first_unexpected(self) -> LogicalStep | None:
        """The first logical flow that steers packets, and that no predicted path has."""
        predicted = {step.uuid for leg in self._legs for step in leg.tables}
        steering = (step for step in self._steps if step.stage in DECIDING and step.flow)
        return next((step for step in steering if step.flow and step.flow.uuid not in predicted), None)

    def _follows_affinity(self, cause: LogicalStep) -> bool:
        earlier = (step.flow for step in self._steps[: self._steps.index(cause)])
        return any(flow and "chk_lb_aff" in flow.actions for flow in earlier)

    def _row_of(self, step: LogicalStep) -> Row | None:
        hint = FlowIds.stage_hint(step.flow.external_ids) if step.flow else ""
        tables: Collection[type[Table]] = (nb.ACL,) if step.stage in ACL_EVAL else DECIDING.get(step.stage, _OTHER_ROWS)
        for table in tables:
            if row := self._network.northbound.hinted(table, hint):
                texts = (getattr(row, column, None) for column in _NAMING_COLUMNS)
                return Row(table.__table__, next(filter(None, texts), row.uuid), "", row.uuid)
        return None

    def _hops(self, receiver: LogicalPort | None) -> tuple[Hop, ...]:
        hops = []
        for datapath in self._datapaths():
            kind = "router" if datapath.is_router else "switch"
            hops.append(Hop(kind, called(datapath), self._host.name, uuid=datapath.northbound))
        if receiver:
            chassis = self._network.chassis(self._network.host_of(receiver))
            hops.append(Hop("port", called(receiver), title_of(chassis) if chassis else ""))
        return tuple(hops)


def _loaded_outport(lookup: Lookup) -> int:
    """The key of the logical port that a flow chooses as the output port; 0 if it chooses none."""
    for action in lookup.actions:
        if action.startswith("set_field:0x") and action.endswith("->reg15") and "/" not in action:
            return int(action.removeprefix("set_field:").removesuffix("->reg15"), 16)
    return 0


def _logical_steps(network: ReadNetwork, trace: SwitchTrace, bridge: str) -> list[LogicalStep]:
    """The lookups in the flows of switches and routers. A flow's cookie is the beginning of its logical flow's UUID."""
    lookups = [lookup for lookup in trace.lookups if lookup.bridge == bridge and lookup.value("metadata")]
    keys = sorted({lookup.value("metadata") for lookup in lookups})
    datapaths = {
        row.tunnel_key: network.datapath(row.uuid)
        for row in network.southbound.among(sb.DatapathBinding, "tunnel_key", keys)
    }
    flows = _flows_by_cookie(network, [each.uuid for each in datapaths.values()], {each.cookie for each in lookups})
    steps = []
    for lookup in lookups:
        if datapath := datapaths.get(lookup.value("metadata")):
            steps.append(LogicalStep(lookup, datapath, flows.get(lookup.cookie)))
    return steps


def _flows_by_cookie(network: ReadNetwork, datapaths: list[str], cookies: set[int]) -> dict[int, sb.LogicalFlow]:
    southbound = network.southbound
    groups = [row.uuid for row in southbound.among(sb.LogicalDPGroup, "datapaths", datapaths, columns="")]
    candidates = [
        *southbound.among(sb.LogicalFlow, "logical_datapath", datapaths, columns=""),
        *southbound.among(sb.LogicalFlow, "logical_dp_group", groups, columns=""),
    ]
    uuids = sorted({row.uuid for row in candidates if int(row.uuid[:8], 16) in cookies})
    rows = southbound.among(sb.LogicalFlow, "_uuid", uuids, columns="match actions external_ids")
    return {int(row.uuid[:8], 16): row for row in rows}
