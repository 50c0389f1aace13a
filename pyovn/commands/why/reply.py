"""The finished result of `pyovn why`, and the form in which ovn-northd sends it to the command."""

from __future__ import annotations

from pyovn.core.json_values import value_at


class Reply:
    """An exit status and the output. This is a plain class, because `typing` and `dataclasses` are slow to import."""

    def __init__(self, status: int, output: str, is_final: bool = True, may_be_in_log: bool = False) -> None:
        self.status = status
        self.output = output
        self.is_final = is_final
        """False if the fix still has to be tested."""
        self.may_be_in_log = may_be_in_log
        """Whether the database's log could show a better cause."""

    def encode(self) -> str:
        import json

        return json.dumps([self.status, self.output, self.is_final, self.may_be_in_log])

    @staticmethod
    def parse(text: str | None) -> Reply | None:
        """The inverse of `encode`; None if ovn-northd has not answered. Values of later releases are ignored."""
        if not text:
            return None
        values, _ = value_at(text)
        return Reply(*values[:4])
