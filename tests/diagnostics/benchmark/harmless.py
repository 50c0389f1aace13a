"""Commits transactions that change no connection, so that a mistake is not the last entry of the log."""

from __future__ import annotations

from random import Random

from tests.diagnostics.benchmark.generate import Mistake
from tests.diagnostics.benchmark.site import Site

NAME = "spare"
"""The start of the name of each row that these transactions add."""
MAX_TRANSACTIONS = 3


def follow(site: Site, mistake: Mistake, random: Random) -> list[str]:
    """Run a few commands in the zone of a mistake, and return them."""
    central = site.centrals[mistake.host]
    tables = site.rows(central)
    commands = [
        _command(f"{NAME}{number}", tables, mistake, random) for number in range(random.randint(1, MAX_TRANSACTIONS))
    ]
    for command in commands:
        site.lab.must(central, command)
    site.lab.wait(0.3)
    return commands


def _command(name: str, tables: dict, mistake: Mistake, random: Random) -> str:
    switches = sorted(tables["Logical_Switch"].values(), key=lambda row: row.name)
    choices = [f"create Address_Set name={name} addresses=198.51.100.7", f"ls-add {name}"]
    if switches:
        switch = random.choice(switches)
        choices.append(f"lsp-add {switch.uuid} {name}")
        choices.append(f"set Logical_Switch {switch.uuid} external_ids:note={name}")
    for uuid in (*mistake.own[:1], *mistake.parents[:1]):
        for table, rows in tables.items():
            if uuid in rows and hasattr(rows[uuid], "external_ids"):
                choices.append(f"set {table} {uuid} external_ids:note={name}")
    return f"ovn-nbctl {random.choice(choices)}"
