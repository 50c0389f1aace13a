"""Waits until the daemons have applied a change, for `ovn-nbctl --wait` and for ovs-vsctl without --no-wait.

The transaction increments a sequence number such as `nb_cfg`, and the daemons copy it to another column when they are
done.
"""

from __future__ import annotations

from pyovn.cli import operations as ops

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from pyovn.cli.client import Client

TIMES = (
    ("nb_cfg_timestamp", "ovn-northd delay before processing:\t"),
    ("sb_cfg_timestamp", "ovn-northd completion:\t\t\t"),
    ("hv_cfg_timestamp", "ovn-controller(s) completion:\t\t"),
)
"""The time stamps in NB_Global and their names in the output of --print-wait-time."""

MAX_COUNTER = 2**63 - 1


class Progress:
    """A sequence number such as `nb_cfg`, and the columns to which daemons copy it once they have applied
    the change.
    """

    __slots__ = ("counter", "database", "done", "table")

    def __init__(self, database: str, table: str, counter: str, done: tuple[str, ...]) -> None:
        self.database = database
        self.table = table
        self.counter = counter
        self.done = done

    def increment(self) -> list[Any]:
        """The operations that increment and read the counter."""
        return [
            ops.mutate(self.table, [], [self.counter, "+=", 1]),
            ops.select(self.table, [], [self.counter]),
        ]

    def wrap_around(self) -> Any:
        """The operation that resets the counter to 0 if it has its largest value."""
        where = [[self.counter, "==", MAX_COUNTER]]
        return ops.update(self.table, where, dict.fromkeys((self.counter, *self.done), 0))

    def follow(self, client: Client, goal: int) -> None:
        """Wait until the daemons report the sequence number `goal`."""
        client.call("monitor", [self.database, "progress", {self.table: {"columns": list(self.done)}}])
        while True:
            rows = self._read(client, self.done)
            if not rows or all(rows[0][column] >= goal for column in self.done):
                return
            client.wait(None)

    def spent(self, client: Client, goal: int, started_ms: int) -> str:
        """The report of --print-wait-time: how long each daemon took to apply the change."""
        times = TIMES[: len(self.done) + 1]
        rows = self._read(client, tuple(column for column, _ in times))
        lines = [f"\t{title}{row[column] - started_ms}ms\n" for row in rows for column, title in times]
        return "".join([f"Time spent on processing {self.counter} {goal}:\n", *lines])

    def _read(self, client: Client, columns: tuple[str, ...]) -> list[Any]:
        read = ops.select(self.table, [], columns)
        rows: list[Any] = client.call("transact", [self.database, read])[0]["rows"]
        return rows


def progress_of(database: str, wait: str) -> Progress | None:
    """The counters that this value of --wait waits on in this database; None if there is nothing to wait for."""
    if database == "OVN_Northbound" and wait in ("sb", "hv"):
        return Progress(database, "NB_Global", "nb_cfg", ("sb_cfg",) if wait == "sb" else ("sb_cfg", "hv_cfg"))
    if database == "OVN_IC_Northbound" and wait == "sb":
        return Progress(database, "IC_NB_Global", "nb_ic_cfg", ("sb_ic_cfg",))
    if database == "Open_vSwitch" and wait != "none":
        return Progress(database, "Open_vSwitch", "next_cfg", ("cur_cfg",))
    return None
