"""Puts a finding into the words of the cloud that manages the network, which would revert a change of the northbound database."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import Any, TypeVar

from pyovn.diagnostics.clouds.cloud import Cloud, Fix
from pyovn.diagnostics.clouds.known import owner_of
from pyovn.diagnostics.doctor.node import Node
from pyovn.diagnostics.doctor.system import CannotCheck, Finding
from pyovn.diagnostics.network.view import ReadNetwork
from pyovn.diagnostics.network.words import Command, notes_of
from pyovn.ovsdb.row import Table
from pyovn.schemas import sb

T = TypeVar("T", bound=Table)


def with_owners_fix(node: Node, finding: Finding) -> Finding:
    direct = finding.fix
    if not isinstance(direct, Command) or (cloud := _cloud(node, finding.port)) is None:
        return finding

    def fetch(table: type[T], conditions: Sequence[list[Any]], columns: Sequence[str]) -> list[list[T]]:
        names = " ".join(columns[1:])
        return [node.rows(table, names, each[0], each[2:]) if each else node.rows(table, names) for each in conditions]

    fix = cloud.fix(ReadNetwork(fetch, fetch), direct.need, direct) if direct.need else Fix()
    comment = "; ".join(notes_of(fix.commands)) if fix.commands else fix.advice or cloud.advice()
    return finding._replace(fix=f"{' && '.join(fix.commands)}  # {comment}".removesuffix("  # ").lstrip())


def _cloud(node: Node, port: str) -> Cloud | None:
    """The cloud that owns a port. Without a port, one that owns any."""
    with suppress(CannotCheck):
        for row in node.rows(sb.PortBinding, "logical_port external_ids", "logical_port" if port else "", [port]):
            if cloud := owner_of(row.logical_port, row.external_ids):
                return cloud
    return None
