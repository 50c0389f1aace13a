"""Fail mode `standalone`: if a bridge's controllers do not answer, the bridge deletes its flows and forwards like an
ordinary switch.

This happens after three inactivity probe intervals: one to detect the idle connection, one to wait for the echo reply,
and one to reconnect (ovs-vswitchd.conf.db(5), Bridge fail_mode).
"""

from __future__ import annotations

import logging
from dataclasses import dataclass, field

from pyovn.core.machine import NEVER
from pyovn.openflow.message import ALL_TABLES, FlowCommand, FlowMod
from pyovn.vswitch.config.applied import AppliedConfig, BridgeState
from pyovn.vswitch.model.changes import invalidate_all
from pyovn.vswitch.tables.flow_mods import change_flows

log = logging.getLogger("fail_open")

PROBES = 3


@dataclass(slots=True, eq=False)
class Silence:
    """For each bridge without a controller connection, the time when it lost the connection."""

    since: dict[str, float] = field(default_factory=dict)
    at: float = NEVER
    """When the next bridge changes to standalone forwarding."""


def tick(silence: Silence, applied: AppliedConfig, now: float) -> None:
    """Start standalone forwarding on bridges whose controllers have timed out, and stop it when a
    controller connects.
    """
    silence.at = NEVER
    for name in [name for name in silence.since if name not in applied.bridges]:
        del silence.since[name]
    for name, state in applied.bridges.items():
        if (
            state.wanted.secure
            or not state.controllers
            or not state.wanted.is_controlled
            or _has_controller(applied, state)
        ):
            silence.since.pop(name, None)
            _leave(applied, state)
            continue
        timeout_s = PROBES * max(controller.inactivity_probe_ms for controller in state.wanted.controllers) / 1000
        deadline = silence.since.setdefault(name, now) + timeout_s
        if state.bridge.is_alone:
            continue
        if now > silence.since[name] and now >= deadline:
            _enter(applied, state, now - silence.since[name], now)
        else:
            silence.at = min(silence.at, max(deadline, now + 1.0))


def _has_controller(applied: AppliedConfig, state: BridgeState) -> bool:
    return any(
        session.bridge == state.bridge.name and session.target and session.channel.connected
        for session in applied.agent.sessions
    )


def _enter(applied: AppliedConfig, state: BridgeState, silent_s: float, now: float) -> None:
    log.warning("%s: could not connect to controller for %d seconds, failing open", state.bridge.name, silent_s)
    change_flows(applied.ofproto, state.bridge, FlowMod(command=FlowCommand.DELETE, table=ALL_TABLES), now)
    state.bridge.is_alone = True
    invalidate_all(applied.ofproto.changes)


def _leave(applied: AppliedConfig, state: BridgeState) -> None:
    if state.bridge.is_alone:
        log.warning("%s: no longer in fail-open mode", state.bridge.name)
        state.bridge.is_alone = False
        invalidate_all(applied.ofproto.changes)
