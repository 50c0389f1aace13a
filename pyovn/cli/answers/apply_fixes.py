"""Runs the `ovn-nbctl` commands of a fix on a copy of the databases."""

from __future__ import annotations

from collections.abc import Sequence
from io import StringIO
from typing import Any

from pyovn.catalogue.fix import Fix
from pyovn.cli import nbctl
from pyovn.cli.client import ServerError
from pyovn.cli.copies import ReadOnlyClient
from pyovn.diagnostics.tools.policy.preview import Preview


class PreviewClient(ReadOnlyClient):
    """A `Client` that commits its transactions to a `Preview` instead of a server."""

    def __init__(self, preview: Preview) -> None:
        super().__init__(preview.stores[0].database, "the copy")
        self._preview = preview

    def call(self, method: str, params: list[Any], /) -> Any:
        if method != "transact" or all(operation["op"] == "select" for operation in params[1:]):
            return super().call(method, params)
        if (error := self._preview.transact(params[1:])) is not None:
            raise ServerError(error)
        return [{"uuid": ["uuid", ""]} for _ in params[1:]]


def apply_fixes(remedy: Sequence[Fix], preview: Preview) -> str:
    """Write the rows that the commands would cause. Returns the error, if there is one."""
    output = StringIO()
    for fix in remedy:
        if not fix.change:
            continue
        arguments = [str(word) for word in fix.change]
        status = nbctl.run(arguments, {}, out=output, err=output, connect=lambda target: PreviewClient(preview))
        if status != 0:
            return output.getvalue().splitlines()[-1]
    return ""
