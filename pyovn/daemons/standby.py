"""Management commands that report a daemon's database connections, and those for active and standby instances: pause,
resume, status.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import Protocol

from pyovn.core.management import LEFT_OUT, Commands, PauseReason
from pyovn.ovsdb.client.replica import Replica
from pyovn.ovsdb.store import Store


class Daemon(Protocol):
    """A state machine that can be paused, and that is active while it holds the southbound lock."""

    paused: bool

    @property
    def is_active(self) -> bool: ...


def offer_standby(
    commands: Commands,
    machine: Daemon,
    lock: str,
    want_lock: Callable[[str | None], None],
    stores: Mapping[str, Store],
    *,
    pause_reasons: Callable[[], Sequence[PauseReason]] = tuple,
) -> None:
    """Register the commands `pause`, `resume`, `is-paused` and `status`, and those for each database connection.

    `want_lock` requests the southbound lock, or releases it if given None. `stores` maps short names such as "nb" to
    the databases. While `pause_reasons` returns any, the daemon is paused even after `resume`.
    """

    def is_paused() -> bool:
        return machine.paused or bool(pause_reasons())

    def reason_lines() -> str:
        return "".join(reason.status_lines() for reason in pause_reasons())

    def status(_words: Sequence[str]) -> str:
        if is_paused():
            return f"Status: paused\n{reason_lines()}"
        return f"Status: {_role(machine, stores['sb'])}\n"

    def pause(paused: bool) -> str:
        # A paused instance releases the lock, so that a standby instance can take over.
        machine.paused = paused
        want_lock(None if is_paused() else lock)
        if not paused and is_paused():
            return f"This instance is still paused.\n{reason_lines()}"
        return ""

    commands.register("pause", lambda _: pause(True))
    commands.register("resume", lambda _: pause(False))
    commands.register("is-paused", lambda _: "true\n" if is_paused() else "false\n")
    commands.register("status", status)
    for name, store in stores.items():
        commands.register(f"{name}-connection-status", partial(connection, store))
    offer_cluster_reset(commands, stores)


def _role(machine: Daemon, southbound: Store) -> str:
    # A replica that has requested no lock reports that it holds the lock. That is the case after another database
    # reconnects, until `follow_lock` requests the lock again. Report "standby" during that time.
    is_asking = not isinstance(southbound, Replica) or southbound.lock is not None
    return "active" if machine.is_active and is_asking else "standby"


def follow_lock(machine: Daemon, lock: str, southbound: Replica, others: Iterable[Store]) -> bool:
    """Request the southbound lock only while the daemon is unpaused and connected to its `others` databases, so that a
    standby instance can take over otherwise. Returns whether a lock request or release must be sent.
    """
    before = southbound.lock
    southbound.want_lock(lock if not machine.paused and all(store.connected for store in others) else None)
    return southbound.lock != before


def offer_left_out(commands: Commands, lines: Callable[[], Iterable[str]]) -> None:
    """Register the unixctl command that lists the rows that the daemon could not write because a database refused them.

    `ovn-ctl status_…` prints this list.
    """
    commands.register(LEFT_OUT, lambda _: "".join(f"{line}\n" for line in lines()))


def offer_cluster_reset(commands: Commands, stores: Mapping[str, object]) -> None:
    """Register `NAME-cluster-state-reset` for each database.

    After it, the daemon accepts a cluster that was re-created or restored.
    """
    for name, store in stores.items():
        command = f"{name}-cluster-state-reset"
        commands.register(command, partial(_reset, store))
        if isinstance(store, Replica):
            store.reset_command = command


def _reset(store: object, _words: Sequence[str]) -> str:
    # Only a replica of a server has a cluster state to reset.
    if isinstance(store, Replica):
        store.reset_cluster_state()
    return ""


def connection(store: Store, _words: Sequence[str]) -> str:
    """Handle `NAME-connection-status`: report whether the database is connected."""
    return "connected\n" if store.connected else "not connected\n"
