"""Keeps a gateway on standby from the restart of its ovs-vswitchd until a new ovn-controller has installed its flows.

Otherwise it would take its routers back between the two restarts of an upgrade, and then serve them without a
controller.

If it can, the old ovn-controller drains the gateway before the restart, so that the connections move with the routers.
If it finds a standby unfit, the gateway keeps its routers. If it cannot tell, the new switch lets its BFD sessions
claim to be down (`bfd/standby`). That depends neither on the release of the old daemons, nor on the daemons of other
hosts. Both end after a time limit, or when another gateway fails, so no command here has to complete.
"""

from __future__ import annotations

import json
import re
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from enum import Enum, auto
from pathlib import Path
from typing import NamedTuple

from pyovn.cli.services.daemon import Daemon
from pyovn.core.listing import counted
from pyovn.core.management import FLOWS_INSTALLED, FLOWS_STATUS, NOT_ON_STANDBY, STANDBY
from pyovn.core.role import reach_packages
from pyovn.services import service
from pyovn.services.commands import ServiceError, say, warn

UNTIL_RESTART_S = 60
"""How long a gateway waits for the restart of its ovn-controller."""
UNTIL_READY_S = 180
"""How long it then waits for the flows of the new one. This is less than the start timeout of the systemd unit."""
DRAIN_S = 75
"""How long a drain may take. It waits at most a minute for the copies of connections."""
TAKEOVER_S = 5
"""How long the other gateways may take to claim the ports."""
SESSIONS_S = 10
"""How long the BFD sessions of a new switch may take to come up."""
RELEASE_S = 10
"""How long the old ovn-controller may take to remove the flows of an active gateway."""
STEP_S = 0.1
FILE = "standby.json"
_SIGNAL = re.compile(r"Concatenated Path Down: true.*Local Session State: up", re.DOTALL)


class Handover(NamedTuple):
    """What a gateway leaves to others."""

    interfaces: list[str]
    """The tunnels to the gateways that take over."""
    ports: list[str]
    """The logical ports that they must claim."""


class Drain(Enum):
    DONE = auto()
    REFUSED = auto()
    """The routers are better off here."""
    UNAVAILABLE = auto()
    """An ovn-controller lacks the means, so only the switch can hand over."""


def drain(seconds: int = UNTIL_RESTART_S) -> Drain:
    """Move the routers and their connections to the standbys for a time."""
    reach_packages()
    from pyovn.services.gateways import drain_for

    state = drain_for(seconds, DRAIN_S)
    if state is None:
        return Drain.UNAVAILABLE
    if state.is_yielding:
        return Drain.DONE
    if state.ports:
        obstacles = sorted({port.obstacle for port in state.ports} - {""})
        warn(f"This gateway keeps its routers: {'; '.join(obstacles) or 'no standby has become ready'}.")
    return Drain.REFUSED


def _drain_for_restart() -> Drain:
    """A move breaks the connections that have no copy, while the kernel keeps them through a restart."""
    reach_packages()
    from pyovn.services.gateways import lacking_copies

    if missing := lacking_copies():
        warn(f"This gateway keeps its routers: the standbys have no room for {counted(missing, 'connection')}.")
        return Drain.REFUSED
    return drain(UNTIL_READY_S)


@contextmanager
def drained(switch: Daemon) -> Iterator[Drain]:
    """If possible, keep the gateway drained during the block, and then until its ovn-controller restarts."""
    outcome = _drain_for_restart()
    if outcome is not Drain.DONE:
        yield outcome
        return
    from pyovn.services.gateways import limit_drain

    try:
        yield outcome
    except ServiceError:
        limit_drain(0)
        raise
    # By its sessions, the next command tells a gateway that has handed over from one that boots.
    _await(lambda: _has_yielded(switch), SESSIONS_S)
    limit_drain(UNTIL_RESTART_S)
    say_how_long()


def say_how_long() -> None:
    say(f"This gateway stays on standby until ovn-controller has restarted, or for {UNTIL_RESTART_S} s.")


def _has_yielded(switch: Daemon) -> bool:
    """Whether a working BFD session carries the signal of a gateway that yields."""
    try:
        sessions = service.ask(switch, "bfd/show").split("---- ")
    except ServiceError:
        return False
    return any(_SIGNAL.search(session) for session in sessions)


def plan(switch: Daemon, db_sock: str) -> Handover | None:
    """The handover, if this host is a gateway that has not yielded, and each of its HA chassis groups has a healthy
    standby.

    Call it while the switch runs.
    """
    if _has_yielded(switch):
        return None
    reach_packages()
    from pyovn.services.gateways import CannotCheck, Gateways

    try:
        gateways = Gateways(db_sock)
        interfaces = gateways.tunnels_to_standbys()
        return Handover(interfaces, gateways.own_ports()) if interfaces else None
    except CannotCheck:
        # Without the southbound database, no other gateway can take over.
        return None


def store(handover: Handover, directory: Path) -> None:
    """Put the handover among the saved flows."""
    (directory / FILE).write_text(json.dumps(handover._asdict()))


def load(directory: Path) -> Handover | None:
    try:
        return Handover(**json.loads((directory / FILE).read_text()))
    except OSError, ValueError, TypeError:
        return None


def begin(switch: Daemon, handover: Handover | None) -> Handover | None:
    """Put the switch on standby, if there is a handover.

    Returns it, unless the switch refuses: it may be upstream's, or lack a tunnel.
    """
    return handover if handover and _ask(switch, str(UNTIL_RESTART_S), *handover.interfaces) else None


def confirm(switch: Daemon, handover: Handover, db_sock: str) -> None:
    """End the standby unless other gateways really claim the ports.

    BFD does not show whether their ovn-controller works.
    """
    reach_packages()
    from pyovn.services.gateways import CannotCheck, Gateways

    with suppress(CannotCheck):
        gateways = Gateways(db_sock)
        if _await(lambda: gateways.are_bound_elsewhere(handover.ports), TAKEOVER_S):
            # If the old ovn-controller were stopped now, two gateways would have the routers' flows until the new one
            # has started.
            with suppress(CannotCheck):
                _await(lambda: _has_followed(gateways.ask_controller), RELEASE_S)
            say_how_long()
            return
    warn("No other gateway has taken over, so this one does not stay on standby.")
    _ask(switch, "0")


def _has_followed(ask: Callable[[str], str]) -> bool:
    if FLOWS_STATUS not in ask("list-commands").split():
        return True  # Upstream's ovn-controller cannot tell.
    return ask(FLOWS_STATUS).strip() == FLOWS_INSTALLED


@contextmanager
def until_ready(switch: Daemon, controller: Daemon) -> Iterator[None]:
    """If the gateway is on standby, keep it so while the block starts ovn-controller, and then until that has installed
    its flows. Then wait for the routers, so that the next gateway can be restarted.
    """
    is_on_standby = _ask(switch, str(UNTIL_READY_S))
    has_yielded = _has_yielded(switch)
    yield
    ends_at = time.monotonic() + UNTIL_READY_S
    if is_on_standby and _ask(switch):
        _end_when_ready(switch, controller)
    if has_yielded or (is_on_standby and not _ask(switch)):
        reach_packages()
        from pyovn.services.gateways import await_return

        await_return(int(ends_at - time.monotonic()))


def _end_when_ready(switch: Daemon, controller: Daemon) -> None:
    say("Waiting for the flows, before this gateway leaves standby.")

    def is_ready() -> bool:
        if not _ask(switch):
            return True
        try:
            return service.ask(controller, FLOWS_STATUS).strip() == FLOWS_INSTALLED
        except service.NoAnswer:
            return False

    # Upstream's ovn-controller lacks the command, and one that has crashed does not answer. The time limit then ends
    # the standby.
    with suppress(ServiceError):
        if _await(is_ready, UNTIL_READY_S):
            _ask(switch, "0")


def _ask(switch: Daemon, *words: str) -> bool:
    """Send `bfd/standby`; returns whether the switch is on standby afterwards."""
    try:
        return service.ask(switch, STANDBY, *words).strip() != NOT_ON_STANDBY
    except ServiceError:
        return False


def _await(condition: Callable[[], bool], seconds: float) -> bool:
    ends = time.monotonic() + seconds
    while not condition():
        if time.monotonic() >= ends:
            return False
        time.sleep(STEP_S)
    return True
